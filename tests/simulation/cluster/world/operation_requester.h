// The OperationRequester asks the metadata shard to begin and cancel operations, such as moves and
// splits, and checks that all of them end. A wait returns false if the run has failed.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_OPERATION_REQUESTER_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_OPERATION_REQUESTER_H_

#include <optional>
#include <string>

#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/convergence_check.h"
#include "tests/simulation/cluster/world/inspecting_runner.h"
#include "tests/simulation/cluster/world/known_shards.h"
#include "tests/simulation/cluster/world/shard_splitter.h"
#include "tests/simulation/cluster/world/supervisor.h"

namespace flotilla::simulation {

class OperationRequester {
 public:
  // ClusterWorld owns this object and its arguments, which outlive it.
  OperationRequester(ClusterRun& run, KnownShards& shards, Supervisor& supervisor,
                     InspectingRunner& runner, ConvergenceCheck& convergence,
                     ShardSplitter& splitter)
      : run_(run),
        shards_(shards),
        supervisor_(supervisor),
        runner_(runner),
        convergence_(convergence),
        splitter_(splitter) {}

  // These three act in the safety phase, where the metadata shard may refuse.
  void AskForSomeOperation();
  void CancelSomeOperation();
  void ChangeSomeSetting();

  // Requests up to two operations, which the core must complete without the lost machines.
  bool CarryOutOperations();
  // Waits until the leader of the metadata shard reports that all operations have ended.
  bool AwaitOperations();

 private:
  std::optional<sharding::Step> DrawFeasibleStep();
  std::optional<kv::OperationId> BeginOperation(const sharding::Step& step);
  std::string WhatRunsStill() const;
  void NoteEndedOperations();

  ClusterRun& run_;
  KnownShards& shards_;
  Supervisor& supervisor_;
  InspectingRunner& runner_;
  ConvergenceCheck& convergence_;
  ShardSplitter& splitter_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_OPERATION_REQUESTER_H_
