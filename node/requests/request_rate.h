// How many requests a replica serves: a rate over the last seconds, window by window.
#ifndef FLOTILLA_NODE_REQUESTS_REQUEST_RATE_H_
#define FLOTILLA_NODE_REQUESTS_REQUEST_RATE_H_

#include <chrono>
#include <cstdint>

#include "base/clock.h"
#include "base/limit.h"

namespace flotilla::node {

class RequestRate {
 public:
  FLOTILLA_LIMIT(Duration, kWindow, 2s, 500ms);

  explicit RequestRate(MonoTime now) : window_began_(now) {}

  void Count() { ++count_; }
  // Call more often than once per window. Returns whether a window has ended.
  bool Tick(MonoTime now) {
    const Duration elapsed = now - window_began_;
    if (elapsed < kWindow) return false;
    per_second_ = static_cast<double>(count_) / std::chrono::duration<double>(elapsed).count();
    count_ = 0;
    window_began_ = now;
    return true;
  }
  // The rate in the last complete window.
  double per_second() const { return per_second_; }

 private:
  MonoTime window_began_;
  uint64_t count_ = 0;
  double per_second_ = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_REQUEST_RATE_H_
