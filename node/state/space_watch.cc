#include "node/state/space_watch.h"

#include <algorithm>
#include <utility>

#include "base/limit.h"

namespace flotilla::node {

std::optional<GarbageLimit> SpaceWatch::BeginPass(MonoTime now, uint64_t state_bytes, bool disk_low,
                                                  std::optional<uint64_t> oldest_view) {
  const Duration interval = options_.reclaim_interval;
  if (!next_pass_.has_value() || now < *next_pass_) return std::nullopt;
  const uint64_t written = std::exchange(written_bytes_, 0);
  const Duration elapsed = now - std::exchange(counted_from_, now);
  const bool became_urgent = !std::exchange(was_urgent_, disk_low) && disk_low;
  next_pass_ = now + interval;
  if (std::exchange(oldest_view_, oldest_view) != oldest_view || became_urgent) {
    is_rewritten_under_view_ = false;
  }
  if (written == 0 && !is_pass_owed_ && !became_urgent) return std::nullopt;
  // The allowance for writes ends with them, which takes one more pass.
  is_pass_owed_ = written > 0;
  GarbageLimit limit{.slack_bytes = options_.reclaim_slack_bytes,
                     .is_urgent = disk_low,
                     .is_held = is_rewritten_under_view_};
  if (!disk_low && written > 0) {
    const auto intervals = static_cast<uint64_t>(std::max<int64_t>(elapsed / interval, 1));
    limit.for_writes_bytes = kIntervalsOfWrites * written / intervals;
    // A small state under a heavy load is spared most measurements. Its size is only an estimate.
    const bool is_small = state_bytes <= limit.slack_bytes + limit.for_writes_bytes;
    if (is_small && ++passes_spared_ <= kMostSpared) return std::nullopt;
  }
  passes_spared_ = 0;
  next_pass_.reset();
  return limit;
}

void SpaceWatch::EndPass(MonoTime now, const ReclaimResult& result) {
  using Kind = ReclaimResult::Kind;
  FLOTILLA_LIMIT(int, kMostDoublings, 6, 1);
  // Measuring takes at most this part of the time, as far as the longest pause allows.
  constexpr int kTimePerMeasuring = 500;
  const Duration interval = options_.reclaim_interval;
  const bool has_rewritten = result.kind == Kind::kReclaimed || result.kind == Kind::kInVain;
  if (has_rewritten && oldest_view_.has_value()) is_rewritten_under_view_ = true;
  // A backoff under a view would delay the space long after the view has closed.
  const bool backs_off = result.kind == Kind::kInVain && !oldest_view_.has_value();
  passes_in_vain_ = backs_off ? std::min(passes_in_vain_ + 1, kMostDoublings) : 0;
  Duration pause = interval * (1 << std::max(passes_in_vain_ - 1, 0));
  if (result.kind != Kind::kWithinLimit) {
    is_pass_owed_ = true;
  } else if (!was_urgent_) {
    pause = std::clamp(kTimePerMeasuring * result.measuring, interval, 2 * interval);
  }
  next_pass_ = now + pause;
}

}  // namespace flotilla::node
