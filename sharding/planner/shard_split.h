// Where to cut a slot range.
#ifndef FLOTILLA_SHARDING_PLANNER_SHARD_SPLIT_H_
#define FLOTILLA_SHARDING_PLANNER_SHARD_SPLIT_H_

#include <optional>

#include "sharding/planner/cluster_view.h"
#include "sharding/planner/planner.h"

namespace flotilla::sharding {

// The size above which shards are split. Every shard costs time, so from 32 replicas on the average
// node, each doubling of their number quadruples that size.
uint64_t SplitSizeFor(const ClusterView& view, const PlannerOptions& options);

// What the two sides of a split should have equally much of.
enum class SplitBy : uint8_t { kBytes, kLoad };

// The first slot of the child that makes the two sides most equal, by the shard's samples, or in
// the middle of the slot range where there are none. None when it would not help: the slot range is
// one slot, or nearly everything is in one.
std::optional<Slot> SplitPoint(const ShardView& shard, SplitBy by);

}  // namespace flotilla::sharding

#endif  // FLOTILLA_SHARDING_PLANNER_SHARD_SPLIT_H_
