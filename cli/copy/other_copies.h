// Keeps the copies of several sources in one target from destroying each other's keys.
#ifndef FLOTILLA_CLI_COPY_OTHER_COPIES_H_
#define FLOTILLA_CLI_COPY_OTHER_COPIES_H_

#include <cstdint>
#include <string>
#include <vector>

#include "cli/copy/copy_state.h"

namespace flotilla::cli::copy {

// The keys of the target that a copy writes.
struct CopyScope {
  uint32_t database = 0;
  std::string prefix;
  Prefixes excluded;
};

struct ListedCopy {
  CopyScope scope;
  CopyState state;  // with `update` 0 if the copier has its lock but no state yet
  bool is_running = false;
};
// Ordered by database and prefix.
absl::StatusOr<std::vector<ListedCopy>> ListCopies(KvClient& target);

// Fails if another unfinished copy has some of these keys. Call it under the copy's lock: of two
// copiers that start together, at least one then sees the other.
absl::Status CheckNoOverlap(KvClient& target, const CopyScope& scope);
// Fails if a copy from another source, finished or not, has some of these keys.
absl::Status CheckMayDelete(KvClient& target, const std::string& source, const CopyScope& scope);

}  // namespace flotilla::cli::copy

#endif  // FLOTILLA_CLI_COPY_OTHER_COPIES_H_
