// Restores the keys of a prefix into a cluster that is in use. The cluster sees ordinary writes, so
// the keys get new versions, and the caller needs only the permissions to read and write them.
#ifndef FLOTILLA_BACKUP_LIVE_RESTORE_H_
#define FLOTILLA_BACKUP_LIVE_RESTORE_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "absl/status/statusor.h"
#include "backup/catalog.h"
#include "backup/key_writer.h"
#include "backup/rebuilt_shard.h"
#include "base/clock.h"

namespace flotilla::backup {

// Each key of the prefix counts once: as restored, skipped or expired.
struct LiveRestoreProgress {
  size_t shards = 0;  // of the backup
  size_t shards_done = 0;
  bool is_checking = false;  // the pass that looks for the longest key is running
  uint64_t restored = 0;
  uint64_t overwritten = 0;  // of the restored keys
  uint64_t skipped = 0;      // the key exists in the cluster
  uint64_t expired = 0;      // since the restored time
};

struct LiveRestoreOptions {
  WallTime time;
  std::string prefix;
  std::string new_prefix;            // replaces `prefix` in every key
  std::optional<uint32_t> database;  // none: all
  // Reads which keys exist, and counts what a restore would do.
  bool dry_run = false;
  // The wall clock from which the remaining TTLs are measured.
  std::function<WallTime()> now;
  std::function<void(const LiveRestoreProgress&)> on_progress = [](const LiveRestoreProgress&) {};
};

// Returns the writer for a database, which lasts until the restore ends.
using KeyWriters = std::function<absl::StatusOr<KeyWriter*>(uint32_t database)>;

// The cluster stays unchanged if a file is damaged (kDataLoss), the backup lacks the time
// (kOutOfRange), or the new prefix makes a key too long (kInvalidArgument). After any other failure
// some keys are restored, each of them completely, and running it again restores the rest.
absl::StatusOr<LiveRestoreProgress> RestoreLive(const Catalog& catalog, const Workshop& workshop,
                                                const KeyWriters& writers,
                                                const LiveRestoreOptions& options);
// The same for the keys of one shard. It ignores `options.time`.
absl::StatusOr<LiveRestoreProgress> RestoreLive(const RebuiltShard& shard,
                                                const KeyWriters& writers,
                                                const LiveRestoreOptions& options);

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_LIVE_RESTORE_H_
