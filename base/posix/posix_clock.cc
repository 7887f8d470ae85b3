#include "base/posix/posix_clock.h"

#include <chrono>
#include <ctime>

namespace flotilla {

MonoTime PosixClock::Now() const {
  timespec now{};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return MonoTime(std::chrono::seconds(now.tv_sec) + Duration(now.tv_nsec));
}

WallTime PosixClock::WallNow() const {
  return WallTime(std::chrono::system_clock::now().time_since_epoch());
}

}  // namespace flotilla
