#include "node/replica/memtable_budget.h"

#include <algorithm>
#include <functional>

#include "base/random.h"

namespace flotilla::node {

std::vector<ShardId> ShardsToFlush(std::vector<Unflushed> shards, uint64_t budget_bytes,
                                   NodeId node) {
  uint64_t total = 0;
  for (const Unflushed& each : shards) total += each.bytes;
  if (total <= budget_bytes) return {};
  std::erase_if(shards, [&](const Unflushed& each) { return each.bytes <= budget_bytes / 16; });
  // LevelDB compacts after every fourth flush. A weight gives each replica a rhythm of its own.
  std::ranges::stable_sort(shards, std::greater(), [node](const Unflushed& each) {
    return each.bytes * Random(node.value() << 32 ^ each.shard.value()).Between(100, 200);
  });
  std::vector<ShardId> chosen;
  for (const Unflushed& each : shards) {
    if (total <= budget_bytes) break;
    total -= each.bytes;
    chosen.push_back(each.shard);
  }
  return chosen;
}

}  // namespace flotilla::node
