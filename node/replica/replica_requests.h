// The requests that wait at one replica. A leader proposes writes to the consensus core, and a
// follower forwards them to the leader. Reads wait for a read index. Every request is answered by
// its deadline. The replica owns this object and calls it on the node's executor.
//
//   Write --> waits for the turn --Propose--> core --> ... --> OnApplied --> answer
//   Read  --> waits for the turn --ReadIndex--> core --> OnReadReady --> applier --> answer
#ifndef FLOTILLA_NODE_REPLICA_REPLICA_REQUESTS_H_
#define FLOTILLA_NODE_REPLICA_REPLICA_REQUESTS_H_

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "node/replica/load_meter.h"
#include "node/replica/replica_shared.h"
#include "node/replica/write_throttle.h"
#include "node/requests/freshness.h"
#include "node/requests/lock_queues.h"
#include "node/requests/parked_reads.h"
#include "node/requests/pending_reads.h"
#include "node/requests/pending_writes.h"
#include "node/requests/request_rate.h"
#include "node/state/history_pace.h"
#include "node/state/outage_watch.h"
#include "node/state/reap_pace.h"
#include "node/state/shard_clock.h"
#include "node/txn/transactions.h"

namespace flotilla::node {

class ReplicaRequests {
 public:
  // `split_at` is set only for a child that a split has just made (see ReplicaStart).
  ReplicaRequests(ReplicaShared& shared, uint64_t seed, std::optional<MonoTime> split_at);
  ~ReplicaRequests();

  // These refuse a request at once, or queue it for the next turn.
  void Write(PendingWrite write);
  void Read(PendingRead read);
  // Queues an internal command, such as a split. It fails unless this replica leads.
  void RunCommand(kv::Operation operation, WriteDone done);

  // A turn calls these, in this order.
  void RefuseRetriedByForwarder();
  void ReapWhenDue();
  void TrimHistoryWhenDue();
  void ProposeOrForwardWrites();
  void RegisterReads();
  void ArmDeadlineTimer();
  void ServeReads();

  void Tick();
  void OnRoleChange();
  void OnLeadershipLost();
  void OnAppended(const std::vector<raft::Entry>& entries);
  void OnReadReady(const raft::ReadReady& ready);
  // Answers the writes of these entries.
  void OnApplied(std::vector<kv::EntryResult> results);
  // Follows OnApplied, and continues the locks and the reads that waited for those entries.
  void WakeWaiters(const std::vector<std::string>& deleted_keys);
  void OnSnapshotOffered(LogIndex index) { offered_index_ = index; }
  void OnSnapshotInstalled(LogIndex index);
  // Records that the writes up to this entry have reached a stage, and tells the stage observer.
  void MarkStage(Stage stage, LogIndex upto);
  // Answers every request. The outcome of a proposed write is unknown.
  void FailAll(const Error& error);

  // Whether this replica lags so far that another member should serve its reads.
  bool IsBehind() const;
  // Whether this replica can serve the read, which is false of a view that it lacks.
  bool HasStateFor(const kv::ReadRequest& read) const;
  const Transactions& transactions() const { return txns_; }
  size_t pending_writes() const { return writes_.size(); }
  size_t pending_reads() const { return reads_.size(); }
  double per_second() const { return load_.per_second(); }
  LoadReading LoadAsLeader() const { return meter_.Read(CurrentLeaderTerm()); }

 private:
  std::optional<Error> Refuse(const RequestContext& context, const Target& target) const;
  void WriteIfShortening(PendingWrite write);
  std::optional<Error> TakeRoomToRewrite(std::optional<uint64_t> bytes);
  void Queue(PendingWrite write);
  void Queue(PendingRead read);
  void AddToNextEntry(PendingWrite write);
  TxnContext MakeTxnContext();
  // Continues the parked reads that have news, or whose wait is over by `now`.
  void ReleaseParkedReads(MonoTime now);
  void CountServed(LoadMeter::SlotOf slot_of);
  LeaderTerm CurrentLeaderTerm() const;
  // Whether the applied state has deadlines, and lacks the time since its newest leader took over.
  bool AwaitsFirstTick() const;
  // The index up to which the applied state can answer linearizable reads.
  LogIndex ReadableIndex() const;
  // Returns the time for the next entry, or nullopt while this leader waits for its peers' clocks.
  std::optional<kv::Elapsed> ElapsedToLog(MonoTime now, WallTime stamp) const;
  void ProposeInRound();
  void ProposeWaiting();
  void ForwardWaitingWrites();
  void OnReadsExecuted(uint64_t batch, MonoTime fresh_as_of, Applier::ReadResults results);
  void WaitForLock(PendingRead read, const kv::ReadResult& refusal);
  void OnDeadline();
  std::string_view WhyWaiting() const;

  ReplicaShared& shared_;
  ReplicaContext& context_;

  PendingWrites writes_;
  WriteThrottle throttle_;
  LockQueues locks_;
  uint64_t locks_shard_version_ = 0;  // as of the last batch that was applied
  Transactions txns_;
  // As a follower, the replica has queued a write that a leader would pass to `txns_`.
  bool has_untaken_steps_ = false;

  PendingReads reads_;
  ParkedReads parked_reads_;
  // Set when a read index has failed. A retry before the next tick or the next leader would spin.
  bool reads_wait_for_tick_ = false;
  MonoTime last_read_round_;
  MonoTime stale_reads_expected_until_ = MonoTime::min();
  Freshness freshness_;
  // The index of the last snapshot that this replica needed.
  LogIndex offered_index_;

  RequestRate load_;
  // Counts only while this replica leads.
  LoadMeter meter_;

  ShardClock clock_;
  OutageWatch outage_;
  Term last_tick_term_;  // as of the last batch that was applied
  ReapPace reap_pace_{shared_.Now()};
  bool reaping_ = false;
  TimerId reap_timer_ = 0;
  HistoryPace history_pace_;

  // The timer is pending while `deadline_armed_for_` has a value.
  TimerId deadline_timer_ = 0;
  std::optional<MonoTime> deadline_armed_for_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_REPLICA_REQUESTS_H_
