// Locks with fencing tokens, and elections. They need cluster version 3.
//
//   auto lock = client.Lock("{nightly}/lock", {.ttl = 10s});
//   if (!lock.ok()) return lock.status();
//   client.Txn(Transaction().If(lock->Fence()).Then(Mutation::Put("{nightly}/report", text)));
//
// A paused holder may still believe that it holds the lock, so only fencing is safe: Fence() as a
// transaction's condition, or the token checked by the resource that the lock protects.
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_LOCK_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_LOCK_H_

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "flotilla/await_check.h"
#include "flotilla/export.h"
#include "flotilla/future.h"
#include "flotilla/lease.h"
#include "flotilla/status.h"
#include "flotilla/types.h"
#include "flotilla/watch.h"

namespace flotilla {
inline namespace client_v1 {

namespace internal {
class CancellationState;
}  // namespace internal

// Ends the wait for a lock from another thread. Copies share their state. Thread-safe.
class FLOTILLA_EXPORT Cancellation {
 public:
  Cancellation();
  // The calls that wait with this object, now or later, fail with CANCELLED (reason::kCancelled).
  void Cancel() const;

 private:
  friend class internal::Coordinator;
  std::shared_ptr<internal::CancellationState> state_;
};

struct LockOptions {
  // The lock of a crashed holder is free after this time: from one second to one day.
  std::chrono::milliseconds ttl{10'000};
  // The call fails with ABORTED (reason::kLockHeld) if another holder has the lock for this long.
  // nullopt: no limit. A key with neither a lease nor a TTL ends the wait with reason::kNotALock.
  std::optional<std::chrono::milliseconds> wait{};
  // The value of the lock's key, such as the holder's name. Campaign ignores it.
  std::string value{};
  // Of each request; 0: the client's default. Once the call has begun to wait, it outlasts an
  // outage of the cluster.
  std::chrono::milliseconds timeout{0};
  std::string traceparent{};
  std::optional<Cancellation> cancellation{};
  internal::AwaitCheck await_check{};
};

// A lock that this client has acquired: one key under a lease of its own, which the client renews.
// Destroying the handle unlocks in the background. Threads and lifetime are as for Lease.
class FLOTILLA_EXPORT HeldLock {
 public:
  HeldLock(Lease lease, std::string key, uint64_t token)
      : lease_(std::move(lease)), key_(std::move(key)), token_(token) {}

  const std::string& key() const { return key_; }
  // The fencing token. Each holder of the key gets a higher one than the holder before.
  uint64_t token() const { return token_; }
  // Holds exactly while this acquisition lasts in the store.
  Condition Fence() const { return Condition::CreatedVersionIs(key_, token_); }
  // Keys that are attached to this lease disappear with the lock.
  Lease& lease() { return lease_; }
  const Lease& lease() const { return lease_; }

  // As in Lease. The lock is also lost when a renewal finds its key deleted or overwritten.
  bool Lost() const { return lease_.Lost(); }
  Status status() const { return lease_.status(); }
  Status WaitUntilLost() const { return lease_.WaitUntilLost(); }
  bool WaitUntilLost(std::chrono::milliseconds limit) const { return lease_.WaitUntilLost(limit); }
  void OnLost(std::function<void(const Status& why)> callback) {
    lease_.OnLost(std::move(callback));
  }

  // Revokes the lease. It never disturbs a later holder, and it succeeds for a lock that was lost.
  Status Unlock(LeaseCallOptions options = {}) { return lease_.Revoke(std::move(options)); }
  Future<Status> UnlockAsync(LeaseCallOptions options = LeaseCallOptions()) {
    return lease_.RevokeAsync(std::move(options));
  }

 protected:
  // Changes the key's value if the fence holds, and keeps the token.
  Future<Status> SetValueAsync(std::string value, LeaseCallOptions options);

 private:
  Lease lease_;
  std::string key_;
  uint64_t token_;
};

// An election that this client has won. An election is a lock whose value names the leader.
class Leadership : public HeldLock {
 public:
  explicit Leadership(HeldLock lock) : HeldLock(std::move(lock)) {}

  // Publishes a new value under the same token. FAILED_PRECONDITION (reason::kLockLost): this
  // client is no longer the leader.
  Status Proclaim(std::string value, LeaseCallOptions options = {}) {
    return ProclaimAsync(std::move(value), std::move(options)).get();
  }
  Future<Status> ProclaimAsync(std::string value, LeaseCallOptions options = LeaseCallOptions()) {
    return SetValueAsync(std::move(value), std::move(options));
  }
  Status Resign(LeaseCallOptions options = {}) { return Unlock(std::move(options)); }
};

// The state of an election.
struct Leader {
  bool elected = false;  // false: there is no leader
  std::string value{};
  uint64_t token = 0;
};

// Reports the state of an election, and then each change. After an interruption that outlasts the
// history, it goes on with the current state. Threads, errors and lifetime are as for Watcher.
class FLOTILLA_EXPORT Observer {
 public:
  using Iterator = internal::NextIterator<Observer, Leader>;

  explicit Observer(Watcher watcher) : watcher_(std::move(watcher)) {}

  StatusOr<Leader> Next();
  // nullopt: nothing has changed within `limit`.
  std::optional<StatusOr<Leader>> Next(std::chrono::milliseconds limit);
  void Cancel() { watcher_.Cancel(); }

  Iterator begin() { return Iterator(this); }
  Iterator end() { return {}; }

 private:
  void Apply(const WatchBatch& batch);
  void Report();

  Watcher watcher_;
  Leader current_;
  bool listing_ = true;             // current_ may be a state that never existed
  std::optional<Leader> reported_;  // the last state that went into changes_
  std::deque<Leader> changes_;
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_LOCK_H_
