// The LeftoverCheck looks for leaks at the end of a cluster run. Once the cluster is at rest, every
// file, row, engine and request must belong to something that still exists, and the space of
// deleted rows must have come back.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LEFTOVER_CHECK_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LEFTOVER_CHECK_H_

#include <set>
#include <string>
#include <utility>

#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/inspecting_runner.h"
#include "tests/simulation/cluster/world/standstill_check.h"
#include "tests/simulation/cluster/world/supervisor.h"

namespace flotilla::simulation {

// Describes a row that belongs to another shard or to an expired session, if the engine has one.
std::string StrangeRow(const storage::Engine& engine, ShardId shard);

// Holds the engines to the rule of docs/resources.md, "Disk space": no more garbage than live
// rows, beyond the slack. Entries that never stop, such as the scrubber's, earn an allowance on
// top. They also make garbage that outgrows it and is then reclaimed, so each engine has to be
// within the rule once, not all of them at one moment. Any world can poll this after its callers'
// last writes.
class GarbageCheck {
 public:
  explicit GarbageCheck(ClusterRun& run) : run_(run) {}

  // Describes an engine of the running node that has yet to be seen within the rule, if any.
  std::string WhatIsKept(NodeIndex node);

 private:
  ClusterRun& run_;
  std::set<std::pair<NodeIndex, std::string>> within_rule_;  // by node and directory
};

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
  std::string WhatIsLeftOver(NodeIndex node);

  ClusterRun& run_;
  Supervisor& supervisor_;
  InspectingRunner& runner_;
  StandstillCheck& standstill_;
  GarbageCheck garbage_{run_};
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LEFTOVER_CHECK_H_
