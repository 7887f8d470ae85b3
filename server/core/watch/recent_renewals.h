// Remembers which ranges this node has just renewed. Mirror::Sync resumes its watch, and would
// otherwise write to the log of every shard each time.
#ifndef FLOTILLA_SERVER_CORE_WATCH_RECENT_RENEWALS_H_
#define FLOTILLA_SERVER_CORE_WATCH_RECENT_RENEWALS_H_

#include <cstdint>
#include <set>

#include "base/clock.h"
#include "server/core/watch/watched_range.h"
#include "sharding/slot.h"

namespace flotilla::server {

// Lives on the node's executor. It forgets all renewals at the end of each period.
class RecentRenewals {
 public:
  explicit RecentRenewals(Duration period) : period_(period) {}

  void Add(const WatchedRange& range, const sharding::SlotRange& slots, MonoTime now) {
    if (now >= period_end_) {
      renewed_.clear();
      period_end_ = now + period_;
    }
    renewed_.insert(IdOf(range, slots));
  }

  // Returns when a resumed watch must renew these slots. The time may have passed.
  MonoTime DueAt(const WatchedRange& range, const sharding::SlotRange& slots) const {
    return renewed_.contains(IdOf(range, slots)) ? period_end_ : MonoTime();
  }

 private:
  // If two ranges share a fingerprint, a renewal is late by one period.
  static uint64_t IdOf(const WatchedRange& range, const sharding::SlotRange& slots) {
    return uint64_t{range.fingerprint()} << 32 | uint64_t{slots.first.value} << 16 |
           slots.last.value;
  }

  const Duration period_;
  MonoTime period_end_ = MonoTime::min();
  std::set<uint64_t> renewed_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_WATCH_RECENT_RENEWALS_H_
