#include "node/replica/log/memtable_budget.h"

#include <algorithm>
#include <functional>

#include "base/random.h"

namespace flotilla::node {

namespace {

// LevelDB compacts after every fourth flush. A weight gives each replica a rhythm of its own.
uint64_t FlushWeight(NodeId node, ShardId shard) {
  return Random(node.value() << 32 ^ shard.value()).Between(100, 200);
}

// A share is between a third and two thirds of the tables.
uint64_t BytesBeyondShare(NodeId node, const Unflushed& shard) {
  return shard.bytes -
         std::min(shard.bytes, shard.table_bytes * 200 / 3 / FlushWeight(node, shard.shard));
}

// Moves shards to `chosen` until the `size` of the others adds up to `limit` at most.
template <typename Size>
void ChooseDownTo(uint64_t limit, Size size, uint64_t spared_bytes, NodeId node,
                  std::vector<Unflushed>& shards, std::vector<ShardId>& chosen) {
  uint64_t total = 0;
  for (const Unflushed& each : shards) total += size(each);
  if (total <= limit) return;
  std::ranges::stable_sort(shards, std::greater(), [&](const Unflushed& each) {
    return size(each) * FlushWeight(node, each.shard);
  });
  for (auto each = shards.begin(); each != shards.end() && total > limit;) {
    if (size(*each) <= spared_bytes) {
      ++each;
      continue;
    }
    total -= size(*each);
    chosen.push_back(each->shard);
    each = shards.erase(each);
  }
}

}  // namespace

uint64_t UsableMemtableBudget(const NodeOptions& options, uint64_t free_disk_bytes) {
  // The log must reach back to the oldest unflushed write. Memtables are half full on average and
  // some wait longer than others, so that is up to three times what they hold.
  const uint64_t by_log = options.log.budget_bytes / 3;
  const uint64_t by_disk = options.space.RoomForMemtables(free_disk_bytes);
  // If another program takes the last free space, all memtables must fit into the reserve.
  const uint64_t by_reserve =
      std::clamp(options.space.UncountedMemtables(), kBaseMemtableBytes / 4, kBaseMemtableBytes);
  return std::min({options.memtable_budget_bytes, std::max(by_log, kBaseMemtableBytes),
                   std::max(by_disk, by_reserve)});
}

std::vector<ShardId> ShardsToFlush(std::vector<Unflushed> shards, uint64_t budget_bytes,
                                   NodeId node, uint64_t disk_room_bytes) {
  const uint64_t base = std::min(budget_bytes, kBaseMemtableBytes);
  std::vector<ShardId> chosen;
  ChooseDownTo(
      base,
      [node](const Unflushed& each) { return each.is_behind ? 0 : BytesBeyondShare(node, each); },
      base / 16, node, shards, chosen);
  const auto unless_behind = [](const Unflushed& each) { return each.is_behind ? 0 : each.bytes; };
  ChooseDownTo(budget_bytes, unless_behind, base / 16, node, shards, chosen);
  ChooseDownTo(std::max(budget_bytes, disk_room_bytes), unless_behind, 0, node, shards, chosen);
  ChooseDownTo(
      budget_bytes, [](const Unflushed& each) { return each.is_behind ? each.bytes : 0; }, base,
      node, shards, chosen);
  return chosen;
}

raft::MemoryShare EntryShare(const NodeOptions& options, size_t replicas) {
  replicas = std::max<size_t>(replicas, 1);
  // A follower that gathers small writes before it applies them must not count as behind.
  const size_t least_unapplied = 2 * options.gather_bytes;
  return {.entry_cache_bytes = options.entry_cache_budget_bytes / replicas,
          .unapplied_bytes = std::max(options.unapplied_budget_bytes / replicas, least_unapplied)};
}

}  // namespace flotilla::node
