// Decides when the replicas of a node flush, so that their unflushed writes stay within one budget.
//
// A flush makes compactions rewrite tables that are much larger than it, so a large shard needs a
// large memtable. A small shard is better off with a small one: more of it stays in the processor's
// cache, and a restart replays less. So a memtable may grow to a share of its shard's tables, and
// all that the memtables hold beyond their shares must fit into kBaseMemtableBytes.
//
// Evenly loaded shards would fill their memtables together, and then flush and compact together.
// Each replica therefore has a share and a priority of its own.
#ifndef FLOTILLA_NODE_REPLICA_LOG_MEMTABLE_BUDGET_H_
#define FLOTILLA_NODE_REPLICA_LOG_MEMTABLE_BUDGET_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/ids.h"
#include "base/limit.h"
#include "node/api/options.h"
#include "raft/raft_core.h"

namespace flotilla::node {

// So much of the budget is used however small the shards and the log are.
FLOTILLA_LIMIT(uint64_t, kBaseMemtableBytes, 16 << 20, 4 << 10);

struct Unflushed {
  ShardId shard;
  uint64_t bytes = 0;
  uint64_t table_bytes = 0;
  // The engine is behind with its compactions, and more tables would stall it.
  bool is_behind = false;
};

// The part of NodeOptions::memtable_budget_bytes that the log can cover, and that the disk could
// take if all shards had to flush.
uint64_t UsableMemtableBudget(const NodeOptions& options, uint64_t free_disk_bytes);

// Returns the shards to flush now, large ones first. Tiny memtables are spared, because tiny tables
// multiply the work of compaction, unless together they exceed both the budget and the disk's room
// for memtables. Shards that are behind may take as much as the budget on top.
std::vector<ShardId> ShardsToFlush(std::vector<Unflushed> shards, uint64_t budget_bytes,
                                   NodeId node, uint64_t disk_room_bytes = UINT64_MAX);

// What each of so many replicas may keep of log entries in memory.
raft::MemoryShare EntryShare(const NodeOptions& options, size_t replicas);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_LOG_MEMTABLE_BUDGET_H_
