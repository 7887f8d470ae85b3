// The calls of a KvClient that start watches, mirrors, leases, locks and elections.
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_COORDINATION_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_COORDINATION_H_

#include <chrono>
#include <memory>
#include <string>
#include <utility>

#include "flotilla/export.h"
#include "flotilla/future.h"
#include "flotilla/lease.h"
#include "flotilla/lock.h"
#include "flotilla/mirror.h"
#include "flotilla/status.h"
#include "flotilla/types.h"
#include "flotilla/watch.h"

namespace flotilla {
inline namespace client_v1 {

// Client and FakeKvClient support all calls. In another subclass of KvClient they fail with
// UNIMPLEMENTED, unless it overrides coordinator(). Thread-safe.
class FLOTILLA_EXPORT CoordinationClient {
 public:
  CoordinationClient() = default;
  CoordinationClient(const CoordinationClient&) = delete;
  CoordinationClient& operator=(const CoordinationClient&) = delete;
  virtual ~CoordinationClient();

  // These return at once. An error, such as a bad option, arrives in place of a batch.
  Watcher Watch(KeyRange range, WatchOptions options = {});
  Watcher Watch(std::string key, WatchOptions options = {});
  Subscription Watch(KeyRange range, WatchOptions options, WatchCallback callback);
  Subscription Watch(std::string key, WatchOptions options, WatchCallback callback);

  // Returns once the mirror has listed the range and knows its lag.
  StatusOr<Mirror> OpenMirror(KeyRange range, MirrorOptions options = {});

  // Creates a lease in the hash slot of `key`, which needs write permission and is not changed.
  StatusOr<Lease> GrantLease(std::string key, LeaseOptions options = {}) {
    return GrantLeaseAsync(std::move(key), std::move(options)).get();
  }
  Future<StatusOr<Lease>> GrantLeaseAsync(std::string key, LeaseOptions options = LeaseOptions());
  // Renews an existing lease, and returns a handle that keeps renewing it.
  StatusOr<Lease> AdoptLease(std::string lease_id, LeaseCallOptions options = {});
  // The calls by lease id, which renew nothing by themselves.
  LeaseCalls leases() { return LeaseCalls(coordinator()); }

  // Waits until this client holds the lock, which is `key`. Waiters are served in arrival order
  // while the shard keeps its leader. The lock is not reentrant.
  StatusOr<HeldLock> Lock(std::string key, LockOptions options = {}) {
    return LockAsync(std::move(key), std::move(options)).get();
  }
  Future<StatusOr<HeldLock>> LockAsync(std::string key, LockOptions options = LockOptions());
  // Fails with ABORTED (reason::kLockHeld) instead of waiting.
  StatusOr<HeldLock> TryLock(std::string key, LockOptions options = {}) {
    options.wait = std::chrono::milliseconds(0);
    return Lock(std::move(key), std::move(options));
  }

  // Waits until this client is the leader of the election `key`, and publishes `value`.
  StatusOr<Leadership> Campaign(std::string key, std::string value, LockOptions options = {}) {
    return CampaignAsync(std::move(key), std::move(value), std::move(options)).get();
  }
  Future<StatusOr<Leadership>> CampaignAsync(std::string key, std::string value,
                                             LockOptions options = LockOptions());
  // Of the options, it uses progress_interval and the timeouts.
  Observer Observe(std::string key, WatchOptions options = {});

 protected:
  // A subclass that wraps another client overrides this to return CoordinatorOf(that client).
  virtual std::shared_ptr<internal::Coordinator> coordinator();
  static std::shared_ptr<internal::Coordinator> CoordinatorOf(CoordinationClient& client) {
    return client.coordinator();
  }
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_COORDINATION_H_
