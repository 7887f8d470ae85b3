// Finds a time that is certainly not after the proposal of a log's newest entry.
//
// An entry's stamp comes from a wall clock, which may have been wrong. But each entry also carries
// the time that a monotonic clock has shown since the entry before, and that never runs ahead
// (decision 25). So every earlier stamp gives a reading of its own, and the earliest of them is
// safe if any of them is right.
#ifndef FLOTILLA_NODE_RECOVERY_LOG_TIME_BOUND_H_
#define FLOTILLA_NODE_RECOVERY_LOG_TIME_BOUND_H_

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "base/check.h"
#include "base/clock.h"

namespace flotilla::node {

class LogTimeBound {
 public:
  // Takes the entries in their order.
  void Add(WallTime stamp, std::chrono::milliseconds since_last) {
    if (stamps_++ > 0) elapsed_ += since_last;
    if (elapsed_ - period_began_ >= kPeriod) {
      period_began_ = elapsed_;
      former_origin_ = origin_;
      origin_ = WallTime::max();
    }
    origin_ = std::min(origin_, stamp - elapsed_);
  }

  uint64_t stamps() const { return stamps_; }
  WallTime time() const {
    FLOTILLA_CHECK_GT(stamps_, uint64_t{0});
    return std::min(origin_, former_origin_) + elapsed_;
  }

 private:
  // A stamp counts for its period and the next. Otherwise a clock that was behind once, or an
  // outage that no monotonic clock has measured, would set the time back for ever.
  static constexpr Duration kPeriod = std::chrono::hours(24);

  uint64_t stamps_ = 0;
  Duration elapsed_{0};  // since the first entry
  Duration period_began_{0};
  // The earliest time of the first entry, by the stamps of this period and of the one before.
  WallTime origin_ = WallTime::max();
  WallTime former_origin_ = WallTime::max();
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_RECOVERY_LOG_TIME_BOUND_H_
