// The clock interface. Deterministic code reads the time from a Clock instead of the operating
// system, so that the simulator can run it in virtual time and a decorator can skew the clock.
#ifndef FLOTILLA_BASE_CLOCK_H_
#define FLOTILLA_BASE_CLOCK_H_

#include <chrono>

namespace flotilla {

using Duration = std::chrono::nanoseconds;

// Monotonic time since an unspecified start. Values from different nodes are not comparable.
// Timers, deadlines and leases must use this time.
struct MonoClockTag {
  using rep = Duration::rep;
  using period = Duration::period;
  using duration = Duration;
};
using MonoTime = std::chrono::time_point<MonoClockTag, Duration>;

// Wall-clock time since the Unix epoch, which may jump by hours in either direction. It is used in
// log lines and in the leader's timestamps, which the Raft log makes monotonic.
struct WallClockTag {
  using rep = Duration::rep;
  using period = Duration::period;
  using duration = Duration;
};
using WallTime = std::chrono::time_point<WallClockTag, Duration>;

// Thread-safe.
class Clock {
 public:
  virtual ~Clock() = default;
  virtual MonoTime Now() const = 0;
  virtual WallTime WallNow() const = 0;
};

}  // namespace flotilla

#endif  // FLOTILLA_BASE_CLOCK_H_
