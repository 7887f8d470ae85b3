// Derives time limits from how long other shards have lately taken to log a step. A fixed limit
// would fail every attempt for as long as one disk is slow.
#ifndef FLOTILLA_NODE_TXN_STEP_TIMES_H_
#define FLOTILLA_NODE_TXN_STEP_TIMES_H_

#include <algorithm>
#include <chrono>

#include "base/clock.h"
#include "base/limit.h"

namespace flotilla::node {

// A hold may last this long, or the time limit of its kv::HoldRanges divided by the factor.
FLOTILLA_LIMIT(Duration, kUsualHoldLimit, 250ms, 100ms);
inline constexpr int kStepLimitPerHoldLimit = 4;
// However slow the shards are, a transaction that has not locked them all by then is aborted.
FLOTILLA_LIMIT(Duration, kLongestVoting, 8s, 2s);

class StepTimes {
 public:
  // Takes a step that waits for no lock.
  void Note(MonoTime sent, MonoTime now, bool has_succeeded) {
    waited_.Note(now - sent, now);
    if (has_succeeded) succeeded_.Note(now - sent, now);
  }

  // The time limit for such a step. It doubles when a step reaches it.
  Duration StepLimit(MonoTime now) const {
    return std::clamp<Duration>(2 * waited_.At(now), std::chrono::seconds(1), kLongestVoting);
  }
  // The time for a step during which locks keep writers waiting. It allows for an earlier
  // transaction's three steps. Only successes count, so a dead shard prolongs no lock.
  Duration LockLimit(MonoTime now) const {
    return std::min(4 * succeeded_.At(now), kLongestVoting);
  }

 private:
  FLOTILLA_LIMIT(Duration, kRemembered, 20s, 5s);

  // The greatest recent value.
  struct Peak {
    Duration At(MonoTime now) const { return now < until ? value : Duration::zero(); }
    void Note(Duration time, MonoTime now) {
      if (time >= At(now)) *this = {time, now + kRemembered};
    }

    Duration value{};
    MonoTime until = MonoTime::min();
  };

  Peak waited_;
  Peak succeeded_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_TXN_STEP_TIMES_H_
