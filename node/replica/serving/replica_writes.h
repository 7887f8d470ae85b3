// Takes a replica's admitted writes to the log. A leader packs them into entries, each with the
// time since the last one, and a follower forwards them to the leader. ReplicaRequests owns this
// object.
//
//   Add --> waits for the turn --Propose--> core --> ... --> applied --> answer
#ifndef FLOTILLA_NODE_REPLICA_SERVING_REPLICA_WRITES_H_
#define FLOTILLA_NODE_REPLICA_SERVING_REPLICA_WRITES_H_

#include <optional>
#include <vector>

#include "node/replica/serving/proposal_window.h"
#include "node/replica/serving/write_throttle.h"
#include "node/replica/shared/replica_shared.h"
#include "node/requests/pending_writes.h"
#include "node/state/outage_watch.h"
#include "node/state/shard_clock.h"

namespace flotilla::node {

class ReplicaWrites {
 public:
  // `split_at` is set only for a child that a split has just made (see ReplicaStart).
  ReplicaWrites(ReplicaShared& shared, std::optional<MonoTime> split_at);

  void Add(PendingWrite write);
  // Queues an internal command, such as a split. It fails unless this replica leads.
  void RunCommand(kv::Operation operation, WriteDone done);
  void ProposeOrForward();
  // While writes are held, this leader proposes only a split and the writes that maintain leases.
  void SetHeld(bool is_held) { is_held_ = is_held; }
  bool is_held() const { return is_held_; }

  void Tick();
  // Whether compactions would keep another write waiting for long.
  bool IsBackedUp() const;
  void OnWriteLimit(const WriteLimit& limit);
  void OnAppended(const std::vector<raft::Entry>& entries);
  void OnApplied();
  void OnLeadershipLost() { window_.Clear(); }
  // Whether writes wait because this leader is busy with others.
  bool IsOverloaded() const;
  void OnSnapshotInstalled(LogIndex index);
  // Records that the writes up to this entry have reached a stage, and tells the stage observer.
  void MarkStage(Stage stage, LogIndex upto);

  PendingWrites& pending() { return writes_; }
  size_t size() const { return writes_.size(); }
  const ShardClock& clock() const { return clock_; }
  void OnSnapshotSent() { clock_.OnSnapshotSent(shared_.Now()); }

 private:
  // Returns the time for the next entry, or nullopt while this leader waits for its peers' clocks.
  std::optional<kv::Elapsed> ElapsedToLog(MonoTime now, WallTime stamp) const;
  void CountProposed();
  void ProposeInRound();
  void ProposeWaiting();
  // Returns no writes if the window is full.
  std::vector<PendingWrite> TakeBatch(size_t max_bytes,
                                      const ProposalWindow::Conditions& conditions);
  void ForwardWaiting();

  ReplicaShared& shared_;
  ReplicaContext& context_ = shared_.context;
  PendingWrites writes_;
  WriteThrottle throttle_;
  ProposalWindow window_{context_.options.tick * context_.options.raft.election_timeout_ticks};
  bool is_window_full_ = false;  // at the last proposal
  bool is_held_ = false;
  ShardClock clock_;
  OutageWatch outage_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SERVING_REPLICA_WRITES_H_
