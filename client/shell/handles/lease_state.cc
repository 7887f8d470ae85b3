#include "client/shell/handles/lease_state.h"

#include <algorithm>
#include <string>
#include <utility>

namespace flotilla {
inline namespace client_v1 {
namespace internal {

StatusOr<Lease> LeaseState::Keep(std::shared_ptr<Coordinator> coordinator,
                                 client::GrantedLease lease, std::optional<Condition> fence) {
  const auto state =
      client::MakeSharedInThisProcess<LeaseState>(std::move(coordinator), std::move(lease));
  Lease handle(state);
  Coordinator& host = *state->coordinator_;
  state->id_ = host.Add(state);
  if (state->id_ == 0) {
    // An adopted lease may have another holder, so it is left alone.
    handle.Detach();
    return host.closed_status();
  }
  LeaseState* const self = state.get();
  client::LeaseKeeper& keeper =
      state->keeper_.emplace(host.clock(), host.executor(), host.runner(), state->lease_,
                             [self](const Status& why) { self->Stop(why); });
  keeper.OnRenewed([self](MonoTime valid_until) { self->Extend(valid_until); });
  if (fence.has_value()) keeper.SetFence(*std::move(fence));
  return handle;
}

LeaseState::LeaseState(std::shared_ptr<Coordinator> coordinator, client::GrantedLease lease)
    : coordinator_(std::move(coordinator)),
      lease_(std::move(lease)),
      valid_until_(lease_.valid_until()) {}

void LeaseState::CheckTime() {
  if (status_.ok() && coordinator_->Now() >= valid_until_) {
    status_ = client::NotRenewedInTime(Status());
  }
}

Status LeaseState::status() {
  if (coordinator_->is_inherited()) return client::ForkedStatus();
  MutexLock lock(mu_);
  CheckTime();
  return status_;
}

Duration LeaseState::TimeLeft() {
  if (coordinator_->is_inherited()) return Duration(0);
  MutexLock lock(mu_);
  return status_.ok() ? std::max(valid_until_ - coordinator_->Now(), Duration(0)) : Duration(0);
}

void LeaseState::Extend(MonoTime valid_until) {
  Status lost;
  {
    MutexLock lock(mu_);
    CheckTime();
    valid_until_ = valid_until;
    lost = status_;
  }
  if (!lost.ok()) Stop(lost);
}

Status LeaseState::MarkLost(const Status& why) {
  MutexLock lock(mu_);
  if (status_.ok()) status_ = why;
  lost_.NotifyAll();
  return status_;
}

void LeaseState::Stop(const Status& why) {
  const std::shared_ptr<LeaseState> alive = shared_from_this();
  const Status reported = MarkLost(why);
  keeper_.reset();
  coordinator_->Remove(id_);
  const std::lock_guard lock(callback_mu_);
  while (!callbacks_.empty()) {
    const LossCallback callback = std::move(callbacks_.front());
    callbacks_.erase(callbacks_.begin());
    const client::ForkMark before;
    callback(reported);
    before.AbortIfInherited();
  }
}

void LeaseState::NoteLoss(const Status& why) {
  (void)MarkLost(why);
  coordinator_->Post([self = shared_from_this(), why](bool on_executor) {
    if (on_executor) self->Stop(why);
  });
}

Status LeaseState::AwaitLoss(const client::RealDeadline& deadline) {
  if (coordinator_->is_inherited()) return client::ForkedStatus();
  MutexLock lock(mu_);
  do {
    CheckTime();
  } while (status_.ok() && deadline.Wait(lost_, mu_));
  return status_;
}

void LeaseState::OnLost(LossCallback callback) {
  if (callback == nullptr) return;
  if (coordinator_->is_inherited()) return callback(client::ForkedStatus());
  Status lost;
  {
    const std::lock_guard lock(callback_mu_);
    lost = status();
    if (lost.ok()) return callbacks_.push_back(std::move(callback));
  }
  callback(lost);
}

void LeaseState::LetGo(const char* how) {
  if (coordinator_->is_inherited()) return;
  std::vector<LossCallback> dropped;
  const std::lock_guard callback_lock(callback_mu_);
  dropped.swap(callbacks_);
  (void)MarkLost(
      Status(StatusCode::kCancelled, std::string("the lease was ") + how, reason::kCancelled));
  MutexLock lock(mu_);
  let_go_ = true;
}

Future<Status> LeaseState::Revoke(LeaseCallOptions options) {
  const std::shared_ptr<LeaseState> self = shared_from_this();
  LetGo("revoked");
  Promise<Status> promise;
  Future<Status> future = promise.future();
  client::Call call;
  call.operation = client::RevokeLease{lease_.lease_id};
  call.deadline = coordinator_->Now() + coordinator_->TimeoutOr(options.timeout);
  call.traceparent = std::move(options.traceparent);
  call.done = [promise = std::move(promise)](const StatusOr<client::Result>& result) mutable {
    promise.set(result.status());
  };
  coordinator_->Post([self, call = std::move(call)](bool on_executor) mutable {
    if (!on_executor) return call.done(self->coordinator_->closed_status());
    self->Stop(self->status());
    self->coordinator_->Execute(std::move(call));
  });
  return future;
}

void LeaseState::Detach() {
  const std::shared_ptr<LeaseState> self = shared_from_this();
  LetGo("detached");
  coordinator_->Post([self](bool on_executor) {
    if (on_executor) self->Stop(self->status());
  });
}

void LeaseState::Drop() {
  if (coordinator_->is_inherited()) return;
  {
    MutexLock lock(mu_);
    if (let_go_) return;
  }
  (void)Revoke({});
}

}  // namespace internal

Lease& Lease::operator=(Lease&& other) noexcept {
  const Lease replaced(std::exchange(state_, std::move(other.state_)));
  return *this;
}

Lease::~Lease() {
  if (state_ != nullptr) state_->Drop();
}

const std::string& Lease::id() const { return state_->lease().lease_id; }
std::chrono::milliseconds Lease::ttl() const { return state_->lease().ttl; }
Status Lease::status() const { return state_->status(); }
Status Lease::WaitUntilLost() const { return state_->AwaitLoss(client::RealDeadline()); }

std::chrono::milliseconds Lease::TimeLeft() const {
  return std::chrono::floor<std::chrono::milliseconds>(state_->TimeLeft());
}

bool Lease::WaitUntilLost(std::chrono::milliseconds limit) const {
  return !state_->AwaitLoss(client::RealDeadline(limit)).ok();
}

void Lease::OnLost(std::function<void(const Status&)> callback) {
  state_->OnLost(std::move(callback));
}

Future<Status> Lease::RevokeAsync(LeaseCallOptions options) {
  return state_->Revoke(std::move(options));
}

void Lease::Detach() { state_->Detach(); }

Future<StatusOr<PutResult>> Lease::PutAsync(std::string key, std::string value,
                                            LeaseCallOptions options) {
  internal::Coordinator& coordinator = state_->coordinator();
  return coordinator
      .Submit<LeasePutResult>(client::LeasePut{id(), std::move(key), std::move(value)},
                              coordinator.TimeoutOr(options.timeout),
                              std::move(options.traceparent))
      .then([state = state_](const StatusOr<LeasePutResult>& put) -> StatusOr<PutResult> {
        if (put.ok()) return PutResult{put->version};
        if (put.status().reason() == reason::kLeaseNotFound) state->NoteLoss(put.status());
        return put.status();
      });
}

Future<Status> HeldLock::SetValueAsync(std::string value, LeaseCallOptions options) {
  internal::Coordinator& coordinator = lease_.state_->coordinator();
  client::Txn txn{Transaction().If(Fence()).Then(Mutation::SetValue(key_, std::move(value)))};
  return coordinator
      .Submit<TxnResult>(std::move(txn), coordinator.TimeoutOr(options.timeout),
                         std::move(options.traceparent))
      .then([state = lease_.state_](const StatusOr<TxnResult>& result) {
        if (!result.ok() || result->conditions_held) return result.status();
        state->NoteLoss(client::FenceFailed());
        return client::FenceFailed();
      });
}

}  // namespace client_v1
}  // namespace flotilla
