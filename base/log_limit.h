// Keeps a line that may come thousands of times a second from flooding the log.
#ifndef FLOTILLA_BASE_LOG_LIMIT_H_
#define FLOTILLA_BASE_LOG_LIMIT_H_

#include <cstdint>
#include <optional>
#include <utility>

#include "base/clock.h"

namespace flotilla {

// For one thread.
class LogLimit {
 public:
  explicit LogLimit(uint64_t lines_per_period, Duration period = std::chrono::seconds(1))
      : lines_max_(lines_per_period), period_(period) {}

  // Whether a line may be written; if so, how many were left out since the last one.
  std::optional<uint64_t> Admit(MonoTime now) {
    if (now >= next_period_) {
      next_period_ = now + period_;
      lines_ = 0;
    }
    if (lines_ < lines_max_) {
      ++lines_;
      return std::exchange(left_out_, 0);
    }
    ++left_out_;
    return std::nullopt;
  }

  // Whether a new limit would admit the same lines.
  bool IsIdle(MonoTime now) const { return now >= next_period_; }

 private:
  const uint64_t lines_max_;
  const Duration period_;
  MonoTime next_period_;
  uint64_t lines_ = 0;  // written in the current period
  uint64_t left_out_ = 0;
};

}  // namespace flotilla

#endif  // FLOTILLA_BASE_LOG_LIMIT_H_
