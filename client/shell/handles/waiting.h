// Waiting on a condition variable until a point in real time, which a fake clock does not move.
#ifndef FLOTILLA_CLIENT_SHELL_HANDLES_WAITING_H_
#define FLOTILLA_CLIENT_SHELL_HANDLES_WAITING_H_

#include <algorithm>
#include <chrono>
#include <optional>

#include "base/clock.h"
#include "base/mutex.h"
#include "client/calls/timeouts.h"
#include "client/shell/handles/blocking.h"

namespace flotilla::client {

class RealDeadline {
 public:
  // No deadline.
  RealDeadline() = default;
  explicit RealDeadline(Duration limit) : at_(std::chrono::steady_clock::now() + limit) {}
  explicit RealDeadline(std::chrono::milliseconds limit)
      : RealDeadline(Duration(AtMostAYear(std::max(limit, std::chrono::milliseconds(0))))) {}

  std::optional<std::chrono::milliseconds> left() const {
    if (!at_.has_value()) return std::nullopt;
    return std::chrono::ceil<std::chrono::milliseconds>(*at_ - std::chrono::steady_clock::now());
  }

  // Waits for one notification or for the deadline. Returns false, at once, if that has passed.
  bool Wait(CondVar& changed, Mutex& mu) const ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu) {
    const std::optional<std::chrono::milliseconds> time = left();
    if (time.has_value() && time->count() <= 0) return false;
    AbortIfWaitingIsForbidden();
    if (time.has_value()) {
      changed.WaitFor(mu, *time);
    } else {
      changed.Wait(mu);
    }
    return true;
  }

 private:
  std::optional<std::chrono::steady_clock::time_point> at_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_HANDLES_WAITING_H_
