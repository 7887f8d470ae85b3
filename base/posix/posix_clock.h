// The operating system's clocks.
#ifndef FLOTILLA_BASE_POSIX_POSIX_CLOCK_H_
#define FLOTILLA_BASE_POSIX_POSIX_CLOCK_H_

#include "base/clock.h"

namespace flotilla {

// The timeouts of poll and of condition variables stand still while the machine is suspended. So a
// thread that waits for a timer reads the clock at least this often.
inline constexpr Duration kLongestTimerWait = std::chrono::milliseconds(100);

class PosixClock : public Clock {
 public:
  // CLOCK_BOOTTIME. Unlike steady_clock it counts the time that the machine was suspended, during
  // which leases run out and copies grow stale.
  MonoTime Now() const override;
  WallTime WallNow() const override;
};

}  // namespace flotilla

#endif  // FLOTILLA_BASE_POSIX_POSIX_CLOCK_H_
