// Adds points to a backup while the cluster serves (decision 28).
//
// It goes on with each shard's log where the last point has left it. It copies a checkpoint only if
// the shard is new to the backup, the log has a gap, or replaying it would cost more than a copy.
// While no data changes it only moves the idle point on, and keeps the new entries in memory.
#ifndef FLOTILLA_BACKUP_ARCHIVER_H_
#define FLOTILLA_BACKUP_ARCHIVER_H_

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "backup/catalog.h"
#include "backup/cluster.h"
#include "backup/files.h"
#include "backup/store.h"

namespace flotilla::backup {

class Archiver {
 public:
  struct Progress {
    size_t shards = 0;
    size_t shards_done = 0;
    uint64_t copied_bytes = 0;
    uint64_t reused_bytes = 0;  // of tables that the backup had already
  };
  struct Options {
    uint64_t bytes_per_second = 0;  // 0: no limit
    std::function<void(const Progress&)> on_progress = [](const Progress&) {};
  };

  // The references outlive it. The catalog is the store's, and free of damage.
  Archiver(Cluster& cluster, Store& store, Catalog& catalog, Options options);

  // The catalog's newest point then has every write that was acknowledged before the call. A
  // failure leaves the earlier points as they are, and the call may be repeated. kDataLoss names a
  // file that the point would need. The first call reads all those, and each later one a share.
  absl::StatusOr<Progress> AddPoint();

 private:
  absl::Status LockAndAddPoint();
  absl::Status ReloadIfPruned();
  absl::StatusOr<bool> TryPoint();
  absl::Status CheckHistory(ShardId shard);
  absl::Status Follow(ShardId shard);
  absl::Status FollowFromParent(ShardId shard);
  absl::StatusOr<std::vector<Mark>> TakeMarks(const Cluster::Layout& layout);
  absl::StatusOr<bool> CopyLogsPast(const std::vector<Mark>& marks);
  absl::Status CheckFiles(const std::set<ShardId>& shards);
  void QueueNeededFiles(const std::set<ShardId>& shards);
  absl::Status Conclude(WallTime time, std::vector<Mark> marks);
  bool IsIdle(const std::vector<Mark>& marks) const;
  // `was_idle`: the marks are older than the new checkpoints.
  absl::Status Commit(WallTime time, std::vector<Mark> marks, bool was_idle = false);

  absl::Status CopyState(ShardId shard);
  absl::StatusOr<Base> CopyCheckpoint(ShardId shard);
  absl::Status CopyTable(ShardId shard, const storage::SnapshotFile& table, uint64_t offset);

  // Copies the log up to `needed`, and as far as the replica has it at first. A gap ends the
  // following, and is no error.
  absl::Status CopyLog(ShardId shard, LogIndex needed = {});
  absl::Status AddPiece(ShardId shard, const std::vector<raft::Entry>& entries);
  absl::Status KeepUpWithLogs();
  absl::Status WriteLogFile();
  void Count(uint64_t bytes);
  void Throttle(uint64_t bytes);

  Cluster& cluster_;
  Store& store_;
  Catalog& catalog_;
  const Options options_;

  // It is held during AddPoint, and for as long as `next_` has tables.
  std::unique_ptr<FileLock> files_lock_;
  FileCheck unchecked_;
  bool has_checked_all_ = false;

  Point next_;
  std::string log_file_;
  uint64_t log_file_number_ = 1;
  // Holds the shards whose log is being followed, each with the last entry that was copied.
  std::map<ShardId, LogIndex> positions_;
  // These have a backlog from before this process, which the throttle covers.
  std::set<ShardId> behind_;
  // The last end that a try has failed to reach. The next checkpoint comes from a replica that has
  // got there, because one that is cut off would give the same old state again and again.
  std::map<ShardId, LogIndex> missed_;
  bool is_first_point_ = true;
  // The checksum of each shard's last archived entry, as far as it has been in memory.
  std::map<ShardId, uint32_t> last_entries_;
  // Each shard's last entry that has changed data, among those that this process has copied.
  std::map<ShardId, LogIndex> last_changes_;
  MonoTime committed_;
  MonoTime kept_up_;
  MonoTime throttled_until_;
  Progress progress_;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_ARCHIVER_H_
