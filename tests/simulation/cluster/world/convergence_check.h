// The ConvergenceCheck waits until the nodes of the core have caught up with each other. A wait
// fails the run at the liveness limit, and returns false if the run has failed.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_CONVERGENCE_CHECK_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_CONVERGENCE_CHECK_H_

#include <map>
#include <string>

#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/inspecting_runner.h"
#include "tests/simulation/cluster/world/known_shards.h"
#include "tests/simulation/cluster/world/supervisor.h"

namespace flotilla::simulation {

class ConvergenceCheck {
 public:
  // ClusterWorld owns this object and its arguments, which outlive it.
  ConvergenceCheck(ClusterRun& run, KnownShards& shards, Supervisor& supervisor,
                   InspectingRunner& runner)
      : run_(run), shards_(shards), supervisor_(supervisor), runner_(runner) {}

  // Waits until members have applied what their leaders hold now, and all shard maps are current.
  bool AwaitConvergence();
  // Waits until each replica has served a linearizable read itself. Callers who leave the routing
  // to a node would be served by another replica, and never notice one that has stopped reading.
  bool AwaitReadsAtEveryReplica();
  // Waits until every log is within its budget.
  bool AwaitShortLogs();
  // Fails the run if two replicas of a shard differ at the same applied index.
  void CompareStates();
  // Describes the first group that lags. The text is empty once all groups have caught up.
  std::string WhatMembersLack() const;

 private:
  void NoteGoals();
  // Asks once, and returns an empty text if the replica has served or has no need to.
  std::string WhyReadFails(NodeIndex node, ShardId shard);
  // These two return an empty text if all is well.
  std::string WhatMapsLack() const;
  std::string WhatLogHoldsTooMuch() const;

  ClusterRun& run_;
  KnownShards& shards_;
  Supervisor& supervisor_;
  InspectingRunner& runner_;
  // Holds the last index of each group when the latest AwaitConvergence first saw it with a leader.
  // Later entries may still be in flight.
  std::map<ShardId, LogIndex> goals_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_CONVERGENCE_CHECK_H_
