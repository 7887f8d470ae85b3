// A HealingCluster suffers the cluster world's faults, splits and moves, but no lasting damage.
// A minority may then stay broken for a while. In the end every machine is healed, so a world can
// demand what needs all nodes. The world that
// owns it adds the callers and the checks.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_HEALING_CLUSTER_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_HEALING_CLUSTER_H_

#include <cstdint>
#include <functional>
#include <set>
#include <string>

#include "absl/status/status.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/convergence_check.h"
#include "tests/simulation/cluster/world/inspecting_runner.h"
#include "tests/simulation/cluster/world/known_shards.h"
#include "tests/simulation/cluster/world/machine_loss.h"
#include "tests/simulation/cluster/world/member_changer.h"
#include "tests/simulation/cluster/world/shard_splitter.h"
#include "tests/simulation/cluster/world/supervisor.h"

namespace flotilla::simulation {

class HealingCluster {
 public:
  // Returns whether a node with a sound disk was right to stop itself, or not to start.
  using MayStop = std::function<bool(NodeIndex, const absl::Status& why)>;

  // The cluster world's options for this seed, without the faults that last.
  static ClusterWorldOptions DrawOptions(const RunRequest& request);

  // `events.died` is optional, and `events.stopped` is unused. No event comes before Form.
  HealingCluster(const RunRequest& request, const ClusterWorldOptions& options,
                 ClusterHost::Events events, MayStop may_stop);

  // Starts the first `count` machines, and waits until all know of each other.
  void Form(NodeIndex count);
  // Runs the safety phase.
  void InjectFaults();
  // Ends all faults. From now on every process that ends is started again.
  void Heal() { HealAllBut({}); }
  // Heals a majority of every group and makes it the supervisor's core. The other machines get
  // faults that last until the next Heal. Returns them; there are none if no machine can be spared.
  std::set<NodeIndex> HealMajority();
  // In half of the runs, cuts one link for good, in one direction or in both. Call it after Heal.
  void MaybeBreakOneLink();
  // Waits until all replicas have caught up.
  void Settle() { convergence_.AwaitConvergence(); }
  // Ends all processes. The owner calls it while everything that their events reach still exists.
  RunResult Finish(uint64_t calls, uint64_t acknowledged);

  // Repeats `act` throughout the safety phase, `interval` apart on average.
  void Repeat(Duration interval, const std::function<void()>& act);
  // Runs until `lack` returns an empty text. At the liveness limit, the text is the run's failure.
  void Await(const std::function<std::string()>& lack);

  ClusterRun& run() { return run_; }
  KnownShards& shards() { return shards_; }
  ShardSplitter& splitter() { return splitter_; }
  Supervisor& supervisor() { return supervisor_; }
  InspectingRunner& runner() { return runner_; }
  ConvergenceCheck& convergence() { return convergence_; }

 private:
  void MakeHost(ClusterHost::Events events);
  void MakeFaults();
  void AddChange(const std::string& name, Duration interval, const std::function<void()>& change);
  void OnStopped(NodeIndex node, const absl::Status& why);
  void HealAllBut(const std::set<NodeIndex>& minority);
  bool HasFixedMembers();
  std::set<NodeIndex> ChooseMinority(Random& random);
  bool KnowEachOther(NodeIndex count) const;

  const MayStop may_stop_;
  ClusterRun run_;
  KnownShards shards_{run_};
  Supervisor supervisor_{run_};
  InspectingRunner runner_{run_, shards_};
  ConvergenceCheck convergence_{run_, shards_, supervisor_, runner_};
  MachineLoss loss_{run_, shards_, supervisor_};
  MemberChanger member_changer_{run_, shards_, supervisor_};
  ShardSplitter splitter_{run_, shards_, runner_};
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_HEALING_CLUSTER_H_
