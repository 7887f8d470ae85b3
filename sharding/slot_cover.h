// Which slots of the ring have been dealt with, piece by piece, in any order and however the pieces
// overlap: for work on all shards, each of which says what it answered for.
#ifndef FLOTILLA_SHARDING_SLOT_COVER_H_
#define FLOTILLA_SHARDING_SLOT_COVER_H_

#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "sharding/slot.h"

namespace flotilla::sharding {

// The slots that are in both; none: they are apart.
std::optional<SlotRange> Overlap(const SlotRange& a, const SlotRange& b);

// Takes the slots of `removed` out of each range.
void RemoveSlots(std::vector<SlotRange>& slots, const SlotRange& removed);

// These take ascending and disjoint ranges.
void JoinAdjacent(std::vector<SlotRange>& slots);
bool AnyContains(std::span<const SlotRange> slots, const SlotRange& part);

class SlotCover {
 public:
  SlotCover() = default;
  // All slots but those that keys of [from, to) can have.
  static SlotCover WithoutKeys(std::string_view from, std::string_view to);

  // Covers the slot range. Returns the pieces of it that were not covered before, ascending.
  std::vector<SlotRange> Add(const SlotRange& slot_range) { return Add(std::span(&slot_range, 1)); }
  std::vector<SlotRange> Add(std::span<const SlotRange> slot_ranges);  // ascending and disjoint
  // What is not covered, ascending, in as few slot ranges as it takes.
  std::vector<SlotRange> Missing() const;

 private:
  std::vector<SlotRange> covered_;  // ascending, disjoint
};

// The slot ranges, cut wherever one of `known` begins or ends. Those are ascending and disjoint;
// what lies between two of them stays in one piece.
std::vector<SlotRange> CutAlong(std::span<const SlotRange> slot_ranges,
                                std::span<const SlotRange> known);

}  // namespace flotilla::sharding

#endif  // FLOTILLA_SHARDING_SLOT_COVER_H_
