// The InspectingRunner advances the time of a cluster run. It inspects all replicas at intervals,
// and fails the run if one breaks an invariant.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_INSPECTING_RUNNER_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_INSPECTING_RUNNER_H_

#include <functional>
#include <map>
#include <utility>
#include <vector>

#include "node/node.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/known_shards.h"

namespace flotilla::simulation {

class InspectingRunner {
 public:
  // ClusterWorld owns this object and its arguments, which outlive it.
  InspectingRunner(ClusterRun& run, KnownShards& shards) : run_(run), shards_(shards) {}

  // Runs events until `time`, or until the run has failed.
  void RunUntil(Duration time);
  // Inspects all replicas now and updates the known shards.
  void Inspect();
  // Has a further check run at each inspection. It must change nothing in the world.
  void Observe(std::function<void()> check) { checks_.push_back(std::move(check)); }

 private:
  void InspectReplica(NodeIndex node, const node::ReplicaStatus& replica);

  ClusterRun& run_;
  KnownShards& shards_;
  std::vector<std::function<void()>> checks_;
  // A term of a group has an entry once an inspection has seen its leader.
  std::map<std::pair<ShardId, Term>, NodeIndex> leaders_;
  // Holds each group's newest commit index seen with a committed configuration, and that
  // configuration.
  std::map<ShardId, std::pair<LogIndex, raft::Configuration>> configurations_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_INSPECTING_RUNNER_H_
