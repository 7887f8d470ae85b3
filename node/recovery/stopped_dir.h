// The data directory of a stopped node, locked, with its log read. Everything blocks; one thread.
#ifndef FLOTILLA_NODE_RECOVERY_STOPPED_DIR_H_
#define FLOTILLA_NODE_RECOVERY_STOPPED_DIR_H_

#include <memory>
#include <set>
#include <span>
#include <string>

#include "absl/functional/function_ref.h"
#include "absl/status/statusor.h"
#include "base/background_pool.h"
#include "node/state/data_dir.h"
#include "storage/engine.h"
#include "storage/wal/log_recovery.h"

namespace flotilla::node {

// Where a directory is. The ports outlive every use.
struct DirPlace {
  std::string path;
  Disk& disk;
  Clock& clock;
  storage::EngineSource& engines;
  BackgroundPool& pool;  // the one on which the engines flush
  Random& random;        // differs from run to run: it names and salts the log's new files
};

class StoppedDir {
 public:
  // kInvalidArgument unless the directory is that of a cluster's member. Other errors are those of
  // DataDir::Open and storage::ReadLog.
  static absl::StatusOr<std::unique_ptr<StoppedDir>> Open(const DirPlace& place);

  const DirPlace& place() const { return place_; }
  DataDir& data() { return *data_; }
  storage::LogOptions LogOptions() const;

  // The log as it was when the directory was opened.
  const storage::Recovery& log() const { return log_.recovery; }
  // Null if the log names no replica of the shard.
  const storage::RecoveredGroup* Find(ShardId shard) const;
  // Passes the entries from `first` to `last`, with their payloads, a few megabytes at a time.
  absl::Status ReadEntries(ShardId shard, LogIndex first, LogIndex last,
                           absl::FunctionRef<absl::Status(std::span<const raft::Entry>)> take);

  // A suspect replica may have been outvoted, unless a recovery has made it suspect.
  void TrustRows(ShardId shard) { trusted_.insert(shard); }
  bool MayHaveWrongRows(ShardId shard) const {
    return Find(shard)->suspect && !trusted_.contains(shard);
  }

 private:
  StoppedDir(DirPlace place, std::unique_ptr<DataDir> data);

  const DirPlace place_;
  const std::unique_ptr<DataDir> data_;
  storage::RecoveredLog log_;
  std::set<ShardId> trusted_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_RECOVERY_STOPPED_DIR_H_
