#include "node/replica/shared/round_pacer.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/check.h"

namespace flotilla::node {

namespace {

constexpr double kRoundsAveraged = 8;
// Callers wander between nodes, so fewer than usual may come back.
constexpr double kExpectedShare = 0.9;
// A lone caller has nobody to wait for.
constexpr size_t kLeastExpected = 2;

}  // namespace

RoundPacer::RoundPacer(const Clock& clock, Executor& executor, Duration longest_wait,
                       std::function<void(ShardId)> request_turn)
    : clock_(clock),
      executor_(executor),
      longest_wait_(longest_wait),
      request_turn_(std::move(request_turn)) {}

RoundPacer::~RoundPacer() { executor_.Cancel(timer_); }

void RoundPacer::OnRequest() {
  if (++waiting_ >= expected_ && state_ == State::kLingering) Open();
}

bool RoundPacer::MayJoin(ShardId shard) {
  if (state_ == State::kOpen) return true;
  if (std::find(refused_.begin(), refused_.end(), shard) == refused_.end())
    refused_.push_back(shard);
  return false;
}

void RoundPacer::Await(ShardId shard) {
  FLOTILLA_CHECK(state_ == State::kOpen);
  if (longest_wait_ > Duration::zero()) unanswered_.push_back(shard);
}

void RoundPacer::OnAnswered(ShardId shard) {
  if (std::erase(unanswered_, shard) > 0) outlasted_.erase(shard);
}

// One late round may be the whole node's fault.
bool RoundPacer::IsSlow(ShardId shard) const {
  const auto found = outlasted_.find(shard);
  return found != outlasted_.end() && found->second > 1;
}

// A round that opened within a turn could close again before the refused shards have had theirs.
void RoundPacer::EndTurn() {
  if (state_ == State::kOpen) {
    carried_ = std::exchange(waiting_, 0);
    if (unanswered_.empty()) return;
    state_ = State::kUnderWay;
    began_ = clock_.Now();
    OpenAt(began_ + longest_wait_);
  } else if (state_ == State::kUnderWay) {
    if (unanswered_.empty()) return Linger();
    // Slow shards hold up only each other.
    const auto is_slow = std::bind_front(&RoundPacer::IsSlow, this);
    if (std::ranges::all_of(unanswered_, is_slow) && !std::ranges::all_of(refused_, is_slow))
      Open();
  } else if (waiting_ > waiting_at_last_turn_) {
    WaitForNextRequest();
  }
}

void RoundPacer::Linger() {
  FLOTILLA_CHECK(state_ == State::kUnderWay);
  const auto callers = static_cast<double>(carried_ + waiting_);
  usual_callers_ += (callers - usual_callers_) / kRoundsAveraged;
  expected_ = static_cast<size_t>(std::lround(kExpectedShare * std::min(callers, usual_callers_)));
  if (expected_ < kLeastExpected || waiting_ >= expected_) return Open();
  state_ = State::kLingering;
  took_ = clock_.Now() - began_;
  WaitForNextRequest();
}

// The other callers may never return, so each wait is limited to twice the last round's duration.
void RoundPacer::WaitForNextRequest() {
  waiting_at_last_turn_ = waiting_;
  OpenAt(std::min(clock_.Now() + 2 * took_, began_ + longest_wait_));
}

void RoundPacer::OpenAt(MonoTime when) {
  executor_.Cancel(timer_);
  timer_ = executor_.PostAt(when, [this] { OnTimeout(); });
}

void RoundPacer::OnTimeout() {
  for (const ShardId shard : unanswered_) ++outlasted_[shard];
  // Callers that have stayed away are expected less.
  if (state_ == State::kLingering) usual_callers_ *= kExpectedShare;
  Open();
}

void RoundPacer::Open() {
  executor_.Cancel(std::exchange(timer_, 0));
  state_ = State::kOpen;
  unanswered_.clear();
  for (const ShardId shard : std::exchange(refused_, {})) request_turn_(shard);
}

}  // namespace flotilla::node
