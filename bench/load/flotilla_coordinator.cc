#include <utility>
#include <vector>

#include "base/mutex.h"
#include "bench/load/coordinator.h"

namespace flotilla::bench {

namespace {

absl::Status AbslStatusOf(const Status& status) {
  if (status.ok()) return absl::OkStatus();
  return absl::Status(static_cast<absl::StatusCode>(status.code()), status.ToString());
}

class FlotillaCoordinator final : public Coordinator {
 public:
  explicit FlotillaCoordinator(std::unique_ptr<Client> client) : client_(std::move(client)) {}

  void Watch(WatchSpec spec) override {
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
  const std::unique_ptr<Client> client_;
  const LeaseCalls leases_ = client_->leases();
  Mutex mu_;
  std::vector<Subscription> watches_ ABSL_GUARDED_BY(mu_);
};

}  // namespace

std::unique_ptr<Coordinator> NewFlotillaCoordinator(std::unique_ptr<Client> client) {
  return std::make_unique<FlotillaCoordinator>(std::move(client));
}

}  // namespace flotilla::bench
