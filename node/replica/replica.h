// One replica of one shard on this node. Inputs (requests, messages, completions, ticks) only
// change state and request a turn. Turn then carries out all that the consensus core asks for:
//
//   requests --Propose--> core --persist--> log --AppendDone--> core
//                          |--messages--> outbox
//                          '--committed--> applier --ApplyDone--> answers
//
// The replica delegates the rest to its parts: ReplicaRequests, ReplicaMembership, HistoryCheck,
// LogTrimmer, ShardSplitter, LeaderMaintenance, Scrubber, SnapshotSender, SnapshotInstaller,
// ReplicaRepair and BackupReaders. ReplicaShared holds their common state, including the
// ReplicaPhase. They all reach the node through ReplicaHost.
//
// ReplicaTable owns the replica, and calls it on the node's executor. After an error that it cannot
// handle, the replica enters the failed phase and tells its host. If its tables are damaged, the
// host starts another Replica without state in its place, which votes but serves nothing.
#ifndef FLOTILLA_NODE_REPLICA_REPLICA_H_
#define FLOTILLA_NODE_REPLICA_REPLICA_H_

#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "node/api/status.h"
#include "node/peer/envelope.h"
#include "node/peer/metadata_messages.h"
#include "node/replica/apply_queue.h"
#include "node/replica/leader_maintenance.h"
#include "node/replica/log/backup_readers.h"
#include "node/replica/log/log_trimmer.h"
#include "node/replica/members/history_check.h"
#include "node/replica/members/replica_membership.h"
#include "node/replica/replica_repair.h"
#include "node/replica/serving/replica_requests.h"
#include "node/replica/shared/replica_shared.h"
#include "node/replica/snapshot_installer.h"
#include "node/replica/snapshots/snapshot_sender.h"
#include "node/replica/split/shard_splitter.h"
#include "node/replica/start/replica_start.h"
#include "node/scrub/scrubber.h"

namespace flotilla::node {

class Replica {
 public:
  // Callbacks of the log and of sequences keep weak references to the result.
  static std::shared_ptr<Replica> Create(ReplicaStart start, ReplicaContext& context);

  ReplicaRequests& requests() { return requests_; }
  const ReplicaRequests& requests() const { return requests_; }
  ReplicaMembership& membership() { return membership_; }
  const ReplicaMembership& membership() const { return membership_; }
  HistoryCheck& history_check() { return history_check_; }
  const HistoryCheck& history_check() const { return history_check_; }
  ShardSplitter& splitter() { return splitter_; }
  const ShardSplitter& splitter() const { return splitter_; }
  LeaderMaintenance& maintenance() { return maintenance_; }
  LogTrimmer& trimmer() { return trimmer_; }
  Scrubber& scrubber() { return scrubber_; }
  // As Node::Scrub.
  absl::StatusOr<ScrubProgress> Scrub(LogIndex after);
  SnapshotInstaller& installer() { return installer_; }
  ReplicaRepair& repair() { return repair_; }
  BackupSource& backups() { return backups_; }
  PinnedViews& views() { return shared_.applier.views(); }

  void Receive(raft::Message message);
  void OnSnapshotAnswer(const SnapshotAnswer& answer);
  void OnPeerLost(NodeId node);
  void OnPeerConnected(NodeId node);
  void Tick();
  // Carries out an order of the metadata shard, if this replica leads and the shard has not
  // changed.
  void Obey(const ShardOrder& order);
  // Campaigns at once, as the first leader of a new group does.
  void Campaign();
  // Campaigns repeatedly for a while, because the other members of a child may not exist yet.
  void CampaignAsChild(int attempts = 100);

  // Stays out of elections until it has all that a leader has committed (node/rollback_watch.h).
  // It may have done so before the node was told, unless the process itself has gone back in time.
  void Abstain(bool was_resumed);

  // Does the work that the inputs since the last turn have caused.
  void Turn();
  // Applies entries and serves reads. The node calls it once the turn's records and messages have
  // left.
  void ApplyAndRead();
  // Fails all requests that wait at this replica.
  void FailAll(const Error& error);
  // Writes the commit index to the log, which otherwise gets it only with the next entries. It is
  // the evidence, after a crash, that the last entries were acknowledged.
  void SaveCommit();

