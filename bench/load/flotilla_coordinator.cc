#include <utility>
#include <vector>

#include "base/mutex.h"
#include "bench/load/coordinator.h"
#include "bench/load/flotilla_store.h"
#include "bench/load/stream_calls.h"
#include "bench/load/unary_calls.h"
#include "bench/load/unary_requests.pb.h"

namespace flotilla::bench {

namespace {

class FlotillaCoordinator final : public Coordinator {
 public:
  FlotillaCoordinator(std::unique_ptr<Client> client, const UnaryOptions& options)
      : client_(std::move(client)), streams_({options.endpoints.front()}, options.connections) {}

  void Watch(WatchSpec spec) override {
    if (!spec.shares_stream) return WatchOnOwnStream(spec);
    WatchCallback deliver = [spec, is_open = false](const StatusOr<WatchBatch>& batch) mutable {
      if (!batch.ok()) return spec.on_status(AbslStatusOf(batch.status()));
      if (!std::exchange(is_open, true)) spec.on_status(absl::OkStatus());
      for (const WatchEvent& event : batch->events) spec.on_put(event.entry.value);
    };
    MutexLock lock(mu_);
    watches_.push_back(spec.end.empty()
                           ? client_->Watch(spec.key, {}, std::move(deliver))
                           : client_->Watch(KeyRange{spec.key, spec.end}, {}, std::move(deliver)));
  }

  absl::StatusOr<std::string> Grant(const std::string& key) override {
    const StatusOr<GrantResult> granted = leases_.Grant(key, {.ttl = kLeaseTtl});
    if (!granted.ok()) return AbslStatusOf(granted.status());
    return granted->lease_id;
  }

  void Renew(const std::string& lease, Store::Done done) override {
    (void)leases_.RenewAsync(lease).then(
        [done = std::move(done)](const StatusOr<RenewResult>& result) mutable {
          done(AbslStatusOf(result.status()));
        });
  }

  void LockAndUnlock(const std::string& key, const std::string& /*lease*/, OnLocked on_locked,
                     Store::Done done) override {
    (void)client_->LockAsync(key).then([on_locked = std::move(on_locked),
                                        done = std::move(done)](StatusOr<HeldLock> lock) mutable {
      if (!lock.ok()) return done(AbslStatusOf(lock.status()));
      on_locked(lock->token());
      (void)lock->UnlockAsync().then(
          [done = std::move(done)](const Status& status) mutable { done(AbslStatusOf(status)); });
    });
  }

 private:
  void WatchOnOwnStream(const WatchSpec& spec) {
    wire::FlotillaWatch request;
    spec.end.empty() ? request.set_key(spec.key) : request.set_start_key(spec.key);
    request.set_end_key(spec.end);
    auto on_message = [this, spec, is_open = false](grpc::ByteBuffer& bytes) mutable {
      if (!ParseMessage(bytes, response_))
        return spec.on_status(absl::DataLossError("a bad response"));
      if (!std::exchange(is_open, true)) spec.on_status(absl::OkStatus());
      for (const auto& event : response_.events()) spec.on_put(event.row().value());
    };
    streams_.Send(streams_.Open("/flotilla.v1.WatchService/Watch", {on_message, spec.on_status}),
                  request);
  }

  const std::unique_ptr<Client> client_;
  const LeaseCalls leases_ = client_->leases();
  Mutex mu_;
  std::vector<Subscription> watches_ ABSL_GUARDED_BY(mu_);
  wire::FlotillaEvents response_;  // reused by the polling thread, which saves allocations
  StreamCalls streams_;
};

}  // namespace

std::unique_ptr<Coordinator> NewFlotillaCoordinator(std::unique_ptr<Client> client,
                                                    const UnaryOptions& options) {
  return std::make_unique<FlotillaCoordinator>(std::move(client), options);
}

}  // namespace flotilla::bench
