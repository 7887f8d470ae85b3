// Reads TLS files from the file system.
#ifndef FLOTILLA_BASE_POSIX_POSIX_TLS_FILES_H_
#define FLOTILLA_BASE_POSIX_POSIX_TLS_FILES_H_

#include "absl/status/statusor.h"
#include "base/net/tls_files.h"

namespace flotilla {

// Returns the contents of the named files. An empty name gives no content, and a name that is PEM
// text is its own content. kInvalidArgument names the file that is unreadable. Thread-safe.
absl::StatusOr<TlsFiles> ReadTlsFiles(const TlsFiles& names);

}  // namespace flotilla

#endif  // FLOTILLA_BASE_POSIX_POSIX_TLS_FILES_H_
