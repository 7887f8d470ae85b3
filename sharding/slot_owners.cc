#include "sharding/slot_owners.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

namespace flotilla::sharding {

namespace {

using Holdings = std::vector<Holding>;

// Slots as plain numbers: the end of a slot range may be one beyond the ring.
uint32_t Begin(const SlotRange& slot_range) { return slot_range.first.value; }
uint32_t End(const SlotRange& slot_range) { return slot_range.last.value + 1U; }
SlotRange SlotRangeOf(uint32_t begin, uint32_t end) {
  return {Slot{static_cast<uint16_t>(begin)}, Slot{static_cast<uint16_t>(end - 1)}};
}

bool Intersect(const SlotRange& a, const SlotRange& b) {
  return a.first <= b.last && b.first <= a.last;
}

bool ByFirstSlot(const Holding& a, const Holding& b) {
  return a.slot_range.first < b.slot_range.first;
}

absl::Status Contradiction(const Holding& held, const ShardDescriptor& claim) {
  return absl::FailedPreconditionError("shards " + ToString(held.shard) + " and " +
                                       ToString(claim.shard) + " both claim slots at version " +
                                       std::to_string(claim.version));
}

// What stays of a holding when the slots of `taken` go.
void KeepOutside(const Holding& held, const SlotRange& taken, Holdings& kept) {
  const uint32_t left_end = std::min(End(held.slot_range), Begin(taken));
  if (Begin(held.slot_range) < left_end) {
    kept.push_back({SlotRangeOf(Begin(held.slot_range), left_end), held.shard, held.version});
  }
  const uint32_t right_begin = std::max(Begin(held.slot_range), End(taken));
  if (right_begin < End(held.slot_range)) {
    kept.push_back({SlotRangeOf(right_begin, End(held.slot_range)), held.shard, held.version});
  }
}

// Gives what nobody holds inside the claim's slot range to the claim. `holdings` ascends.
void FillGaps(const ShardDescriptor& claim, Holdings& holdings) {
  Holdings taken;
  uint32_t next = Begin(claim.slot_range);
  for (const Holding& held : holdings) {
    if (!Intersect(held.slot_range, claim.slot_range)) continue;
    if (next < Begin(held.slot_range)) {
      taken.push_back({SlotRangeOf(next, Begin(held.slot_range)), claim.shard, claim.version});
    }
    next = End(held.slot_range);
  }
  if (next < End(claim.slot_range)) {
    taken.push_back({SlotRangeOf(next, End(claim.slot_range)), claim.shard, claim.version});
  }
  holdings.insert(holdings.end(), taken.begin(), taken.end());
  std::sort(holdings.begin(), holdings.end(), ByFirstSlot);
}

// One holding for each run of slots that were claimed alike, so that equal rings compare equal.
Holdings Joined(const Holdings& holdings) {
  Holdings joined;
  for (const Holding& held : holdings) {
    const bool continues = !joined.empty() && joined.back().shard == held.shard &&
                           joined.back().version == held.version &&
                           End(joined.back().slot_range) == Begin(held.slot_range);
    if (continues) {
      joined.back().slot_range.last = held.slot_range.last;
    } else {
      joined.push_back(held);
    }
  }
  return joined;
}

}  // namespace

absl::StatusOr<SlotOwners> SlotOwners::Of(std::vector<Holding> holdings) {
  std::sort(holdings.begin(), holdings.end(), ByFirstSlot);
  uint32_t next = 0;
  for (const Holding& held : holdings) {
    if (End(held.slot_range) <= Begin(held.slot_range) || End(held.slot_range) > kSlotCount) {
      return absl::DataLossError("shard " + ToString(held.shard) + " holds what is no arc");
    }
    if (Begin(held.slot_range) < next) {
      return absl::DataLossError("slot " + std::to_string(Begin(held.slot_range)) +
                                 " is held twice");
    }
    next = End(held.slot_range);
  }
  SlotOwners ring;
  ring.holdings_ = Joined(holdings);
  return ring;
}

absl::StatusOr<std::vector<ShardId>> SlotOwners::Claim(const ShardDescriptor& claim) {
  std::set<ShardId> changed;
  Holdings next;
  for (const Holding& held : holdings_) {
    if (!Intersect(held.slot_range, claim.slot_range) || held.version > claim.version) {
      next.push_back(held);
    } else if (held.version == claim.version) {
      if (held.shard != claim.shard) return Contradiction(held, claim);
      next.push_back(held);
    } else {
      KeepOutside(held, claim.slot_range, next);
      changed.insert(held.shard);
    }
  }
  const size_t before = next.size();
  FillGaps(claim, next);
  if (next.size() == before) return std::vector<ShardId>{};
  changed.insert(claim.shard);
  holdings_ = Joined(next);
  return std::vector<ShardId>(changed.begin(), changed.end());
}

const Holding* SlotOwners::Find(Slot slot) const {
  const auto behind =
      std::upper_bound(holdings_.begin(), holdings_.end(), slot,
                       [](Slot s, const Holding& held) { return s < held.slot_range.first; });
  if (behind == holdings_.begin()) return nullptr;
  const Holding& candidate = *std::prev(behind);
  return candidate.slot_range.Contains(slot) ? &candidate : nullptr;
}

bool SlotOwners::IsCovered() const {
  uint32_t next = 0;
  for (const Holding& held : holdings_) {
    if (Begin(held.slot_range) != next) return false;
    next = End(held.slot_range);
  }
  return next == kSlotCount;
}

}  // namespace flotilla::sharding
