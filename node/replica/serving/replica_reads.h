// Serves the reads of a replica's rows. ReplicaRequests owns this object.
//
//   Add --> waits for the turn --ReadIndex--> core --> OnReadReady --> applier --> answer
#ifndef FLOTILLA_NODE_REPLICA_SERVING_REPLICA_READS_H_
#define FLOTILLA_NODE_REPLICA_SERVING_REPLICA_READS_H_

#include <cstdint>

#include "node/replica/shared/replica_shared.h"
#include "node/requests/freshness.h"
#include "node/requests/parked_reads.h"
#include "node/requests/pending_reads.h"
#include "node/txn/txn_lock_waiters.h"

namespace flotilla::node {

class ReplicaReads {
 public:
  ReplicaReads(ReplicaShared& shared, TxnLockWaiters& lock_waiters)
      : shared_(shared), lock_waiters_(lock_waiters) {}

  void Add(PendingRead read);
  // Asks for one read index for all waiting reads.
  void Register();
  void OnReadReady(const raft::ReadReady& ready);
  void Serve();

  // Continues the parked reads that have news, or whose wait is over by `now`.
  void ReleaseParked(MonoTime now);
  // Catching up may take minutes, so the router retries what it can at another member.
  void RefuseIfBehind();
  void Tick();
  void OnRoleChange();
  void OnApplied();
  void OnSnapshotOffered(LogIndex index) { offered_index_ = index; }
  void OnSnapshotInstalled() { freshness_.Applied(ReadableIndex()); }

  // Whether this replica lags so far that another member should serve its reads.
  bool IsBehind() const;
  // Whether this replica can serve the read, which is false of a view that it lacks.
  bool HasStateFor(const kv::ReadRequest& read) const;
  PendingReads& pending() { return reads_; }
  RecentWrites& recent_writes() { return parked_reads_.recent_writes(); }
  size_t size() const { return reads_.size(); }
  bool IsIdle() const {
    return size() == 0 && parked_reads_.empty() && shared_.Now() >= stale_reads_expected_until_;
  }

 private:
  void Queue(PendingRead read);
  void AnswerFromRecentWrites(PendingRead read);
  // The index up to which the applied state can answer linearizable reads.
  LogIndex ReadableIndex() const;
  void OnReadsExecuted(uint64_t batch, MonoTime fresh_as_of, Applier::ReadResults results);
  void WaitForLock(PendingRead read, const kv::ReadResult& refusal);

  ReplicaShared& shared_;
  ReplicaContext& context_ = shared_.context;
  TxnLockWaiters& lock_waiters_;
  PendingReads reads_;
  ParkedReads parked_reads_;
  // Set when a read index has failed. A retry before the next tick or the next leader would spin.
  bool reads_wait_for_tick_ = false;
  MonoTime last_read_round_;
  MonoTime stale_reads_expected_until_ = MonoTime::min();
  Freshness freshness_;
  // The index of the last snapshot that this replica needed.
  LogIndex offered_index_;
  Term last_tick_term_;  // as of the last batch that was applied
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SERVING_REPLICA_READS_H_