  ShardId shard() const { return shared_.shard; }
  raft::Member self() const { return shared_.self; }
  // False while the replica waits for its first snapshot.
  bool HasState() const { return shared_.applier.has_state(); }
  // Whether it has nothing but a term and a vote.
  bool IsEmpty() const { return !HasFailed() && shared_.core.last_index().is_none(); }
  raft::RaftStatus RaftStatus() const { return shared_.core.Status(); }
  // Whether it only exchanges heartbeats, for which it needs no turn.
  bool IsIdle() const { return shared_.quiet_ticks >= kTicksUntilIdle; }
  bool IsLeader() const { return shared_.IsLeader(); }
  bool HasLeader() const { return shared_.HasLeader(); }
  Route CurrentRoute() const { return shared_.CurrentRoute(); }
  const sharding::ShardDescriptor& descriptor() const { return shared_.applied.descriptor; }
  uint64_t revision() const { return shared_.applied.revision; }
  const kv::Limits& limits() const { return shared_.applied.limits; }
  const raft::Configuration& configuration() const { return shared_.core.configuration(); }
  // Whether it has stopped, or runs without state.
  bool HasFailed() const { return !failure().ok(); }
  const absl::Status& failure() const { return shared_.failure(); }
  // Whether it has stopped for good.
  bool MustBeReplaced() const { return absl::IsDataLoss(shared_.phase.failure()); }
  // Set if it has stopped in order to start again at once, as in ReplicaShared::restart.
  const std::optional<absl::Status>& restart_with() const { return restart_with_; }
  const std::vector<kv::ShardOrigin>& origins() const {
    return shared_.IsDamaged() ? shared_.copy_history.origins : shared_.applied.origins;
  }
  CommittedLog Committed() const { return shared_.Committed(); }
  const LogHistory& log_history() const { return shared_.copy_history.log; }
  // Why its state must be kept when the replica ends, if it must.
  std::optional<storage::KeepCause> KeepCause() const;
  ReplicaStatus Status() const;
  // What the leader reports to the metadata shard: its shard and its latest child. Empty on a
  // follower.
  std::vector<ShardReport> Report() const;

 private:
  FLOTILLA_LIMIT(int, kTicksUntilIdle, 20, 2);

  Replica(ReplicaStart start, ReplicaContext& context);

  void CheckInvariants() const;
  bool HasPeriodicWork() const;
  // Whether a follower whose leader is still connected waits longer for it.
  bool SkipsTick() const;
  void TickIdly();
  void ContinueWithoutTurn();
  void VoteAgainIfCaughtUp();
  // Carries them out. Returns whether they were more than messages.
  bool TakeOutputs();
  void CarryOut(raft::Outputs outputs);
  void OnRoleChange(const raft::RoleChange& change);
  void Persist(raft::PersistRequest request);
  void Fetch(const raft::FetchRequest& request, int attempt = 1);
  void ApplyNext();
  bool ShouldDelayApply();
  void OnApplied(absl::StatusOr<Applier::Applied> applied);
  void OnDurable(storage::DurablePoint point);
  void OnFetched(const raft::FetchRequest& request, int attempt,
                 absl::StatusOr<std::vector<raft::Entry>> entries);
  void OnEngineFailed(const absl::Status& why);
  void Restart(const absl::Status& table_damage);
  void Fail(const absl::Status& why);
  void Stop(const absl::Status& why);
  void FailAndKeep(storage::KeepCause cause, std::string_view why);
  void FailAsSuspect(std::string_view why);
  void OnOutvoted(bool is_damaged);

  ReplicaContext& context_;
  ReplicaShared shared_;
  ReplicaRequests requests_;
  ReplicaMembership membership_;
  HistoryCheck history_check_{shared_};
  SnapshotSender sender_;
  LogTrimmer trimmer_;
  ShardSplitter splitter_;
  LeaderMaintenance maintenance_{shared_, requests_, splitter_};
  Scrubber scrubber_;
  SnapshotInstaller installer_;
  ReplicaRepair repair_;
  BackupReaders backups_{shared_, trimmer_};

  ApplyQueue apply_queue_;
  raft::Member last_leader_;
  bool abstains_ = false;
  // The first one that a leader has confirmed to this process, or none.
  LogIndex first_read_index_;
  std::optional<storage::KeepCause> keep_cause_;
  std::optional<absl::Status> restart_with_;
  // The commit index that the log has been given, and the one at the last tick.
  LogIndex saved_commit_;
  LogIndex commit_at_tick_;
  // The numbers of log writes and log reads that the core is waiting for.
  size_t outstanding_persists_ = 0;
  size_t outstanding_fetches_ = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_REPLICA_H_
