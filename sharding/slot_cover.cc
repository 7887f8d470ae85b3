#include "sharding/slot_cover.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <utility>

namespace flotilla::sharding {
namespace {

// Numbers, because one behind the last slot is none.
SlotRange Between(uint32_t first, uint32_t end) {
  return {Slot{static_cast<uint16_t>(first)}, Slot{static_cast<uint16_t>(end - 1)}};
}

uint32_t EndOf(const SlotRange& slot_range) { return slot_range.last.value + 1U; }

// The pieces of `slot_range` that none of `holes` has, which are ascending and disjoint.
std::vector<SlotRange> Without(const SlotRange& slot_range, std::span<const SlotRange> holes) {
  std::vector<SlotRange> left;
  uint32_t next = slot_range.first.value;
  for (const SlotRange& hole : holes) {
    const std::optional<SlotRange> gone = Overlap(slot_range, hole);
    if (!gone.has_value()) continue;
    if (next < gone->first.value) left.push_back(Between(next, gone->first.value));
    next = EndOf(*gone);
  }
  if (next < EndOf(slot_range)) left.push_back(Between(next, EndOf(slot_range)));
  return left;
}

bool ByFirst(const SlotRange& a, const SlotRange& b) { return a.first < b.first; }

}  // namespace

std::optional<SlotRange> Overlap(const SlotRange& a, const SlotRange& b) {
  const SlotRange both{std::max(a.first, b.first), std::min(a.last, b.last)};
  if (both.last < both.first) return std::nullopt;
  return both;
}

void RemoveSlots(std::vector<SlotRange>& slots, const SlotRange& removed) {
  for (const SlotRange& slot_range : std::exchange(slots, {})) {
    std::ranges::copy(Without(slot_range, {&removed, 1}), std::back_inserter(slots));
  }
}

SlotCover SlotCover::WithoutKeys(std::string_view from, std::string_view to) {
  SlotCover cover;
  const std::optional<Slot> only = SlotOfRange(from, to);
  if (only.has_value())
    cover.covered_ = Without(SlotRange{}, std::vector<SlotRange>{{*only, *only}});
  return cover;
}

std::vector<SlotRange> SlotCover::Add(const SlotRange& slot_range) {
  // A scan adds a slot range for each of thousands of shards, so only the overlapping ones are
  // visited.
  const auto begin = std::ranges::partition_point(
      covered_, [&](const SlotRange& other) { return other.last < slot_range.first; });
  const auto end = std::ranges::partition_point(
      covered_, [&](const SlotRange& other) { return other.first <= slot_range.last; });
  std::vector<SlotRange> fresh = Without(slot_range, std::span<const SlotRange>(begin, end));
  const auto overlapping = end - begin;
  const auto added = covered_.insert(end, fresh.begin(), fresh.end());
  std::sort(added - overlapping, added + std::ssize(fresh), ByFirst);
  return fresh;
}

std::vector<SlotRange> SlotCover::Missing() const { return Without(SlotRange{}, covered_); }

std::vector<SlotRange> CutAlong(std::span<const SlotRange> slot_ranges,
                                std::span<const SlotRange> known) {
  std::vector<SlotRange> pieces;
  for (const SlotRange& slot_range : slot_ranges) {
    const std::vector<SlotRange> unknown = Without(slot_range, known);
    pieces.insert(pieces.end(), unknown.begin(), unknown.end());
    for (const SlotRange& other : known) {
      const std::optional<SlotRange> both = Overlap(slot_range, other);
      if (both.has_value()) pieces.push_back(*both);
    }
  }
  std::sort(pieces.begin(), pieces.end(), ByFirst);
  return pieces;
}

}  // namespace flotilla::sharding
