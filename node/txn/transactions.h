// All that one replica does for transactions across shards and for snapshot reads, apart from
// applying their commands. Most of it happens only while the replica leads.
#ifndef FLOTILLA_NODE_TXN_TRANSACTIONS_H_
#define FLOTILLA_NODE_TXN_TRANSACTIONS_H_

#include <cstddef>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "base/random.h"
#include "node/requests/pending_request.h"
#include "node/txn/coordinator.h"
#include "node/txn/finisher.h"
#include "node/txn/hold_keeper.h"
#include "node/txn/lock_ages.h"
#include "node/txn/lock_waiters.h"
#include "node/txn/snapshot_opener.h"
#include "node/txn/txn_context.h"

namespace flotilla::node {

class Transactions {
 public:
  Transactions(TxnContext context, Random random);

  // Whether the leader passes a command with this tag to Take, instead of proposing it.
  static bool Takes(uint8_t tag) {
    return tag == kv::BeginTxn::kTags[0].number || tag == kv::PrepareTxn::kTags[0].number ||
           tag == kv::HoldRanges::kTags[0].number;
  }
  void Take(PendingWrite write);
  void OpenSnapshot(PendingRead read);

  LockWaiters& waiters() { return waiters_; }
  const LockWaiters& waiters() const { return waiters_; }
  Duration OldestAge() const { return ages_.Oldest(); }

  // Call this before proposing. `has_writes` says that an entry is due anyway.
  void Turn(bool has_writes);
  void Tick();
  // Call this after answering the writes of a batch.
  void OnApplied();
  // Answers the requests that have had no effect, when the replica stops leading.
  void Fail(const Error& error);

 private:
  const TxnContext context_;
  LockAges ages_{context_};
  LockWaiters waiters_{context_, ages_};
  Finisher finisher_{context_};
  Coordinator coordinator_{context_, waiters_, finisher_};
  HoldKeeper hold_keeper_{context_, ages_};
  SnapshotOpener opener_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_TXN_TRANSACTIONS_H_
