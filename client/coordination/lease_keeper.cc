#include "client/coordination/lease_keeper.h"

#include <algorithm>

#include "base/check.h"
#include "base/limit.h"
#include "client/calls/result_as.h"

namespace flotilla::client {

namespace {

// The core retries what is worth retrying at once. After any other error, such as a revoked right,
// the keeper tries this many times per TTL.
FLOTILLA_LIMIT(int, kRetriesPerTtl, 20, 10);

}  // namespace

Status NotRenewedInTime(const Status& last_error) {
  std::string message = "the lease was not renewed in time, and may have ended";
  if (!last_error.ok()) message += "; the last renewal failed: " + last_error.message();
  return Status(StatusCode::kDeadlineExceeded, std::move(message), reason::kLeaseLost);
}

Status FenceFailed() {
  return Status(StatusCode::kFailedPrecondition, "the lock's key was deleted or overwritten",
                reason::kLockLost);
}

LeaseKeeper::LeaseKeeper(const Clock& clock, Executor& executor, CallRunner run, GrantedLease lease,
                         absl::AnyInvocable<void(const Status&)> on_lost)
    : clock_(clock),
      executor_(executor),
      run_(std::move(run)),
      lease_(std::move(lease)),
      on_lost_(std::move(on_lost)),
      valid_until_(lease_.valid_until()) {
  WakeAt(lease_.renew_at());
}

LeaseKeeper::~LeaseKeeper() { executor_.Cancel(timer_); }

void LeaseKeeper::WakeAt(MonoTime when) {
  executor_.Cancel(timer_);
  timer_ = executor_.PostAt(std::min(when, valid_until_), [this] { OnTimer(); });
}

void LeaseKeeper::OnTimer() {
  timer_ = 0;
  if (Lost()) {
    Lose(NotRenewedInTime(last_error_));
  } else {
    Renew();
  }
}

void LeaseKeeper::Renew() {
  WakeAt(valid_until_);
  Call call;
  call.operation = RenewLease{lease_.lease_id, fence_};
  call.deadline = valid_until_;
  call.done = [this, alive = std::weak_ptr(alive_),
               sent_at = clock_.Now()](StatusOr<Result> result) {
    if (alive.expired() || lost_) return;
    OnAnswer(sent_at, ResultAs<RenewResult>(std::move(result)));
  };
  // A copy, because an answer that comes at once may destroy the keeper.
  const CallRunner run = run_;
  run(std::move(call));
}

void LeaseKeeper::OnAnswer(MonoTime sent_at, const StatusOr<RenewResult>& answer) {
  last_error_ = answer.status();
  if (last_error_.reason() == reason::kLeaseNotFound) return Lose(answer.status());
  if (answer.ok() && !answer->renewed) return Lose(FenceFailed());
  // The holder may have seen the loss already, so a late success must not undo it.
  if (Lost()) return Lose(NotRenewedInTime(last_error_));
  if (!answer.ok()) return WakeAt(clock_.Now() + Duration(lease_.ttl) / kRetriesPerTtl);
  lease_.granted_at = sent_at;
  valid_until_ = lease_.valid_until();
  WakeAt(lease_.renew_at());
  if (const auto on_renewed = on_renewed_) on_renewed(valid_until_);
}

void LeaseKeeper::Lose(const Status& why) {
  FLOTILLA_CHECK(!lost_ && !why.ok());
  lost_ = true;
  executor_.Cancel(std::exchange(timer_, 0));
  std::exchange(on_lost_, nullptr)(why);
}

}  // namespace flotilla::client
