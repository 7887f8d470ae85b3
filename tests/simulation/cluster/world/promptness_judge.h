// The PromptnessJudge fails a cluster run if requests wait too long once a fault is over, or while
// a server stops in order. It judges the waits that the Promptness probe measures.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_PROMPTNESS_JUDGE_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_PROMPTNESS_JUDGE_H_

#include <optional>
#include <vector>

#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/known_shards.h"
#include "tests/simulation/cluster/world/supervisor.h"

namespace flotilla::simulation {

class PromptnessJudge {
 public:
  // ClusterWorld owns this object and its arguments, which outlive it.
  PromptnessJudge(ClusterRun& run, KnownShards& shards, Supervisor& supervisor)
      : run_(run), shards_(shards), supervisor_(supervisor) {}

  // Notes a fault or a healing after which the cluster must soon serve again. `what` is a literal.
  void NoteChange(const char* what);
  // Returns whether the first change, which is the healing of the core, has been noted.
  bool has_begun() const { return !changes_.empty(); }
  // Stops the probe and ends the period that is judged.
  void EndPromptness();
  // Judges the waits after each change.
  void JudgePromptness();
  // Judges the waits since `begin`, when the node was told to stop.
  void JudgeOrderlyStop(NodeIndex node, Duration begin);

  // Returns the time by which every disk stall is over. Precondition: has_begun().
  Duration DisksHealed() const;
  // Returns how long the nodes may take to learn of a fault.
  Duration SettlingTime() const;
  // Returns the least time between two writes of the probe.
  Duration SpareWrites() const;

 private:
  struct Change {
    const char* what = "";
    Duration at{0};
    // This time is set once every group has a leader and a majority that has caught up.
    std::optional<Duration> majorities;
  };

  void LookForMajorities(size_t change);
  bool HaveMajorities() const;
  Duration ElectionTime() const;
  // Returns how long a healthy cluster may take for a request.
  Duration ServingTime() const;

  ClusterRun& run_;
  KnownShards& shards_;
  Supervisor& supervisor_;
  // The list is empty in the safety phase. Later it holds the changes, oldest first.
  std::vector<Change> changes_;
  // This time is zero until EndPromptness is called.
  Duration promptness_ended_{0};
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_PROMPTNESS_JUDGE_H_
