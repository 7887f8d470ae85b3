// Chooses how many rows a sweep examines, and when. Other entries wait to be applied meanwhile, and
// a page can be slow: it may come from the disk, or the engine may skip a hundred deleted rows per
// live one (space_reclaimer.h). So pages are sized by their time, and are shorter and rarer while
// the shard is busy.
#ifndef FLOTILLA_NODE_STATE_SWEEP_PACE_H_
#define FLOTILLA_NODE_STATE_SWEEP_PACE_H_

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "base/clock.h"
#include "base/limit.h"
#include "kv/commands/operations.h"

namespace flotilla::node {

class SweepPace {
 public:
  uint32_t rows() const { return rows_; }
  bool IsDue(MonoTime now) const { return now >= next_page_; }
  // The last page was applied between these times, while the shard had this load.
  void OnApplied(MonoTime began, MonoTime ended, double requests_per_second) {
    using std::chrono::milliseconds;
    const bool is_busy = requests_per_second >= kBusyRequestsPerSecond;
    const Duration time = ended - began;
    const Duration longest = is_busy ? milliseconds(5) : milliseconds(20);
    if (time > longest) {
      rows_ = std::max(rows_ / 2, kFewest);
    } else if (time < longest / 2) {
      rows_ = std::min(rows_ * 2, kv::SweepShard().rows);
    }
    if (is_busy) next_page_ = began + std::min<Duration>(kPausePerTime * time, milliseconds(150));
  }

 private:
  static constexpr double kBusyRequestsPerSecond = 100;
  static constexpr int kPausePerTime = 25;
  FLOTILLA_LIMIT(uint32_t, kFewest, 128, 1);
  uint32_t rows_ = 256;
  MonoTime next_page_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_SWEEP_PACE_H_
