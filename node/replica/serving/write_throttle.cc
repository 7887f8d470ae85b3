#include "node/replica/serving/write_throttle.h"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <utility>
#include <vector>

#include "base/limit.h"

namespace flotilla::node {

namespace {

using FractionalSeconds = std::chrono::duration<double>;

constexpr double kRateChangePerSecond = 0.25;
constexpr double kAveragedSeconds = 2;
// A proposal also waits for its round. The next pause is shorter by that wait, up to this much.
FLOTILLA_LIMIT(Duration, kCatchUp, 10ms, 1ms);

}  // namespace

WriteThrottle::WriteThrottle(const Clock& clock, Executor& executor, Task on_open)
    : clock_(clock), executor_(executor), on_open_(std::move(on_open)), last_tick_(clock.Now()) {}

WriteThrottle::~WriteThrottle() { executor_.Cancel(timer_); }

void WriteThrottle::OnFollowerLimit(NodeId follower, uint64_t limit) {
  followers_[follower] = {static_cast<double>(limit), clock_.Now() + std::chrono::seconds(1)};
}

double WriteThrottle::TargetRate(uint64_t own_limit, size_t voters) const {
  double target = own_limit == 0 ? HUGE_VAL : static_cast<double>(own_limit);
  std::vector<double> limits;
  for (const auto& [node, limit] : followers_) limits.push_back(limit.bytes_per_second);
  std::ranges::sort(limits);
  for (size_t i = 0; i < limits.size(); ++i) {
    // A slow disk that the majority can do without may take only half of the shard's speed.
    const bool is_needed = 2 * (i + 1) >= voters;
    target = std::min(target, is_needed ? limits[i] : std::max(limits[i], free_rate_ / 2));
  }
  return std::max(target, kLeastBytesPerSecond);
}

void WriteThrottle::Tick(uint64_t own_limit, size_t voters) {
  const MonoTime now = clock_.Now();
  const double seconds = FractionalSeconds(now - std::exchange(last_tick_, now)).count();
  const auto bytes = static_cast<double>(std::exchange(bytes_since_tick_, 0));
  recent_rate_ += (bytes - recent_rate_ * seconds) / std::max(kAveragedSeconds, seconds);
  std::erase_if(followers_, [now](const auto& one) { return one.second.until < now; });
  if (allowed_rate_ == 0) free_rate_ = recent_rate_;

  const double target = TargetRate(own_limit, voters);
  if (allowed_rate_ == 0 || allowed_rate_ > 2 * recent_rate_) {
    // Nobody is being slowed down, so nobody notices a jump.
    allowed_rate_ = std::isinf(target) ? 0 : std::max(target, recent_rate_);
    return;
  }
  const double step = 1 + kRateChangePerSecond * seconds;
  allowed_rate_ = std::clamp(target, allowed_rate_ / step, allowed_rate_ * step);
}

bool WriteThrottle::MayPropose() {
  if (allowed_rate_ == 0 || clock_.Now() >= paused_until_) return true;
  if (timer_ == 0) {
    timer_ = executor_.PostAt(paused_until_, [this] {
      timer_ = 0;
      on_open_();
    });
  }
  return false;
}

uint64_t WriteThrottle::BytesPerSecond(uint64_t proposal_bytes) const {
  if (allowed_rate_ == 0) return UINT64_MAX;
  return std::max(static_cast<uint64_t>(allowed_rate_), proposal_bytes * (1s / kLongestPause));
}

void WriteThrottle::OnProposed(uint64_t bytes) {
  bytes_since_tick_ += bytes;
  if (allowed_rate_ == 0) return;
  const auto pause = std::chrono::duration_cast<Duration>(
      FractionalSeconds(static_cast<double>(bytes) / allowed_rate_));
  const MonoTime now = clock_.Now();
  paused_until_ = std::min(std::max(paused_until_, now - kCatchUp) + pause, now + kLongestPause);
}

}  // namespace flotilla::node
