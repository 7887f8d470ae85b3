#include "tests/simulation/cluster/world/known_shards.h"

#include <algorithm>
#include <set>

#include "kv/metadata/metadata.h"

namespace flotilla::simulation {

void KnownShards::NoteShard(NodeIndex node, const node::ReplicaStatus& replica) {
  // Before the first snapshot a replica knows nothing of its shard.
  if (replica.raft.applied.is_none() || replica.failed || shards_.empty()) return;
  const auto known = std::find_if(shards_.begin(), shards_.end(),
                                  [&](const auto& shard) { return shard.shard == replica.shard; });
  const sharding::ShardDescriptor said{
      .shard = replica.shard, .slot_range = replica.slot_range, .version = replica.shard_version};
  seen_shards_.try_emplace({said.shard, said.version},
                           SeenShard{run_.world.now(), said.slot_range});
  if (known == shards_.end()) {
    shards_.push_back(said);
    run_.record.Mark("cluster.child_seen");
    // The metadata shard chose the id of this shard.
    if (replica.shard >= kv::kFirstNamedShard) run_.record.Mark("cluster.split_by_size");
    return;
  }
  if (known->version < said.version) *known = said;
  if (known->version == said.version && !(known->slot_range == said.slot_range)) {
    run_.record.Fail("node " + std::to_string(node) + " has another arc for version " +
                     std::to_string(said.version) + " of shard " + ToString(said.shard));
  }
}

ShardId KnownShards::ShardOf(const std::string& key) const {
  const sharding::Slot slot = sharding::SlotOf(key);
  for (const sharding::ShardDescriptor& shard : shards_) {
    if (shard.slot_range.Contains(slot)) return shard.shard;
  }
  return ShardId();
}

std::vector<ShardId> KnownShards::Groups() const {
  std::vector<ShardId> groups{kv::kMetadataShard};
  for (const sharding::ShardDescriptor& shard : shards_) groups.push_back(shard.shard);
  return groups;
}

std::vector<NodeIndex> KnownShards::Leaders() const {
  std::set<NodeIndex> leaders;
  for (const ShardId group : Groups()) {
    if (const auto leader = run_.host->LeaderOf(group)) leaders.insert(*leader);
  }
  return {leaders.begin(), leaders.end()};
}

node::Node* KnownShards::MetadataLeader() const {
  const auto leader = run_.host->LeaderOf(kv::kMetadataShard);
  return leader.has_value() ? run_.host->node(*leader) : nullptr;
}

std::string KnownShards::WhatSlotRangesLack() const {
  std::vector<sharding::ShardDescriptor> shards = shards_;
  std::sort(shards.begin(), shards.end(),
            [](const auto& a, const auto& b) { return a.slot_range.first < b.slot_range.first; });
  uint32_t next = 0;
  for (const sharding::ShardDescriptor& shard : shards) {
    if (shard.slot_range.first.value != next) break;
    next = shard.slot_range.last.value + 1u;
  }
  if (next == sharding::kSlotCount) return "";
  return "slot " + std::to_string(next) + " has no owner, or more than one";
}

// The balancer may split by load only if both sides have load, and only by load that it measured on
// the current version of the shard. Otherwise the same load would split the halves again.
void KnownShards::CheckLoadSplit(const kv::OperationRecord& record) {
  const auto* split = std::get_if<sharding::SplitShard>(&record.step);
  if (split == nullptr || record.state != kv::OperationState::kSucceeded) return;
  if (record.cause != ToString(sharding::Cause::kLoadSplit)) return;
  const auto parent = seen_shards_.find({split->shard, record.shard_version});
  const auto child = seen_shards_.find({record.child, record.shard_version + 1});
  if (parent == seen_shards_.end() || child == seen_shards_.end()) return;
  run_.record.Mark("cluster.split_by_load");
  sharding::SlotRange left = parent->second.slot_range;
  left.last.value = static_cast<uint16_t>(split->at.value - 1);
  if (!HasKeyIn(left) || !HasKeyIn(child->second.slot_range)) {
    run_.record.Fail(ToString(record.step) + " was made by load, and leaves a side without any");
  }
  // The margin allows for clocks that run fast.
  const Duration least = run_.options.node.load_span / 4;
  if (child->second.at - parent->second.at < least) {
    run_.record.Fail(ToString(record.step) +
                     " was made by load that was not measured since it is so");
  }
}

bool KnownShards::HasKeyIn(const sharding::SlotRange& slot_range) const {
  const std::vector<std::string> keys = run_.options.client.workload.AllKeys();
  return std::any_of(keys.begin(), keys.end(), [&](const std::string& key) {
    return slot_range.Contains(sharding::SlotOf(key));
  });
}

}  // namespace flotilla::simulation
