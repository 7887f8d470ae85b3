// Keeps the unflushed writes of all replicas of a node within one budget.
//
// Evenly loaded shards would otherwise fill their memtables together, and then flush and compact
// together. Small memtables are also faster, because more of them stays in the processor's cache.
#ifndef FLOTILLA_NODE_REPLICA_MEMTABLE_BUDGET_H_
#define FLOTILLA_NODE_REPLICA_MEMTABLE_BUDGET_H_

#include <cstdint>
#include <vector>

#include "base/ids.h"

namespace flotilla::node {

struct Unflushed {
  ShardId shard;
  uint64_t bytes = 0;
};

// Returns the shards to flush now, large ones first. Those below a sixteenth of the budget are
// spared, because tiny tables multiply the work of compaction.
std::vector<ShardId> ShardsToFlush(std::vector<Unflushed> shards, uint64_t budget_bytes,
                                   NodeId node);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_MEMTABLE_BUDGET_H_
