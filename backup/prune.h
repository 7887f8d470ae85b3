// Removes the old points of a backup, also while `create` adds new ones (decision 28).
#ifndef FLOTILLA_BACKUP_PRUNE_H_
#define FLOTILLA_BACKUP_PRUNE_H_

#include <cstdint>
#include <optional>

#include "absl/status/statusor.h"
#include "backup/rebuilt_shard.h"
#include "backup/store.h"

namespace flotilla::backup {

struct PruneOptions {
  // A point stays if one of these two keeps it. The last one always stays.
  uint64_t keep_last = 1;
  // It counts back from the newest point or from `now`, whichever is earlier. So neither one wrong
  // clock nor a backup that has stopped makes all points old.
  std::optional<Duration> keep_within;
  WallTime now;
  bool dry_run = false;
  Duration patience{0};  // for a point that `create` is adding
  Waiter wait;
};

struct Pruned {
  uint64_t kept_points = 0;
  uint64_t removed_points = 0;
  WallTime first_time;  // of the first point that is kept
  uint64_t removed_bytes = 0;
  uint64_t written_bytes = 0;
};

// The workshop's store is `store`. Every kept time can be restored after a crash or a failure at
// any step, and the next call finishes the work. kDataLoss: a file that would be kept is missing or
// damaged. kUnavailable: the directory stays locked.
absl::StatusOr<Pruned> Prune(DirStore& store, const Workshop& workshop,
                             const PruneOptions& options);

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_PRUNE_H_
