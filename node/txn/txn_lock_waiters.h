// The requests that wait at a shard's leader for the locks of transactions and snapshot reads.
//
// Only the log decides who has a lock; this queue decides when a request is tried. A plain read or
// write comes here once it has met a lock, and goes on as soon as its keys are free. A BeginTxn or
// PrepareTxn always passes through, and waits behind every earlier request for its keys. Otherwise
// a busy key would starve those.
//
// A PrepareTxn holds locks in other shards meanwhile, so it overtakes the other requests for its
// keys. Each PrepareTxn lets one more of them go first, so they still make progress.
#ifndef FLOTILLA_NODE_TXN_TXN_LOCK_WAITERS_H_
#define FLOTILLA_NODE_TXN_TXN_LOCK_WAITERS_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <utility>
#include <variant>
#include <vector>

#include "base/clock.h"
#include "base/ids.h"
#include "base/lifetime.h"
#include "base/recent_maximum.h"
#include "kv/commands/txn_operations.h"
#include "kv/txn_state.h"
#include "node/requests/pending_request.h"
#include "node/txn/footprint.h"
#include "node/txn/lock_ages.h"
#include "node/txn/txn_context.h"

namespace flotilla::node {

class TxnLockWaiters {
 public:
  TxnLockWaiters(const TxnContext& context, const LockAges& ages)
      : context_(context), ages_(ages) {}

  void Park(PendingWrite write, kv::LockHolder holder);
  void Park(PendingRead read, const kv::ReadResult& refusal);
  // The second argument is the command of the write.
  void AddBegin(PendingWrite write, const kv::TxnBody& body);
  void AddPrepare(PendingWrite write, const kv::PrepareTxn& prepare);

  // Call this when the locks, or their ages, may have changed.
  void OnLocksChanged() { is_due_ = size() > 0; }
  // Tries the requests that may go on. A turn calls it before it proposes. The other shards
  // of a transaction may need `time_elsewhere` for their steps.
  void Continue(Duration time_elsewhere);

  void Expire(MonoTime now);
  // No wait ends before this.
  std::optional<MonoTime> EarliestDeadline() const { return earliest_; }
  // Leaves out the requests that are in the log, whose own answers follow.
  void Fail(const Error& error);

  size_t size() const { return waiters_.size() + backlog_.size() + late_.size(); }

 private:
  enum class Kind : uint8_t { kPlain, kBegin, kPrepare };
  struct Waiter {
    Kind kind = Kind::kPlain;
    std::variant<PendingWrite, PendingRead> request;
    std::vector<UsedKeys> keys{};
    uint32_t keyspace = 0;  // decides which locks it meets, but not its place in the queue
    MonoTime until{};
    kv::LockHolder holder = kv::kNoLockHolder;  // that it has met last
    // The state in which it did.
    LogIndex met_at{};
    uint64_t shard_version = 0;
    // A write can also wait for keys that it does not name, such as those of a lease. After several
    // refusals it waits until the shard has no locks, and all new ones wait behind it.
    bool blocks_shard = false;
    // It takes over from its reservation, for which the others are waiting.
    bool has_reservation = false;
    bool is_proposed = false;  // it keeps its place in case it meets a lock
    bool was_passed = false;   // by a PrepareTxn
    std::optional<MonoTime> waits_since{};
    RequestBudget::Permit permit{};
  };
  using Place = std::list<Waiter>::iterator;

  bool HasReservation(const kv::TxnBody& body) const;
  void Insert(Waiter waiter, size_t bytes);
  Place PlaceForPrepare(const Waiter& prepare);
  void NoteWaiting(Waiter& waiter);
  void NoteEndOfWait(Waiter& waiter);
  kv::LockHolder FindHolder(Waiter& waiter) const;
  void ContinuePlain();
  void AdmitFromBacklog(Duration time_elsewhere);
  // Returns the PrepareTxns that must not wait, and the BeginTxns that are no longer permitted.
  std::vector<std::pair<Waiter, Error>> ContinueTransactions();
  std::optional<Error> AuthorizeAgain(const Waiter& waiter) const;
  void Propose(Place waiter);
  void OnAnswer(Place waiter, WriteReply reply);
  template <typename Predicate>
  std::list<Waiter> TakeWaiting(std::list<Waiter>& from, Predicate matches);
  static void Refuse(Waiter& waiter, const Error& error);

  const TxnContext& context_;
  const LockAges& ages_;
  std::list<Waiter> waiters_;
  // While the shard has too many parts, further BeginTxns wait here, where no pass has to look at
  // them. Those that are late go last, and the newest of them first (decision 60).
  std::list<Waiter> backlog_;
  std::list<Waiter> late_;
  bool has_too_many_parts_ = false;  // a BeginTxn has waited for that in the last pass
  RecentMaximum slowest_step_;       // in this shard, from its proposal to its answer
  bool is_due_ = false;
  std::optional<MonoTime> earliest_;
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_TXN_TXN_LOCK_WAITERS_H_
