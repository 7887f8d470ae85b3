#include "node/requests/retry_queue.h"

#include <algorithm>
#include <utility>

#include "base/backoff.h"
#include "base/limit.h"
#include "node/api/errors.h"
#include "node/api/retry_policy.h"

namespace flotilla::node {

namespace {

// The initial and the maximum backoff between retries.
FLOTILLA_LIMIT(Duration, kFirstPause, 1ms, 500us);
FLOTILLA_LIMIT(Duration, kLongestPause, 100ms, 20ms);
// Limits the overall retry rate to one request per this interval, however many wait.
FLOTILLA_LIMIT(Duration, kPauseForEach, 20us, 1us);
// Wake calls come in bursts; each burst causes one round of retries.
FLOTILLA_LIMIT(Duration, kBetweenWakes, 5ms, 1ms);

// Another replica may have the view, even one that is restarting. The search ends before the
// deadline, so that the caller learns that it must start again.
bool MayStillFindView(const RetryState& retry, Duration time_left) {
  // These tries reach each member of a shard of seven.
  constexpr uint32_t kTriesForView = 14;
  FLOTILLA_LIMIT(Duration, kTimeToReportLoss, 1s, 200ms);
  const bool may_wait = time_left > kTimeToReportLoss;
  return retry.tries < kTriesForView + (may_wait ? retry.last_inconclusive_try : 0);
}

// A caller that names a shard looks it up itself, so the node only finds that shard's leader. Load,
// limits and sessions are always left to the caller.
bool IsRetriedByNode(const Target& target, const Error& refusal, const RetryState& retry,
                     Duration time_left) {
  if (refusal.reason == Reason::kSnapshotLost)
    return !target.IsNamed() && MayStillFindView(retry, time_left);
  return MayRetry(refusal, {.leaves_node = true, .reroutes = !target.IsNamed()});
}

// Translates the error of a request that cannot be retried because it may have taken effect.
Error InCallersTerms(Error refusal) {
  const bool of_shards = refusal.reason == Reason::kNotLeader ||
                         refusal.reason == Reason::kNoLeader ||
                         refusal.reason == Reason::kWrongShard;
  if (!of_shards) return refusal;
  return LeadershipLost(refusal.outcome);
}

}  // namespace

std::string WhyUnserved(const Error& refusal) {
  switch (refusal.reason) {
    case Reason::kNotLeader:
    case Reason::kNoLeader:
    case Reason::kLeadershipLost:
      return "no majority of the nodes that have the data could be reached, or they were electing "
             "a leader";
    case Reason::kWrongShard:
      return "no node that has the data could be reached, or the data was on its way to other "
             "nodes";
    default:
      return "the nodes that have the data could not serve: " + refusal.message;
  }
}

RetryQueue::RetryQueue(const Clock& clock, Executor& executor, Port port)
    : clock_(clock), executor_(executor), port_(std::move(port)) {}

RetryQueue::~RetryQueue() { executor_.Cancel(timer_); }

Duration RetryQueue::PauseAfter(uint32_t tries) const {
  return std::max(DoubledDelay({kFirstPause, kLongestPause}, tries), PauseForAll());
}

Duration RetryQueue::PauseForAll() const {
  return kPauseForEach * static_cast<int64_t>(waiting_.size());
}

template <typename Request>
bool RetryQueue::TakeAny(Request& pending, Error& refusal) {
  // The request has found its shard, and each retry would lock its keys again.
  if (IsNoVote(refusal)) return false;
  Target& target = pending.request.target;
  const Duration time_left = pending.request.context.deadline - clock_.Now();
  if (closed_ || !IsRetriedByNode(target, refusal, pending.retry, time_left)) {
    if (!target.IsNamed()) refusal = InCallersTerms(std::move(refusal));
    return false;
  }
  // The shard lookup may have been wrong, so repeat it.
  if (target.found) target = {};
  pending.retry.hint = refusal.route.has_value() ? refusal.route->leader : NodeId();
  pending.retry.misplaced = refusal.reason == Reason::kWrongShard;
  if (refusal.reason != Reason::kSnapshotLost)
    pending.retry.last_inconclusive_try = pending.retry.tries;
  const Duration pause = PauseAfter(pending.retry.tries++);
  const MonoTime next = std::min(clock_.Now() + pause, pending.request.context.deadline);
  Request taken = std::move(pending);
  pending = {};
  waiting_.emplace(next, Waiting{std::move(taken), std::move(refusal)});
  Arm();
  return true;
}

bool RetryQueue::Take(PendingWrite& write, Error& refusal) { return TakeAny(write, refusal); }

bool RetryQueue::Take(PendingRead& read, Error& refusal) { return TakeAny(read, refusal); }

void RetryQueue::Wake() {
  if (waiting_.empty() || woken_at_ != MonoTime::max()) return;
  const Duration between = std::max(kBetweenWakes, PauseForAll());
  woken_at_ = std::max(clock_.Now(), last_woken_ + between);
  Arm();
}

void RetryQueue::Arm() {
  const MonoTime next =
      waiting_.empty() ? MonoTime::max() : std::min(woken_at_, waiting_.begin()->first);
  if (next >= armed_for_) return;
  executor_.Cancel(timer_);
  armed_for_ = next;
  timer_ = executor_.PostAt(next, [this] { OnTimer(); });
}

void RetryQueue::OnTimer() {
  const MonoTime now = clock_.Now();
  armed_for_ = MonoTime::max();
  const bool all = woken_at_ <= now;
  if (all) {
    woken_at_ = MonoTime::max();
    last_woken_ = now;
  }
  // Requests that are refused again immediately wait for the next round.
  std::multimap<MonoTime, Waiting> due;
  while (!waiting_.empty() && (all || waiting_.begin()->first <= now)) {
    due.insert(due.end(), waiting_.extract(waiting_.begin()));
  }
  for (auto& [when, entry] : due) TryAgain(std::move(entry));
  Arm();
}

void RetryQueue::TryAgain(Waiting entry) {
  const auto go_on = [&](auto& pending, const auto& port) {
    if (pending.request.context.deadline > clock_.Now()) return port(std::move(pending));
    pending.Answer({.error = DeadlineExceeded(Outcome::kNotApplied, WhyUnserved(entry.refusal))});
  };
  if (auto* write = std::get_if<PendingWrite>(&entry.request)) {
    go_on(*write, port_.write);
  } else {
    go_on(std::get<PendingRead>(entry.request), port_.read);
  }
}

void RetryQueue::Close(const Error& error) {
  closed_ = true;
  for (auto& [when, entry] : std::exchange(waiting_, {})) {
    std::visit([&](auto& pending) { pending.Answer({.error = error}); }, entry.request);
  }
}

}  // namespace flotilla::node
