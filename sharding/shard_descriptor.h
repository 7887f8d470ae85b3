// The slots that a shard owns, and its version. The descriptor is part of the shard's replicated
// state, which is authoritative. Shard maps hold copies that may be stale.
#ifndef FLOTILLA_SHARDING_SHARD_DESCRIPTOR_H_
#define FLOTILLA_SHARDING_SHARD_DESCRIPTOR_H_

#include <cstdint>

#include "base/ids.h"
#include "sharding/slot.h"

namespace flotilla::sharding {

struct ShardDescriptor {
  ShardId shard;
  SlotRange slot_range;
  // Increases when the slot range changes and when a split is cancelled. A request carries the
  // version that was used to route it.
  uint64_t version = 1;

  static void Fields(auto& self, auto& codec) { codec(self.shard, self.slot_range, self.version); }
  friend bool operator==(const ShardDescriptor&, const ShardDescriptor&) = default;
};

}  // namespace flotilla::sharding

#endif  // FLOTILLA_SHARDING_SHARD_DESCRIPTOR_H_
