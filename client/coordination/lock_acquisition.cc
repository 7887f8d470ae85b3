#include "client/coordination/lock_acquisition.h"

#include <algorithm>
#include <utility>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "base/limit.h"
#include "client/calls/result_as.h"
#include "client/coordination/lease_start.h"

namespace flotilla::client {

namespace {

// A call cannot be cancelled, so this bounds how long an abandoned one stays in the core.
FLOTILLA_LIMIT(Duration, kWaitPerCall, 10s, 200ms);
FLOTILLA_LIMIT(Duration, kPauseAfterError, 50ms, 5ms);

Status WhyNotAcquired(const LockResult& answer) {
  if (answer.MetOrdinaryKey()) {
    return Status(
        StatusCode::kFailedPrecondition,
        "this is an ordinary key and not a lock: it has no lease, and stays until it is deleted",
        reason::kNotALock);
  }
  const std::optional<LockHolderInfo>& holder = answer.holder;
  std::string why = "another holder has the lock";
  if (holder.has_value() && !holder->is_leased) {
    why = "an ordinary key is in the way until its TTL runs out";
  } else if (holder.has_value()) {
    absl::StrAppend(&why, ": token ", holder->token);
    if (!holder->user.empty()) absl::StrAppend(&why, ", user ", holder->user);
    if (!holder->value.empty())
      absl::StrAppend(&why, ", value \"", absl::CHexEscape(holder->value), "\"");
  }
  return Status(StatusCode::kAborted, std::move(why), reason::kLockHeld);
}

}  // namespace

LockAcquisition::LockAcquisition(const Clock& clock, Executor& executor, CallRunner run,
                                 Options options, Done done)
    : clock_(clock),
      executor_(executor),
      run_(std::move(run)),
      options_(std::move(options)),
      done_(std::move(done)) {}

LockAcquisition::~LockAcquisition() { executor_.Cancel(retry_timer_); }

void LockAcquisition::Grant() {
  FLOTILLA_CHECK(!keeper_.has_value());
  auto done = [this, step = std::weak_ptr(step_)](StatusOr<GrantedLease> lease) {
    // A lease that arrives after a cancellation has no keys, and runs out.
    if (!step.expired()) OnGranted(std::move(lease));
  };
  StartByGrant({options_.key, options_.ttl}, {&clock_, run_, clock_.Now() + options_.timeout,
                                              options_.traceparent, std::move(done)});
}

void LockAcquisition::OnGranted(StatusOr<GrantedLease> lease) {
  if (!lease.ok()) {
    const Status& error = lease.status();
    const bool may_pass = IsWorthRetrying(error) || error.reason() == reason::kLeaseNotFound;
    if (!has_reached_cluster_ || !may_pass) return Fail(error);
    return RetryOrFail(error, &LockAcquisition::Grant);
  }
  has_reached_cluster_ = true;
  keeper_.emplace(clock_, executor_, run_, *std::move(lease),
                  [this](const Status& why) { OnLeaseLost(why); });
  Ask();
}

void LockAcquisition::Ask() {
  FLOTILLA_CHECK(keeper_.has_value() && done_ != nullptr);
  const MonoTime now = clock_.Now();
  const MonoTime wait_until = std::clamp(options_.wait_until, now, now + kWaitPerCall);
  Call call;
  call.operation = AcquireLock{keeper_->lease().lease_id, options_.key, options_.value, wait_until};
  call.deadline = wait_until + options_.timeout;
  call.traceparent = options_.traceparent;
  call.done = [this, step = std::weak_ptr(step_)](StatusOr<Result> result) {
    if (!step.expired()) OnAnswer(ResultAs<LockResult>(std::move(result)));
  };
  // A copy, because an answer that comes at once may destroy the acquisition.
  const CallRunner run = run_;
  run(std::move(call));
}

void LockAcquisition::OnAnswer(const StatusOr<LockResult>& answer) {
  if (!answer.ok()) {
    const Status& error = answer.status();
    if (error.reason() == reason::kLeaseNotFound) return OnLeaseLost(error);
    return IsWorthRetrying(error) ? RetryOrFail(error, &LockAcquisition::Ask) : Fail(error);
  }
  // The answer may have waited while the process was paused, and the lock may have moved on.
  if (keeper_->Lost()) return OnLeaseLost(NotRenewedInTime(Status()));
  if (answer->acquired) {
    AcquiredLock lock{keeper_->lease(), answer->token};
    keeper_.reset();
    return std::exchange(done_, nullptr)(std::move(lock));
  }
  if (!IsWaitOver() && !answer->MetOrdinaryKey()) return Ask();
  Fail(WhyNotAcquired(*answer));
}

void LockAcquisition::OnLeaseLost(const Status& why) {
  if (IsWaitOver()) return Fail(why);
  GiveUpLease();
  Grant();
}

void LockAcquisition::RetryOrFail(const Status& error, void (LockAcquisition::*step)()) {
  if (IsWaitOver()) return Fail(error);
  const Duration pause = std::max<Duration>(kPauseAfterError, error.retry_after());
  retry_timer_ =
      executor_.PostAt(std::min(options_.wait_until, clock_.Now() + pause), [this, step] {
        retry_timer_ = 0;
        (this->*step)();
      });
}

void LockAcquisition::GiveUpLease() {
  step_ = std::make_shared<bool>();
  executor_.Cancel(std::exchange(retry_timer_, 0));
  if (!keeper_.has_value()) return;
  Call call;
  call.operation = RevokeLease{keeper_->lease().lease_id};
  call.deadline = clock_.Now() + options_.timeout;
  // If the revocation fails, the lease runs out.
  call.done = [](const StatusOr<Result>&) {};
  keeper_.reset();
  run_(std::move(call));
}

void LockAcquisition::Fail(const Status& why) {
  GiveUpLease();
  std::exchange(done_, nullptr)(why);
}

}  // namespace flotilla::client
