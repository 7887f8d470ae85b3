// ClusterWorld runs the server's code on the simulated disk, network and clock, with clients that
// use all of the library's core. The safety phase injects random faults. The liveness phase heals a
// majority, which must then serve. At the end the world judges what the clients saw. This class
// connects the parts in world/ and calls them in order, on one thread.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_CLUSTER_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_CLUSTER_WORLD_H_

#include <cstdint>
#include <cstdio>
#include <functional>
#include <memory>
#include <string_view>

#include "absl/status/status.h"
#include "tests/simulation/cluster/cluster_host.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/cluster_world_options.h"
#include "tests/simulation/cluster/world/convergence_check.h"
#include "tests/simulation/cluster/world/core_healer.h"
#include "tests/simulation/cluster/world/direct_callers.h"
#include "tests/simulation/cluster/world/health_judge.h"
#include "tests/simulation/cluster/world/inspecting_runner.h"
#include "tests/simulation/cluster/world/known_shards.h"
#include "tests/simulation/cluster/world/leftover_check.h"
#include "tests/simulation/cluster/world/library_clients.h"
#include "tests/simulation/cluster/world/liveness_faults.h"
#include "tests/simulation/cluster/world/machine_loss.h"
#include "tests/simulation/cluster/world/member_changer.h"
#include "tests/simulation/cluster/world/operation_requester.h"
#include "tests/simulation/cluster/world/promptness_judge.h"
#include "tests/simulation/cluster/world/shard_splitter.h"
#include "tests/simulation/cluster/world/slow_log_reads.h"
#include "tests/simulation/cluster/world/snapshot_judge.h"
#include "tests/simulation/cluster/world/standstill_check.h"
#include "tests/simulation/cluster/world/supervisor.h"
#include "tests/simulation/history/history.h"
#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

class ClusterWorld {
 public:
  ClusterWorld(uint64_t seed, const ClusterWorldOptions& options, std::FILE* trace = nullptr);
  ~ClusterWorld();

  // Runs both phases and returns the verdict. The owner calls it once.
  RunResult Run();
  const History& history() const { return run_.history; }

 private:
  std::unique_ptr<ClusterHost> MakeHost();
  void OnFatal(NodeIndex node, const absl::Status& why);
  void OnLogged(NodeIndex node, std::string_view event);
  void FormCluster();
  // Repeats `act` until the safety phase ends, `interval` apart on average.
  void EachTime(Duration interval, std::function<void()> act);
  void AwaitHaltOrRecovery();
  void CheckSlotRanges();
  void JudgeHistory();
  uint64_t Acknowledged() const;
  RunResult Result() const;

  // Each part refers only to those above it. All stay valid while the destructor ends the
  // processes, whose callbacks still reach them.
  ClusterRun run_;
  SnapshotJudge snapshot_judge_{run_};
  KnownShards shards_{run_};
  Supervisor supervisor_{run_};
  InspectingRunner runner_{run_, shards_};
  HealthJudge health_{run_};
  MachineLoss loss_{run_, shards_, supervisor_};
  ConvergenceCheck convergence_{run_, shards_, supervisor_, runner_};
  PromptnessJudge promptness_judge_{run_, shards_, supervisor_};
  MemberChanger member_changer_{run_, shards_, supervisor_};
  ShardSplitter splitter_{run_, shards_, runner_};
  OperationRequester operations_{run_, shards_, supervisor_, runner_, convergence_, splitter_};
  LibraryClients clients_{run_, shards_, supervisor_, runner_, convergence_};
  DirectCallers callers_{run_, shards_};
  SlowLogReads slow_log_reads_{run_, shards_};
  CoreHealer healer_{run_, shards_, supervisor_, promptness_judge_, clients_};
  LivenessFaults liveness_faults_{run_,         supervisor_,       runner_, loss_,
                                  convergence_, promptness_judge_, clients_};
  StandstillCheck standstill_{run_, shards_, supervisor_, runner_, promptness_judge_};
  LeftoverCheck leftovers_{run_, supervisor_, runner_, standstill_};
};

// Runs one seed, with all options drawn from it.
RunResult RunClusterWorld(const RunRequest& request);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_CLUSTER_WORLD_H_
