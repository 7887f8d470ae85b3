// The StandstillCheck waits until the leaders and members of a healed cluster stop changing. If the
// balancer acts on load, the check supplies a steady load of reads.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_STANDSTILL_CHECK_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_STANDSTILL_CHECK_H_

#include <map>
#include <utility>

#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/inspecting_runner.h"
#include "tests/simulation/cluster/world/known_shards.h"
#include "tests/simulation/cluster/world/promptness_judge.h"
#include "tests/simulation/cluster/world/supervisor.h"

namespace flotilla::simulation {

class StandstillCheck {
 public:
  // ClusterWorld owns this object and its arguments, which outlive it.
  StandstillCheck(ClusterRun& run, KnownShards& shards, Supervisor& supervisor,
                  InspectingRunner& runner, PromptnessJudge& promptness_judge)
      : run_(run),
        shards_(shards),
        supervisor_(supervisor),
        runner_(runner),
        promptness_judge_(promptness_judge) {}

  // Fails the run if the changes go on for too long. Returns false if the run has failed.
  bool AwaitStandstill();

  bool asks_steadily() const { return asks_steadily_; }
  void StopSteadyLoad() { asks_steadily_ = false; }

 private:
  using Offices = std::map<ShardId, std::pair<Term, raft::Configuration>>;

  // Returns the newest term of each group in the core, with its configuration.
  Offices NewestOffices() const;
  bool IsBalancing() const;
  void AskSteadily();

  ClusterRun& run_;
  KnownShards& shards_;
  Supervisor& supervisor_;
  InspectingRunner& runner_;
  PromptnessJudge& promptness_judge_;
  // In a run with steady load, this is true from AwaitStandstill until StopSteadyLoad.
  bool asks_steadily_ = false;
  // Counts the steady reads so far, and so selects the next key.
  size_t asked_ = 0;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_STANDSTILL_CHECK_H_
