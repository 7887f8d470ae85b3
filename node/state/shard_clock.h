// Measures the time between a shard's entries, and says when its leader must log one (decision 25).
//
// A replica counts from the moment at which it proposed or received the last entry. That entry was
// proposed no later, so the shard's clock can lose time but never runs ahead.
#ifndef FLOTILLA_NODE_STATE_SHARD_CLOCK_H_
#define FLOTILLA_NODE_STATE_SHARD_CLOCK_H_

#include <algorithm>
#include <chrono>
#include <optional>

#include "base/clock.h"
#include "base/limit.h"
#include "kv/applied_state.h"
#include "kv/command.h"

namespace flotilla::node {

class ShardClock {
 public:
  // The replica may have been down for a while before `now`, of which its own wall clock can
  // count `outage_max`.
  ShardClock(MonoTime now, Duration outage_max) : counted_until_(now), outage_max_(outage_max) {}

  // Call this when commands or a snapshot have come from a leader.
  void OnReceived(MonoTime now) {
    counted_until_ = now;
    outage_max_ = Duration::zero();
    wants_tick_ = false;
  }
  // The receiver counts from now on. As the next leader, it would lose the time since the last
  // entry.
  void OnSnapshotSent(MonoTime now) {
    FLOTILLA_LIMIT(Duration, kNegligibleLoss, 100ms, 10ms);
    wants_tick_ = now - counted_until_ > kNegligibleLoss;
  }

  kv::Elapsed ElapsedAt(MonoTime now) const {
    return {.measured_ms = Millis(now - counted_until_), .outage_ms_max = Millis(outage_max_)};
  }
  void OnProposed(kv::Elapsed elapsed) {
    counted_until_ += std::chrono::milliseconds(elapsed.measured_ms);
    outage_max_ = Duration::zero();
    wants_tick_ = false;
  }

  // Returns nullopt if the shard has no deadlines.
  std::optional<MonoTime> NextReapAt(const kv::ExpiryState& expiry, MonoTime earliest) const {
    if (expiry.HasExpiredRows()) return earliest;
    if (!expiry.HasDeadlines()) return std::nullopt;
    if (wants_tick_ || outage_max_ > Duration::zero()) return earliest;
    const uint64_t wait =
        std::min(expiry.FirstDeadline() + 1 - expiry.clock_ms, Millis(kv::kLongestTick));
    // Other entries serve as ticks, but only a reap notices that the last deadline was removed.
    FLOTILLA_LIMIT(Duration, kBetweenReapsMax, 10s, 1s);
    return std::clamp(counted_until_ + std::chrono::milliseconds(wait), earliest,
                      earliest + kBetweenReapsMax);
  }

 private:
  static uint64_t Millis(Duration time) { return time / std::chrono::milliseconds(1); }

  MonoTime counted_until_;
  Duration outage_max_;
  bool wants_tick_ = false;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_SHARD_CLOCK_H_
