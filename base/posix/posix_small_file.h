// Reads a file that a person or an orchestrator provides: settings, a certificate, a key.
#ifndef FLOTILLA_BASE_POSIX_POSIX_SMALL_FILE_H_
#define FLOTILLA_BASE_POSIX_POSIX_SMALL_FILE_H_

#include <cstddef>
#include <string>

#include "absl/status/statusor.h"

namespace flotilla {

// Returns the whole content. A pipe can be read only once, so the process remembers its content and
// returns that on later calls. kInvalidArgument: the file is unreadable or larger than `max_bytes`;
// the message begins with the path. Thread-safe.
absl::StatusOr<std::string> ReadSmallFile(const std::string& path, size_t max_bytes);

}  // namespace flotilla

#endif  // FLOTILLA_BASE_POSIX_POSIX_SMALL_FILE_H_
