// Serves the backups that read from one replica.
#ifndef FLOTILLA_NODE_REPLICA_LOG_BACKUP_READERS_H_
#define FLOTILLA_NODE_REPLICA_LOG_BACKUP_READERS_H_

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "node/api/backup.h"
#include "node/replica/log/log_trimmer.h"
#include "node/replica/shared/replica_shared.h"
#include "node/replica/snapshots/checkpoint_maker.h"

namespace flotilla::node {

class BackupReaders final : public BackupSource {
 public:
  BackupReaders(ReplicaShared& shared, LogTrimmer& trimmer) : shared_(shared), trimmer_(trimmer) {}
  ~BackupReaders() override;

  absl::StatusOr<std::optional<Copy>> MakeCopy(uint64_t id, uint64_t number) override;
  void ReadCopy(uint64_t id, uint64_t number, uint64_t offset,
                std::function<void(absl::StatusOr<storage::SnapshotChunk>)> done) override;
  void ReadLog(uint64_t id, LogIndex after,
               std::function<void(absl::StatusOr<Entries>)> done) override;

  // Forgets the readers that have fallen silent.
  void Tick();

 private:
  struct Checkpoint {
    uint64_t number = 0;
    // The checkpoint waits for a flush up to here, which spares the reader a long log.
    LogIndex flush_upto;
    MonoTime flush_until;
    std::string dir;  // empty until that wait is over
    std::optional<absl::StatusOr<Copy>> made;
    std::shared_ptr<storage::SnapshotReader> files;  // on the bulk sequence only
    int attempts = 0;                                // that found the state unreadable
  };
  struct Reader {
    MonoTime heard;
    LogIndex has_log_upto;
    std::shared_ptr<Checkpoint> checkpoint;
  };

  // Finds or admits a reader, and notes that it was heard.
  absl::StatusOr<Reader*> Greet(uint64_t id);
  void Begin(const std::shared_ptr<Checkpoint>& checkpoint);
  void ReadEntries(LogIndex first, Entries reply, int attempts,
                   std::function<void(absl::StatusOr<Entries>)> done);
  void FailReplica(const absl::Status& loss);
  // Returns the answer for the reader.
  absl::Status OnEntriesLost(const absl::Status& loss);
  void DropCheckpoint(Reader& reader);
  void KeepLog();

  ReplicaShared& shared_;
  LogTrimmer& trimmer_;
  // The first checkpoint brings these two, since most replicas never make one.
  std::optional<CheckpointMaker> maker_;
  std::unique_ptr<Sequence> bulk_;
  std::map<uint64_t, Reader> readers_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_LOG_BACKUP_READERS_H_
