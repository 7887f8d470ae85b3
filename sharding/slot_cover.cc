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

// Appends the pieces of `slot_range` that none of `holes` has, which are ascending and disjoint.
std::vector<SlotRange> Without(const SlotRange& slot_range, std::span<const SlotRange> holes,
                               std::vector<SlotRange> left = {}) {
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

void JoinAdjacent(std::vector<SlotRange>& slots) {
  size_t kept = 0;
  for (const SlotRange& next : slots) {
    if (kept > 0 && EndOf(slots[kept - 1]) == next.first.value) {
      slots[kept - 1].last = next.last;
    } else {
      slots[kept++] = next;
    }
  }
  slots.resize(kept);
}

bool AnyContains(std::span<const SlotRange> slots, const SlotRange& part) {
  const auto found = std::ranges::lower_bound(slots, part.last, {}, &SlotRange::last);
  return found != slots.end() && found->first <= part.first;
}

std::vector<SlotRange> SlotCover::Add(std::span<const SlotRange> slot_ranges) {
  std::vector<SlotRange> fresh;
  fresh.reserve(slot_ranges.size());
  auto next = covered_.begin();
  for (const SlotRange& slot_range : slot_ranges) {
    // A scan has a slot range for each of thousands of shards, so only the overlapping ones are
    // visited.
    next = std::ranges::lower_bound(next, covered_.end(), slot_range.first, {}, &SlotRange::last);
    const auto end = std::ranges::find_if(next, covered_.end(), [&](const SlotRange& other) {
      return slot_range.last < other.first;
    });
    fresh = Without(slot_range, {next, end}, std::move(fresh));
  }
  const auto added = covered_.insert(covered_.end(), fresh.begin(), fresh.end());
  std::inplace_merge(covered_.begin(), added, covered_.end(), ByFirst);
  JoinAdjacent(covered_);
  return fresh;
}

SlotCover SlotCover::WithoutKeys(std::string_view from, std::string_view to) {
  SlotCover cover;
  const std::optional<Slot> only = SlotOfRange(from, to);
  if (only.has_value())
    cover.covered_ = Without(SlotRange{}, std::vector<SlotRange>{{*only, *only}});
  return cover;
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
