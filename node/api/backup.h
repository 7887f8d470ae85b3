// What a backup reads from a replica: a checkpoint of its state, and the committed entries after
// it.
#ifndef FLOTILLA_NODE_API_BACKUP_H_
#define FLOTILLA_NODE_API_BACKUP_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/applied_state.h"
#include "storage/snapshot/snapshot_files.h"

namespace flotilla::node {

// A reader names itself by a random number. The replica keeps a reader's copy, and the entries that
// it needs next, until the reader has been silent for half a minute.
//
// Callbacks run on the executor. They are dropped if the replica is destroyed first.
class BackupSource {
 public:
  struct Copy {
    storage::SnapshotManifest manifest;
    WallTime log_time;  // at least the stamp of every entry in it
  };
  struct Entries {
    std::vector<raft::Entry> entries;
    LogIndex applied;
    std::optional<kv::ShardOrigin> origin;
  };

  virtual ~BackupSource() = default;

  // The reader polls this until it gets a copy. A new `number` drops its earlier copy; 0 drops it
  // without making another.
  virtual absl::StatusOr<std::optional<Copy>> MakeCopy(uint64_t reader, uint64_t number) = 0;
  // Reads a piece of one file, as SnapshotReader does. kAborted: the copy is gone.
  virtual void ReadCopy(uint64_t reader, uint64_t number, uint64_t offset,
                        std::function<void(absl::StatusOr<storage::SnapshotChunk>)> done) = 0;
  // Reads some of the applied entries after `after`. kOutOfRange: the log has dropped them.
  virtual void ReadLog(uint64_t reader, LogIndex after,
                       std::function<void(absl::StatusOr<Entries>)> done) = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_BACKUP_H_
