// KnownShards records the shards of a cluster run as their replicas report them, and fails the run
// if the reports contradict each other.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_KNOWN_SHARDS_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_KNOWN_SHARDS_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "node/node.h"
#include "sharding/shard_descriptor.h"
#include "tests/simulation/cluster/world/cluster_run.h"

namespace flotilla::simulation {

class KnownShards {
 public:
  // ClusterWorld owns this object and its arguments, which outlive it.
  explicit KnownShards(ClusterRun& run) : run_(run) {}

  // Takes the first shards from a node. The list stays empty until the cluster is bootstrapped.
  void LearnFirstShards() { shards_ = run_.host->Shards(); }
  // Records what a replica reports about its shard.
  void NoteShard(NodeIndex node, const node::ReplicaStatus& replica);

  const std::vector<sharding::ShardDescriptor>& all() const { return shards_; }
  // Returns ShardId() if no known shard owns the key.
  ShardId ShardOf(const std::string& key) const;
  // Returns every Raft group: the metadata shard and the shards.
  std::vector<ShardId> Groups() const;
  // Returns the machines that lead at least one group.
  std::vector<NodeIndex> Leaders() const;
  // Returns null while the metadata shard lacks a running leader.
  node::Node* MetadataLeader() const;

  // Returns an empty string when every slot has exactly one owner.
  std::string WhatSlotRangesLack() const;
  // Checks that a completed split by load was justified. Other operations pass.
  void CheckLoadSplit(const kv::OperationRecord& record);

 private:
  struct SeenShard {
    Duration at{0};
    sharding::SlotRange slot_range;
  };

  bool HasKeyIn(const sharding::SlotRange& slot_range) const;

  ClusterRun& run_;
  // Holds the newest reported version of each shard but the metadata shard, once the cluster is
  // formed.
  std::vector<sharding::ShardDescriptor> shards_;
  // Each version of a shard has an entry from the time when a replica first reported it.
  std::map<std::pair<ShardId, uint64_t>, SeenShard> seen_shards_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_KNOWN_SHARDS_H_
