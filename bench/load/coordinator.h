// The watches, leases and locks of a store, as far as the load generator uses them.
#ifndef FLOTILLA_BENCH_LOAD_COORDINATOR_H_
#define FLOTILLA_BENCH_LOAD_COORDINATOR_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "bench/load/store.h"
#include "bench/load/unary_stores.h"
#include "flotilla/client.h"

namespace flotilla::bench {

// Thread-safe. Callbacks run on a thread of the store, and must not block.
class Coordinator {
 public:
  // Longer than any run, so that only the measured renewals take place.
  static constexpr std::chrono::seconds kLeaseTtl{600};

  struct WatchSpec {
    std::string key;
    std::string end;                                     // empty: only `key`
    std::function<void(absl::Status)> on_status;         // when it is open, and if it fails
    std::function<void(std::string_view value)> on_put;  // for each event
    // Flotilla's client always shares a stream, so a watch that does not is a plain gRPC call.
    bool shares_stream = false;
  };
  // Gets the fencing token of an acquisition, while the lock is held.
  using OnLocked = absl::AnyInvocable<void(uint64_t token)>;

  // Ends the watches. All other calls must have been answered.
  virtual ~Coordinator() = default;

  virtual void Watch(WatchSpec spec) = 0;
  // Waits for the lease, and returns its id.
  virtual absl::StatusOr<std::string> Grant(const std::string& key) = 0;
  virtual void Renew(const std::string& lease, Store::Done done) = 0;
  // Waits for the lock and releases it at once. `lease` is used by one call at a time. Flotilla's
  // client ignores it, and takes a new one for each acquisition.
  virtual void LockAndUnlock(const std::string& key, const std::string& lease, OnLocked on_locked,
                             Store::Done done) = 0;
};

// All watches go to the first endpoint.
std::unique_ptr<Coordinator> NewFlotillaCoordinator(std::unique_ptr<Client> client,
                                                    const UnaryOptions& options);
std::unique_ptr<Coordinator> NewEtcdCoordinator(const UnaryOptions& options);

}  // namespace flotilla::bench

#endif  // FLOTILLA_BENCH_LOAD_COORDINATOR_H_
