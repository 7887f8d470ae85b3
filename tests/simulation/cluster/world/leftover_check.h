// The LeftoverCheck looks for leaks at the end of a cluster run. Once the cluster is at rest, every
// file, row, engine and request must belong to something that still exists.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LEFTOVER_CHECK_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LEFTOVER_CHECK_H_

#include <string>

#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/inspecting_runner.h"
#include "tests/simulation/cluster/world/standstill_check.h"
#include "tests/simulation/cluster/world/supervisor.h"

namespace flotilla::simulation {

class LeftoverCheck {
 public:
  // ClusterWorld owns this object and its arguments, which outlive it.
  LeftoverCheck(ClusterRun& run, Supervisor& supervisor, InspectingRunner& runner,
                StandstillCheck& standstill)
      : run_(run), supervisor_(supervisor), runner_(runner), standstill_(standstill) {}

  // Fails the run if a node of the core keeps a leftover beyond the liveness limit. Returns false
  // if the run has failed.
  bool AwaitTidiness();

 private:
  // Describes one leftover of the node. The text is empty if the node is tidy.
  std::string WhatIsLeftOver(NodeIndex node) const;

  ClusterRun& run_;
  Supervisor& supervisor_;
  InspectingRunner& runner_;
  StandstillCheck& standstill_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LEFTOVER_CHECK_H_
