// The requests that wait for locks at a shard's leader, in the order of their arrival.
//
// Only the log decides who holds a lock; a queue decides when a request is proposed. Each request
// is proposed on arrival, so that an ended lease fails at once and a holder that asks again gets
// its token. Unless it is first in its queue, it yields a free lock. When the key is deleted, the
// first request is proposed again.
//
// A key with neither a lease nor a TTL will not go by itself. A waiter is told so at once, but only
// the first time, because a caller that ignores this asks again without a pause.
//
// The replica owns this object, and empties it when it stops leading.
#ifndef FLOTILLA_NODE_REQUESTS_LEASE_LOCK_QUEUES_H_
#define FLOTILLA_NODE_REQUESTS_LEASE_LOCK_QUEUES_H_

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "base/clock.h"
#include "kv/commands/lease_operations.h"
#include "kv/read.h"
#include "kv/typed_results.h"
#include "node/api/authorizer.h"
#include "node/api/request.h"
#include "node/requests/pending_request.h"
#include "sharding/slot.h"

namespace flotilla::node {

class LeaseLockQueues {
 public:
  // `propose` queues a write for the log, and answers it later.
  LeaseLockQueues(const Clock& clock, Authorizer& authorizer,
                  std::function<void(PendingWrite)> propose)
      : clock_(clock), authorizer_(authorizer), propose_(std::move(propose)) {}

  bool empty() const { return queues_.empty(); }
  // Leaves out the requests that are being proposed, which may find their lock free.
  size_t CountWaiters() const { return timeouts_.size(); }

  // `lock` is the command of `write`.
  void Add(PendingWrite write, kv::Lock lock);
  // Call this after answering the writes of the entries that have deleted the key.
  void OnDeleted(const std::string& key);

  // `owned` has the slots of the shard.
  kv::ReadResult List(const kv::ListLockQueues& list, const sharding::SlotRange& owned) const;

  // Ends the waits that are over.
  void Expire(MonoTime now);
  std::optional<MonoTime> EarliestDeadline() const;
  // Fails the requests for keys outside `kept`, or all requests.
  void Fail(const Error& error, std::optional<sharding::SlotRange> kept = std::nullopt);

 private:
  struct Waiter {
    // Once this is answered, the waiter only keeps the place for its caller's next request.
    PendingWrite write;
    kv::Lock lock;
    MonoTime until;
    uint64_t attempt = 0;    // the number of its last proposal
    bool is_parked = false;  // no proposal is under way, and `timeouts_` lists it
    MonoTime parked_at{};
    Duration parked_for{0};  // in total, with its present request
    // These outlast a request.
    std::string user{};
    MonoTime joined{};
    bool knows_key_is_permanent = false;
  };
  struct Queue : std::list<Waiter> {
    // Describes the last known holder.
    kv::LockResult refusal{.code = kv::ResultCode::kCompareFailed};
  };

  void Propose(Waiter& waiter, bool is_first);
  void OnAnswer(const std::string& key, uint64_t attempt, RequestBudget::Permit permit,
                WriteReply reply);
  void Park(Waiter& waiter);
  void Unpark(Waiter& waiter);
  void EndWait(Queue& queue, Queue::iterator waiter);
  // Returns the waiter's request. The next in line is proposed unless the lock is known to be held.
  PendingWrite Remove(Queue& queue, Queue::iterator waiter, bool is_held);
  void WakeFirst(Queue& queue);

  const Clock& clock_;
  Authorizer& authorizer_;
  const std::function<void(PendingWrite)> propose_;
  std::map<std::string, Queue> queues_;  // by key; none is empty
  // The parked waiters, by the end of their wait and their last attempt.
  std::map<std::pair<MonoTime, uint64_t>, const Waiter*> timeouts_;
  // The requests that have lost their place while they were proposed, by their attempt.
  std::map<uint64_t, PendingWrite> replaced_;
  uint64_t last_attempt_ = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_LEASE_LOCK_QUEUES_H_
