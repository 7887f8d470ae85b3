// The ShardSplitter asks nodes to split random shards, and limits how many splits one cluster run
// asks for. The cluster may refuse any of its requests.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_SHARD_SPLITTER_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_SHARD_SPLITTER_H_

#include <cstdint>

#include "sharding/shard_descriptor.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/inspecting_runner.h"
#include "tests/simulation/cluster/world/known_shards.h"

namespace flotilla::simulation {

class ShardSplitter {
 public:
  // ClusterWorld owns this object and its arguments, which outlive it.
  ShardSplitter(ClusterRun& run, KnownShards& shards, InspectingRunner& runner)
      : run_(run), shards_(shards), runner_(runner) {}

  // These do nothing once the limit is reached.
  void SplitSomeShard();
  void SplitEveryShard();

  // Splits that are requested from the metadata shard count against the same limit.
  bool may_split() const { return children_ < kChildrenMax; }
  void CountSplit() { ++children_; }

 private:
  static constexpr uint64_t kChildrenMax = 8;

  void Split(sharding::ShardDescriptor shard);
  void SplitAgain(ShardId id);

  ClusterRun& run_;
  KnownShards& shards_;
  InspectingRunner& runner_;
  // Counts the splits requested so far, refused ones included. It is at most kChildrenMax.
  uint64_t children_ = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_SHARD_SPLITTER_H_
