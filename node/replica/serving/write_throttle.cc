#include "node/replica/serving/write_throttle.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/limit.h"

namespace flotilla::node {

namespace {

using FractionalSeconds = std::chrono::duration<double>;

constexpr double kShareChangePerSecond = 0.25;
constexpr double kAveragedSeconds = 2;
// A proposal also waits for its round. The next pause is shorter by that wait, up to this much.
FLOTILLA_LIMIT(Duration, kCatchUp, 10ms, 1ms);

// LevelDB compacts level 0 from 4 files on, and one more may well arrive meanwhile. It sleeps from
// 8 and stops at 12. It compacts overfull deeper levels first, so their debt shows here too.
double ShareFor(int level0_files) {
  if (level0_files <= 5) return 1;
  if (level0_files == 6) return 0.7;
  return level0_files == 7 ? 0.4 : 0.2;
}

}  // namespace

WriteThrottle::WriteThrottle(const Clock& clock, Executor& executor, Task on_open)
    : clock_(clock), executor_(executor), on_open_(std::move(on_open)), last_tick_(clock.Now()) {}

WriteThrottle::~WriteThrottle() { executor_.Cancel(timer_); }

void WriteThrottle::Tick(int level0_files) {
  const MonoTime now = clock_.Now();
  const double seconds = FractionalSeconds(now - std::exchange(last_tick_, now)).count();
  const auto bytes = static_cast<double>(std::exchange(bytes_since_tick_, 0));
  if (share_ == 1) {
    free_bytes_per_second_ +=
        (bytes - free_bytes_per_second_ * seconds) / std::max(kAveragedSeconds, seconds);
  }
  const double step = kShareChangePerSecond * seconds;
  share_ = std::clamp(ShareFor(level0_files), share_ - step, share_ + step);
}

bool WriteThrottle::MayPropose() {
  if (share_ == 1 || clock_.Now() >= paused_until_) return true;
  if (timer_ == 0) {
    timer_ = executor_.PostAt(paused_until_, [this] {
      timer_ = 0;
      on_open_();
    });
  }
  return false;
}

void WriteThrottle::OnProposed(uint64_t bytes) {
  bytes_since_tick_ += bytes;
  if (share_ == 1) return;
  const double rate = std::max(kLeastBytesPerSecond, share_ * free_bytes_per_second_);
  const auto pause =
      std::chrono::duration_cast<Duration>(FractionalSeconds(static_cast<double>(bytes) / rate));
  const MonoTime now = clock_.Now();
  paused_until_ = std::min(std::max(paused_until_, now - kCatchUp) + pause, now + kLongestPause);
}

}  // namespace flotilla::node
