// Fills an empty cluster of any shape from a backup, and proves without one that this would work.
#ifndef FLOTILLA_BACKUP_RESTORE_H_
#define FLOTILLA_BACKUP_RESTORE_H_

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "backup/catalog.h"
#include "backup/cluster.h"
#include "backup/rebuilt_shard.h"

namespace flotilla::backup {

struct RestoreProgress {
  size_t shards = 0;  // of the backup
  size_t shards_done = 0;
  uint64_t keys = 0;
  uint64_t bytes = 0;  // of keys, values and fields
};

struct RestoreOptions {
  WallTime time;
  std::string prefix;
  // The wall clock, from which the new versions begin. Restore needs it.
  std::function<WallTime()> now;
  // Gets the backup's users, if it has any, before the first key leaves. An error ends the restore.
  std::function<absl::Status(const std::string& policy)> on_users;
  // Runs when all checks have passed, and the shards are about to stop serving.
  std::function<void()> on_begin = [] {};
  std::function<void(const RestoreProgress&)> on_progress = [](const RestoreProgress&) {};
};

// The cluster stays unchanged if a file is damaged (kDataLoss), the backup lacks the time
// (kOutOfRange), or a shard is not empty (kFailedPrecondition). After a later failure it serves
// nobody until the same restore is run again.
absl::StatusOr<RestoreProgress> Restore(const Catalog& catalog, const Workshop& workshop,
                                        Cluster& cluster, const RestoreOptions& options);

// Reads every file of every point, and rebuilds all shards as of `options.time`.
absl::StatusOr<RestoreProgress> Verify(const Catalog& catalog, const Workshop& workshop,
                                       const RestoreOptions& options);

using BackupKeyVisitor = absl::FunctionRef<absl::Status(
    const RebuiltShard& shard, uint32_t database, std::string_view key, const kv::DataRow& row)>;
// Checks the files that `options.time` needs. Then it visits the keys with the prefix that existed
// at that time in any database, shard by shard, until the first error.
absl::Status VisitKeys(const Catalog& catalog, const Workshop& workshop,
                       const RestoreOptions& options, BackupKeyVisitor visit);

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_RESTORE_H_
