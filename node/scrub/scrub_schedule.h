// Says when the next pass over a shard is due.
//
// The wall clock is cut into periods of one interval, and a pass is due in each. So the schedule
// needs no row and outlasts restarts and leaders. A clock that jumps costs one pass more.
#ifndef FLOTILLA_NODE_SCRUB_SCRUB_SCHEDULE_H_
#define FLOTILLA_NODE_SCRUB_SCRUB_SCHEDULE_H_

#include <algorithm>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "base/ids.h"
#include "base/limit.h"

namespace flotilla::node {

class ScrubSchedule {
 public:
  // With an interval of 0 nothing is ever due. The clock outlives this.
  ScrubSchedule(ShardId shard, Duration interval, const Clock& clock)
      : shard_(shard),
        interval_(interval),
        clock_(clock),
        warm_at_(clock.Now() + std::min(interval, kWarmUp)),
        period_(Period()) {}

  bool is_on() const { return interval_ > Duration::zero(); }
  bool IsDue() const {
    if (!is_on()) return false;
    const MonoTime now = clock_.Now();
    if (requested_at_.has_value() && now >= *requested_at_) return true;
    return (repeat_at_.has_value() && now >= *repeat_at_) ||
           (now >= warm_at_ && Period() != period_);
  }
  // Some leader has begun a pass.
  void OnBegun() {
    period_ = Period();
    repeat_at_.reset();
    requested_at_.reset();
  }
  // Makes one pass due after `delay`, unless another begins before.
  void Request(Duration delay = Duration::zero()) { requested_at_ = clock_.Now() + delay; }
  // A difference is unresolved. The next pass follows soon, and later each time.
  void Repeat() {
    repeat_at_ = clock_.Now() + pause_;
    pause_ = std::min(2 * pause_, kLongestPause);
  }
  void OnResolved() {
    repeat_at_.reset();
    pause_ = kFirstPause;
  }

 private:
  // A replica that has just started has better uses for its disk.
  FLOTILLA_LIMIT(Duration, kWarmUp, 10min, 100ms);
  FLOTILLA_LIMIT(Duration, kFirstPause, 1s, 100ms);
  FLOTILLA_LIMIT(Duration, kLongestPause, 1h, 1s);

  uint64_t Period() const {
    if (!is_on()) return 0;
    // Multiples of the golden ratio spread the shards' passes evenly over the interval.
    constexpr uint64_t kGoldenRatioOf1024 = 633;
    const auto length = static_cast<uint64_t>(interval_.count());
    const uint64_t offset = length / 1024 * (shard_.value() * kGoldenRatioOf1024 % 1024);
    return (static_cast<uint64_t>(clock_.WallNow().time_since_epoch().count()) + offset) / length;
  }

  const ShardId shard_;
  const Duration interval_;
  const Clock& clock_;
  const MonoTime warm_at_;
  uint64_t period_;  // in which the last pass began, or this replica started
  std::optional<MonoTime> repeat_at_;
  std::optional<MonoTime> requested_at_;
  Duration pause_ = kFirstPause;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_SCRUB_SCRUB_SCHEDULE_H_
