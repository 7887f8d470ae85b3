// How long to wait before the next try.
#ifndef FLOTILLA_BASE_BACKOFF_H_
#define FLOTILLA_BASE_BACKOFF_H_

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "base/clock.h"
#include "base/random.h"

namespace flotilla {

struct BackoffLimits {
  Duration min = std::chrono::milliseconds(10);
  Duration max = std::chrono::milliseconds(500);
};

// min(max, min * 2^doublings), without overflow.
inline Duration DoubledDelay(const BackoffLimits& limits, uint32_t doublings) {
  const int64_t factor = int64_t{1} << std::min(doublings, uint32_t{62});
  return limits.min > limits.max / factor ? limits.max : limits.min * factor;
}

// The delay after `failures` failed tries (from 1). It lies between half of the doubled delay and
// all of it, so that a thousand clients that failed together do not come back together.
inline Duration BackoffDelay(const BackoffLimits& limits, uint32_t failures, Random& random) {
  const Duration full = DoubledDelay(limits, failures == 0 ? 0 : failures - 1);
  const auto half = static_cast<uint64_t>(full.count()) / 2;
  return Duration(static_cast<Duration::rep>(half + random.Between(0, half)));
}

}  // namespace flotilla

#endif  // FLOTILLA_BASE_BACKOFF_H_
