// MachineLoss decides which machines the cluster can do without, and takes such machines away in
// the safety phase.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_MACHINE_LOSS_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_MACHINE_LOSS_H_

#include <set>

#include "base/random.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/known_shards.h"
#include "tests/simulation/cluster/world/supervisor.h"

namespace flotilla::simulation {

class MachineLoss {
 public:
  // ClusterWorld owns this object and its arguments, which outlive it.
  MachineLoss(ClusterRun& run, KnownShards& shards, Supervisor& supervisor)
      : run_(run), shards_(shards), supervisor_(supervisor) {}

  // Powers a random machine off for good if CanLose allows it. The cluster must finish the work in
  // flight without that machine.
  void LoseSomeMachine(Random& random);
  // Returns whether every group survives the loss, even in the middle of a membership change.
  bool CanLose(const std::set<NodeIndex>& machines) const;
  // Returns whether every group is settled and keeps a healthy majority on the other machines.
  bool CanSpare(const std::set<NodeIndex>& machines) const;

 private:
  ClusterRun& run_;
  KnownShards& shards_;
  Supervisor& supervisor_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_MACHINE_LOSS_H_
