// All that one replica does for transactions across shards and for snapshot reads, apart from
// applying their commands. Most of it happens only while the replica leads.
#ifndef FLOTILLA_NODE_TXN_TRANSACTIONS_H_
#define FLOTILLA_NODE_TXN_TRANSACTIONS_H_

#include <cstddef>
#include <cstdint>
#include <optional>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/random.h"
#include "kv/command.h"
#include "node/requests/pending_request.h"
#include "node/txn/coordinator.h"
#include "node/txn/finisher.h"
#include "node/txn/hold_keeper.h"
#include "node/txn/lock_ages.h"
#include "node/txn/shared_commits.h"
#include "node/txn/snapshot_read_opener.h"
#include "node/txn/txn_context.h"
#include "node/txn/txn_lock_waiters.h"

namespace flotilla::node {

class Transactions {
 public:
  Transactions(TxnContext context, Random random);

  // Takes a write for kv::LeaderQueue::kTransactions, and what its command decodes to.
  void Take(PendingWrite write, absl::StatusOr<kv::Command> command);
  void OpenSnapshot(PendingRead read);

  TxnLockWaiters& waiters() { return waiters_; }
  const TxnLockWaiters& waiters() const { return waiters_; }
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
  TxnLockWaiters waiters_{context_, ages_};
  Finisher finisher_{context_};
  Coordinator coordinator_{context_, waiters_, finisher_};
  SharedCommits shared_commits_{context_, coordinator_};
  HoldKeeper hold_keeper_{context_, ages_};
  SnapshotReadOpener opener_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_TXN_TRANSACTIONS_H_
