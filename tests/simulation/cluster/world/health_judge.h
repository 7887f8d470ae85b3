// The HealthJudge compares what `flotilla cluster health` would say with what the simulator knows.
// "Healthy" means that every group has a leader that reaches all its voters. "n further nodes may
// fail" means that without any n machines, every group could still elect a leader that commits.
// Health may say less than is true, but never more.
//
// Any world with a ClusterRun can have one. It causes no event, so it changes no run.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_HEALTH_JUDGE_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_HEALTH_JUDGE_H_

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>

#include "flotilla/cluster_status.h"
#include "tests/simulation/cluster/world/cluster_run.h"

namespace flotilla::simulation {

class HealthJudge {
 public:
  // What only the owning world knows: whether a replica that runs could not stand in for another.
  using IsUnfit = std::function<bool(NodeIndex, ShardId)>;

  // The run outlives the judge.
  explicit HealthJudge(ClusterRun& run, IsUnfit is_unfit = nullptr)
      : run_(run), is_unfit_(std::move(is_unfit)) {}

  // Call it often, as InspectingRunner::Observe does. It fails the run once health has claimed too
  // much for longer than nodes take to notice a fault.
  void JudgeWhenDue();
  // What the CLI would say if it reached every process that runs.
  ClusterHealth Ask() const;

 private:
  // A set of machines, one bit for each.
  using Machines = uint32_t;
  struct Group {
    raft::RaftStatus newest;  // the leader's, or else that of the longest log
    Machines fit = 0;
  };

  bool Runs(NodeIndex node) const;
  std::map<ShardId, Group> Groups() const;
  // Directly or through one relay, while the machines in `up` run.
  bool Reaches(NodeIndex from, NodeIndex to, Machines up) const;
  bool CanServe(const Group& group, Machines up) const;
  // Returns an empty text if all that health claims is true.
  std::string WhatIsUntrue(const ClusterHealth& health) const;

  ClusterRun& run_;
  const IsUnfit is_unfit_;
  Duration due_at_{};
  std::string untrue_;
  Duration untrue_since_{};
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_HEALTH_JUDGE_H_
