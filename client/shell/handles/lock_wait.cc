#include "client/shell/handles/lock_wait.h"

#include <cstdint>
#include <functional>
#include <map>
#include <utility>

#include "base/mutex.h"
#include "client/shell/handles/lease_state.h"

namespace flotilla {
inline namespace client_v1 {
namespace internal {

class CancellationState {
 public:
  // Returns false, and keeps nothing, after Cancel.
  bool Add(const void* wait, std::function<void()> cancel) {
    MutexLock lock(mu_);
    if (!cancelled_) waits_.emplace(wait, std::move(cancel));
    return !cancelled_;
  }
  void Remove(const void* wait) {
    MutexLock lock(mu_);
    waits_.erase(wait);
  }
  void Cancel() {
    if (process_.is_inherited()) return;
    std::map<const void*, std::function<void()>> waits;
    {
      MutexLock lock(mu_);
      cancelled_ = true;
      waits.swap(waits_);
    }
    for (const auto& [wait, cancel] : waits) cancel();
  }

 private:
  const client::ForkMark process_{};
  Mutex mu_;
  bool cancelled_ ABSL_GUARDED_BY(mu_) = false;
  std::map<const void*, std::function<void()>> waits_ ABSL_GUARDED_BY(mu_);
};

namespace {

Status WaitCancelled() {
  return Status(StatusCode::kCancelled, "the wait for the lock was cancelled", reason::kCancelled);
}

// Runs on the executor.
class LockWait final : public Activity, public std::enable_shared_from_this<LockWait> {
 public:
  LockWait(std::shared_ptr<Coordinator> coordinator,
           std::shared_ptr<CancellationState> cancellation, Promise<StatusOr<HeldLock>> promise)
      : coordinator_(std::move(coordinator)),
        cancellation_(std::move(cancellation)),
        promise_(std::move(promise)) {}

  void Begin(client::LockAcquisition::Options options) {
    key_ = options.key;
    id_ = coordinator_->Add(shared_from_this());
    if (id_ == 0) return Finish(coordinator_->closed_status());
    if (cancellation_ != nullptr &&
        !cancellation_->Add(this, [self = shared_from_this()] { self->CancelFromAnyThread(); })) {
      return Finish(WaitCancelled());
    }
    acquisition_
        .emplace(coordinator_->clock(), coordinator_->executor(), coordinator_->runner(),
                 std::move(options),
                 [this](StatusOr<client::AcquiredLock> lock) { Finish(std::move(lock)); })
        .Start();
  }

  void Stop(const Status& why) override {
    if (acquisition_.has_value()) acquisition_->Cancel(why);
  }

 private:
  void CancelFromAnyThread() {
    coordinator_->Post([self = shared_from_this()](bool on_executor) {
      if (on_executor) self->Stop(WaitCancelled());
    });
  }

  void Finish(StatusOr<client::AcquiredLock> lock) {
    const std::shared_ptr<LockWait> alive = shared_from_this();
    acquisition_.reset();
    coordinator_->Remove(id_);
    if (cancellation_ != nullptr) cancellation_->Remove(this);
    if (!lock.ok()) return promise_.set(lock.status());
    StatusOr<Lease> lease = LeaseState::Keep(coordinator_, std::move(lock->lease),
                                             Condition::CreatedVersionIs(key_, lock->token));
    if (!lease.ok()) return promise_.set(lease.status());
    promise_.set(HeldLock(*std::move(lease), key_, lock->token));
  }

  const std::shared_ptr<Coordinator> coordinator_;
  const std::shared_ptr<CancellationState> cancellation_;  // may be null
  Promise<StatusOr<HeldLock>> promise_;
  std::string key_;
  uint64_t id_ = 0;
  std::optional<client::LockAcquisition> acquisition_;
};

}  // namespace

Future<StatusOr<HeldLock>> WaitForLock(const std::shared_ptr<Coordinator>& coordinator,
                                       client::LockAcquisition::Options options,
                                       const std::optional<Cancellation>& cancellation) {
  Promise<StatusOr<HeldLock>> promise;
  Future<StatusOr<HeldLock>> future = promise.future();
  auto state = cancellation.has_value() ? Coordinator::StateOf(*cancellation) : nullptr;
  coordinator->Post([coordinator, state = std::move(state), options = std::move(options),
                     promise = std::move(promise)](bool on_executor) mutable {
    if (!on_executor) return promise.set(coordinator->closed_status());
    std::make_shared<LockWait>(coordinator, std::move(state), std::move(promise))
        ->Begin(std::move(options));
  });
  return future;
}

}  // namespace internal

Cancellation::Cancellation() : state_(std::make_shared<internal::CancellationState>()) {}

void Cancellation::Cancel() const { state_->Cancel(); }

}  // namespace client_v1
}  // namespace flotilla
