#include "server/core/gateway/slot_fan_out.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "sharding/slot_cover.h"

namespace flotilla::server {

void SlotFanOut::Run() {
  FLOTILLA_CHECK(!is_running_ && unanswered_ == 0);
  is_running_ = true;
  NextRound();
}

void SlotFanOut::NextRound() {
  std::vector<sharding::SlotRange> slot_ranges = MissingSlots();
  if (!shards_.empty()) slot_ranges = sharding::CutAlong(slot_ranges, shards_);
  if (slot_ranges.empty()) return Finish({});
  unanswered_ = slot_ranges.size();
  Send(std::move(slot_ranges));
}

void SlotFanOut::OnAnswered(const node::Error& error) {
  FLOTILLA_CHECK(unanswered_ > 0);
  --unanswered_;
  if (!is_running_) return;
  if (!error.ok()) return Finish(error);
  if (unanswered_ == 0) NextRound();
}

void SlotFanOut::Finish(const node::Error& error) {
  is_running_ = false;
  OnDone(error);
}

// After a split the new slot ranges replace what they overlap.
void SlotFanOut::LearnShard(const sharding::SlotRange& slot_range) {
  std::erase_if(shards_, [&](const sharding::SlotRange& known) {
    return sharding::Overlap(known, slot_range).has_value();
  });
  shards_.insert(
      std::ranges::upper_bound(shards_, slot_range.first, {}, &sharding::SlotRange::first),
      slot_range);
}

size_t SlotFanOut::EstimatedShardCount() const {
  size_t slots = 0;
  for (const sharding::SlotRange& slot_range : shards_)
    slots += slot_range.last.value - slot_range.first.value + 1U;
  return slots == 0 ? 1 : sharding::kSlotCount * shards_.size() / slots;
}

}  // namespace flotilla::server
