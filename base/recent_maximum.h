// The longest of the durations that were measured in the last one to two seconds. It forgets, so
// that one pause does not shape all later decisions.
#ifndef FLOTILLA_BASE_RECENT_MAXIMUM_H_
#define FLOTILLA_BASE_RECENT_MAXIMUM_H_

#include <algorithm>
#include <chrono>

#include "base/clock.h"

namespace flotilla {

class RecentMaximum {
 public:
  void Add(Duration sample, MonoTime now) {
    if (now - began_at_ >= kPeriod) {
      previous_ = At(now);
      current_ = Duration(0);
      began_at_ = now;
    }
    current_ = std::max(current_, sample);
  }

  // Zero if nothing was measured.
  Duration At(MonoTime now) const {
    const Duration age = now - began_at_;
    if (age >= 2 * kPeriod) return Duration(0);
    return age >= kPeriod ? current_ : std::max(current_, previous_);
  }

 private:
  static constexpr Duration kPeriod = std::chrono::seconds(1);

  MonoTime began_at_;  // the current period
  Duration current_{0};
  Duration previous_{0};
};

}  // namespace flotilla

#endif  // FLOTILLA_BASE_RECENT_MAXIMUM_H_
