// The owner of each slot, merged from claims. The claim with the highest version wins a slot. A
// slot's version only increases, because both halves of a split take the next version. So the
// result is the same if claims are reordered, duplicated or skipped. A slot has at most one owner,
// and keeps it until a newer claim arrives.
#ifndef FLOTILLA_SHARDING_SLOT_OWNERS_H_
#define FLOTILLA_SHARDING_SLOT_OWNERS_H_

#include <cstdint>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/ids.h"
#include "sharding/shard_descriptor.h"

namespace flotilla::sharding {

// A run of slots that one claim gave to a shard. Until all newer claims have arrived, a shard's
// holdings may be smaller or larger than its slot range, or fragmented.
struct Holding {
  SlotRange slot_range;
  ShardId shard;
  uint64_t version = 0;  // of the claim that took these slots

  friend bool operator==(const Holding&, const Holding&) = default;
};

class SlotOwners {
 public:
  // Accepts the holdings in any order. kDataLoss if two overlap or one has an invalid slot range.
  static absl::StatusOr<SlotOwners> Of(std::vector<Holding> holdings);

  // Gives the shard every slot of its slot range that has no owner or a lower version. Returns the
  // shards whose holdings changed, ascending; empty if the claim is stale or a duplicate. Returns
  // kFailedPrecondition and changes nothing if another shard has claimed one of the slots at the
  // same version, which no sequence of splits can cause.
  absl::StatusOr<std::vector<ShardId>> Claim(const ShardDescriptor& claim);

  // Null when nobody holds the slot. O(log n).
  const Holding* Find(Slot slot) const;
  // Whether every slot is held.
  bool IsCovered() const;

  // Ascending; neighbours differ in shard or version.
  const std::vector<Holding>& holdings() const { return holdings_; }

  friend bool operator==(const SlotOwners&, const SlotOwners&) = default;

 private:
  std::vector<Holding> holdings_;
};

}  // namespace flotilla::sharding

#endif  // FLOTILLA_SHARDING_SLOT_OWNERS_H_
