// Leases: keys that disappear together when their owner stops renewing. They need cluster version
// 3. A lease belongs to one hash slot, and so do its keys.
//
//   auto lease = client.GrantLease("services/a", {.ttl = 10s});
//   if (!lease.ok()) return lease.status();
//   auto put = lease->Put("services/a", "10.0.0.7:80");
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_LEASE_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_LEASE_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "flotilla/await_check.h"
#include "flotilla/export.h"
#include "flotilla/future.h"
#include "flotilla/status.h"
#include "flotilla/types.h"

namespace flotilla {
inline namespace client_v1 {

namespace internal {
class Coordinator;
class LeaseState;
}  // namespace internal

struct LeaseOptions {
  std::chrono::milliseconds ttl{10'000};  // from one second to one day
  std::chrono::milliseconds timeout{0};   // of the grant; 0: the client's default
  std::string traceparent{};
  internal::AwaitCheck await_check{};
};
struct LeaseCallOptions {
  std::chrono::milliseconds timeout{0};  // includes retries; 0: the client's default
  std::string traceparent{};
  internal::AwaitCheck await_check{};
};

struct GrantResult {
  std::string lease_id{};  // opaque bytes
};
struct RenewResult {
  bool renewed = false;  // false: the condition failed, and nothing has changed
  std::chrono::milliseconds ttl{0};
};
struct LeasePutResult {
  bool written = false;  // false: the condition failed, and nothing has changed
  uint64_t version = 0;
};
struct RevokeResult {
  bool found = false;    // false: the lease had ended before
  uint64_t deleted = 0;  // keys
};
struct LeaseInfo {
  std::chrono::milliseconds remaining{0};
  std::chrono::milliseconds ttl{0};
  std::vector<std::string> keys{};
};
// The key that keeps a lock from being acquired.
struct LockHolderInfo {
  bool is_leased = false;
  bool expires = false;
  std::string value{};  // its first 128 bytes
  std::string user{};   // who was granted its lease; empty without a login
  uint64_t token = 0;
};
struct LockResult {
  bool acquired = false;
  uint64_t token = 0;                      // the fencing token, if acquired
  std::optional<LockHolderInfo> holder{};  // if not acquired, and the server has named one

  // Whether a key is in the way that stays until somebody deletes it.
  bool MetOrdinaryKey() const {
    return holder.has_value() && !holder->is_leased && !holder->expires;
  }
};

// A lease that the client renews every third of its TTL, without a thread of its own. Destroying
// the handle revokes the lease in the background.
//
// Thread-safe. The handle may outlive its client: the lease then counts as lost, and runs out. A
// handle that was moved from supports only assignment and destruction.
class FLOTILLA_EXPORT Lease {
 public:
  explicit Lease(std::shared_ptr<internal::LeaseState> state) : state_(std::move(state)) {}
  Lease(Lease&&) noexcept = default;
  Lease& operator=(Lease&& other) noexcept;
  ~Lease();

  const std::string& id() const;
  std::chrono::milliseconds ttl() const;

  // Writes a key of the lease's hash slot and attaches it to the lease. NOT_FOUND
  // (reason::kLeaseNotFound): the lease has ended.
  StatusOr<PutResult> Put(std::string key, std::string value, LeaseCallOptions options = {}) {
    return PutAsync(std::move(key), std::move(value), std::move(options)).get();
  }
  Future<StatusOr<PutResult>> PutAsync(std::string key, std::string value,
                                       LeaseCallOptions options = LeaseCallOptions());

  // Whether the holder must assume that the lease has ended. That is so from nine tenths of the TTL
  // after the last successful renewal was sent, or once the store has said so, or after Revoke or
  // Detach. It reads the clock, so it is right after a pause of the process or a suspension of the
  // machine too. Loss is final.
  bool Lost() const { return !status().ok(); }
  // OK, or why the lease is lost: reason::kLeaseLost, kLeaseNotFound, kLockLost, kClientClosed, or
  // kCancelled after Revoke or Detach.
  Status status() const;
  // The time until the lease is lost, unless a renewal succeeds before; 0 if it is lost.
  std::chrono::milliseconds TimeLeft() const;
  // Waits until the lease is lost, and returns why.
  Status WaitUntilLost() const;
  // Returns whether the lease was lost within `limit`.
  bool WaitUntilLost(std::chrono::milliseconds limit) const;
  // Calls `callback` once when the lease is lost, on the client's thread, so it must not block. If
  // the lease is lost already, the call happens at once. Revoke, Detach and the destructor drop the
  // callback, and wait for it if it is running on another thread.
  void OnLost(std::function<void(const Status& why)> callback);

  // Stops renewing, ends the lease and deletes its keys. After an error the lease runs out, or
  // Revoke can be called again.
  Status Revoke(LeaseCallOptions options = {}) { return RevokeAsync(std::move(options)).get(); }
  Future<Status> RevokeAsync(LeaseCallOptions options = LeaseCallOptions());
  // Stops renewing and leaves the lease to run out, or to another holder of its id.
  void Detach();

 private:
  friend class HeldLock;
  std::shared_ptr<internal::LeaseState> state_;
};

// The calls of the lease service by lease id, for programs that renew by themselves. A call on a
// lease that has ended fails with NOT_FOUND (reason::kLeaseNotFound). Thread-safe and cheap to
// copy.
class FLOTILLA_EXPORT LeaseCalls {
 public:
  explicit LeaseCalls(std::shared_ptr<internal::Coordinator> coordinator)
      : coordinator_(std::move(coordinator)) {}

  // Creates a lease in the hash slot of `key`, which needs write permission and is not changed.
  StatusOr<GrantResult> Grant(std::string key, LeaseOptions options = {}) const {
    return GrantAsync(std::move(key), std::move(options)).get();
  }
  Future<StatusOr<GrantResult>> GrantAsync(std::string key,
                                           LeaseOptions options = LeaseOptions()) const;

  // Makes the lease last for its TTL, which counts from the start of this call. The condition is on
  // a key of the lease's slot.
  StatusOr<RenewResult> Renew(std::string lease_id, std::optional<Condition> condition = {},
                              LeaseCallOptions options = {}) const {
    return RenewAsync(std::move(lease_id), std::move(condition), std::move(options)).get();
  }
  Future<StatusOr<RenewResult>> RenewAsync(std::string lease_id,
                                           std::optional<Condition> condition = {},
                                           LeaseCallOptions options = LeaseCallOptions()) const;

  // Writes a key of the lease's slot and attaches it to the lease. Increment, Append, Expire,
  // Update and SetValue keep a key attached. Any other write detaches it.
  StatusOr<LeasePutResult> Put(std::string lease_id, std::string key, std::string value,
                               std::optional<Condition> condition = {},
                               LeaseCallOptions options = {}) const {
    return PutAsync(std::move(lease_id), std::move(key), std::move(value), std::move(condition),
                    std::move(options))
        .get();
  }
  Future<StatusOr<LeasePutResult>> PutAsync(std::string lease_id, std::string key,
                                            std::string value,
                                            std::optional<Condition> condition = {},
                                            LeaseCallOptions options = LeaseCallOptions()) const;

  // Ends the lease and deletes its keys. For a lease that has ended, it succeeds with
  // RevokeResult::found false.
  StatusOr<RevokeResult> Revoke(std::string lease_id, LeaseCallOptions options = {}) const {
    return RevokeAsync(std::move(lease_id), std::move(options)).get();
  }
  Future<StatusOr<RevokeResult>> RevokeAsync(std::string lease_id,
                                             LeaseCallOptions options = LeaseCallOptions()) const;

  StatusOr<LeaseInfo> TimeToLive(std::string lease_id, ReadOptions options = {}) const {
    return TimeToLiveAsync(std::move(lease_id), std::move(options)).get();
  }
  Future<StatusOr<LeaseInfo>> TimeToLiveAsync(std::string lease_id,
                                              ReadOptions options = ReadOptions()) const;

  // Creates `key` under the lease if the key is absent, waiting up to `wait` for that. The timeout
  // counts from the end of the wait. A repeat under the same lease returns the same token. After an
  // error with the outcome kUnknown the lease may hold the lock: repeat the call or revoke it.
  // The wait ends early if the result has MetOrdinaryKey().
  StatusOr<LockResult> Lock(std::string lease_id, std::string key, std::string value = {},
                            std::chrono::milliseconds wait = {},
                            LeaseCallOptions options = {}) const {
    return LockAsync(std::move(lease_id), std::move(key), std::move(value), wait,
                     std::move(options))
        .get();
  }
  Future<StatusOr<LockResult>> LockAsync(std::string lease_id, std::string key,
                                         std::string value = {},
                                         std::chrono::milliseconds wait = {},
                                         LeaseCallOptions options = LeaseCallOptions()) const;

 private:
  std::shared_ptr<internal::Coordinator> coordinator_;
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_LEASE_H_
