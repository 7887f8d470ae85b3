// Admits the requests of one replica, and hands each to the place where it waits: ReplicaWrites,
// ReplicaReads, or the leader's queues for locks and transactions. It passes on the events that
// concern several of those, and sees that every request is answered by its deadline. The replica
// owns this object and calls it on the node's executor.
#ifndef FLOTILLA_NODE_REPLICA_SERVING_REPLICA_REQUESTS_H_
#define FLOTILLA_NODE_REPLICA_SERVING_REPLICA_REQUESTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "kv/command.h"
#include "node/replica/serving/load_meter.h"
#include "node/replica/serving/low_disk_admission.h"
#include "node/replica/serving/replica_reads.h"
#include "node/replica/serving/replica_writes.h"
#include "node/replica/shared/replica_shared.h"
#include "node/requests/lease_lock_queues.h"
#include "node/requests/request_rate.h"
#include "node/txn/transactions.h"

namespace flotilla::node {

class ReplicaRequests {
 public:
  ReplicaRequests(ReplicaShared& shared, uint64_t seed, std::optional<MonoTime> split_at);
  ~ReplicaRequests();

  // These refuse a request at once, or queue it for the next turn. Write may move from `command`.
  void Write(PendingWrite write, kv::LazyCommand& command);
  void Read(PendingRead read);

  // A turn calls these, in this order.
  void RefuseRetriedByForwarder();
  void ProposeOrForwardWrites();
  void ArmDeadlineTimer();

  void Tick();
  void OnRoleChange();
  void OnLeadershipLost();
  // Answers the writes of these entries.
  void OnApplied(std::vector<kv::EntryResult> results);
  // Follows OnApplied, and continues the locks and the reads that waited for those entries.
  void WakeWaiters(const std::vector<std::string>& deleted_keys);
  // Answers every request. The outcome of a proposed write is unknown.
  void FailAll(const Error& error);

  ReplicaWrites& writes() { return writes_; }
  LowDiskAdmission& low_disk() { return low_disk_; }
  ReplicaReads& reads() { return reads_; }
  const ReplicaReads& reads() const { return reads_; }
  const Transactions& transactions() const { return txns_; }
  const LeaseLockQueues& lease_locks() const { return locks_; }
  size_t pending_writes() const { return writes_.size(); }
  size_t pending_reads() const { return reads_.size(); }
  double per_second() const { return load_.per_second(); }
  LoadReading LoadAsLeader() const { return meter_.Read(CurrentLeaderTerm()); }

 private:
  std::optional<Error> Refuse(const RequestContext& context, const Target& target) const;
  void AdmitAfterElection();
  void RefuseWaitingOnFullDisk();
  void Queue(PendingWrite write, kv::LazyCommand& command);
  TxnContext MakeTxnContext();
  void CountServed(LoadMeter::SlotOf slot_of);
  LeaderTerm CurrentLeaderTerm() const;
  void OnDeadline();
  std::string_view WhyWaiting() const;

  ReplicaShared& shared_;
  ReplicaContext& context_;

  ReplicaWrites writes_;
  LeaseLockQueues locks_;
  uint64_t locks_shard_version_ = 0;  // as of the last batch that was applied
  Transactions txns_;
  // As a follower, the replica has queued writes that a leader would have examined.
  bool has_queued_as_follower_ = false;
  ReplicaReads reads_{shared_, txns_.waiters()};
  LowDiskAdmission low_disk_;

  RequestRate load_;
  // Counts only while this replica leads.
  LoadMeter meter_;

  // The timer is pending while `deadline_armed_for_` has a value.
  TimerId deadline_timer_ = 0;
  std::optional<MonoTime> deadline_armed_for_;
  MonoTime no_expiry_before_ = MonoTime::min();
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SERVING_REPLICA_REQUESTS_H_
