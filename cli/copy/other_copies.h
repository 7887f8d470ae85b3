// Keeps the copies of several sources in one target from destroying each other's keys.
#ifndef FLOTILLA_CLI_COPY_OTHER_COPIES_H_
#define FLOTILLA_CLI_COPY_OTHER_COPIES_H_

#include <map>
#include <string>

#include "cli/copy/copy_state.h"

namespace flotilla::cli::copy {

// By prefix. A copier that has its lock but no state yet appears with `update` 0.
absl::StatusOr<std::map<std::string, CopyState>> ListCopies(KvClient& target);

// Fails if another unfinished copy has some of these keys. Call it under the copy's lock: of two
// copiers that start together, at least one then sees the other.
absl::Status CheckNoOverlap(KvClient& target, const std::string& prefix, const Prefixes& excluded);
// Fails if these keys include a copy from another source, finished or not.
absl::Status CheckMayDelete(KvClient& target, const std::string& source, const std::string& prefix,
                            const Prefixes& excluded);

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_OTHER_COPIES_H_
