// Takes the snapshots that are sent to one replica and makes them live. It opens the new state,
// writes one log record that names its generation and discards the log, and only then tells the
// consensus core. That record is the only commit point. A damaged replica keeps the entries that
// follow the snapshot, and restarts instead of telling its core (decision 56).
//
//   OnOffer, OnData --> SnapshotReceiver --> draining --Install--> installing --> running
#ifndef FLOTILLA_NODE_REPLICA_SNAPSHOT_INSTALLER_H_
#define FLOTILLA_NODE_REPLICA_SNAPSHOT_INSTALLER_H_

#include "node/peer/envelope.h"
#include "node/replica/leader_maintenance.h"
#include "node/replica/log/log_trimmer.h"
#include "node/replica/members/history_check.h"
#include "node/replica/members/replica_membership.h"
#include "node/replica/serving/replica_requests.h"
#include "node/replica/shared/replica_shared.h"
#include "node/replica/snapshots/snapshot_receiver.h"
#include "node/replica/split/shard_splitter.h"

namespace flotilla::node {

class SnapshotInstaller {
 public:
  SnapshotInstaller(ReplicaShared& shared, ReplicaRequests& requests, ReplicaMembership& membership,
                    HistoryCheck& history_check, LogTrimmer& trimmer, ShardSplitter& splitter,
                    LeaderMaintenance& maintenance, Generation generation);

  void OnOffer(const SnapshotOffer& offer);
  void OnData(SnapshotData data);
  void Tick() { receiver_.Tick(); }
  bool IsReceiving() const { return receiver_.IsActive(); }
  // Precondition: the replica is draining, and has no work in flight.
  void Install();

  // The directory that the log names as the replica's state. It is none before the first snapshot.
  Generation generation() const { return generation_; }
  // The directory of the snapshot that is being installed, or none.
  Generation next_generation() const { return receiver_.finishing(); }

 private:
  bool IsInLog(const raft::SnapshotMeta& meta) const {
    return shared_.core.TermAt(meta.index) == meta.term;
  }
  bool IsNeeded(const raft::SnapshotMeta& meta) const;
  SnapshotAnswer::Kind AnswerIfNotNeeded() const;
  void CommitSharedEntries(const LogHistory& sender, LogIndex snapshot);
  storage::LogRecord AdoptSnapshot();
  bool DropTables();
  void OnStateReplaced(absl::StatusOr<kv::AppliedState> applied);
  void OnSnapshotDurable(Generation replaced);
  void Discard(SnapshotAnswer::Kind kind);

  ReplicaShared& shared_;
  ReplicaContext& context_;
  ReplicaRequests& requests_;
  ReplicaMembership& membership_;
  HistoryCheck& history_check_;
  LogTrimmer& trimmer_;
  ShardSplitter& splitter_;
  LeaderMaintenance& maintenance_;

  SnapshotReceiver receiver_;
  Generation generation_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SNAPSHOT_INSTALLER_H_
