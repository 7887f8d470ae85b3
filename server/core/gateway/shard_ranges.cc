#include "server/core/gateway/shard_ranges.h"

#include <algorithm>

namespace flotilla::server {

// The map may know one half of a split and lack the other, so slot ranges can overlap or leave
// gaps.
void ShardRanges::Refresh(MonoTime now) {
  if (now < fresh_until_) return;
  fresh_until_ = now + std::chrono::milliseconds(100);
  auto shards = node_.ShardMap();
  std::ranges::sort(shards, {}, [](const auto& shard) { return shard.first.slot_range.first; });
  ranges_.clear();
  uint16_t next = 0;
  const auto fill_up_to = [&](uint16_t end) {
    if (next < end) ranges_.push_back({.slot_range = {{next}, {static_cast<uint16_t>(end - 1)}}});
  };
  for (const auto& [descriptor, route] : shards) {
    const uint16_t first = descriptor.slot_range.first.value;
    fill_up_to(first);
    if (next > first) ranges_.back().slot_range.last.value = first - 1;
    ranges_.push_back({descriptor.slot_range, descriptor.shard, route.leader});
    next = descriptor.slot_range.last.value + 1;
  }
  fill_up_to(sharding::kSlotCount);
}

const ShardRange& ShardRanges::Find(sharding::Slot slot) const {
  return *std::ranges::lower_bound(ranges_, slot, {},
                                   [](const ShardRange& range) { return range.slot_range.last; });
}

}  // namespace flotilla::server
