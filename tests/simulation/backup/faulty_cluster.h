// One cluster of whole nodes that goes through a period of faults, for callers that block.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_FAULTY_CLUSTER_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_FAULTY_CLUSTER_H_

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tests/simulation/backup/blocking_cluster.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/inspecting_runner.h"
#include "tests/simulation/cluster/world/member_changer.h"
#include "tests/simulation/cluster/world/shard_splitter.h"

namespace flotilla::simulation {

struct FaultyClusterOptions {
  ClusterWorldOptions world;
  // One wall clock at a time is wrong by hours at this interval, and is then set right again.
  Duration far_jump_interval{};
  // The true wall time at the start is later than that of other worlds by this much.
  Duration wall_offset{};

  static FaultyClusterOptions Draw(Random& random, uint32_t nodes, Duration fault_time);
};

class FaultyCluster final : public BlockingCluster {
 public:
  FaultyCluster(uint64_t seed, const FaultyClusterOptions& options, std::FILE* trace,
                ClusterOracle::OnNewest newest);
  ~FaultyCluster() override;

  // Bootstraps the cluster and starts the faults. When they end, it either heals, or all processes
  // end at once and all machines but `survivors` are lost.
  void Start(std::optional<std::vector<NodeIndex>> survivors = std::nullopt);
  bool is_down() const override { return is_down_ || failed(); }
  // Ends all processes at once. Only the survivors' machines may start again.
  void LoseAllBut(const std::vector<NodeIndex>& survivors);
  void StartSurvivors(std::optional<NodeIndex> except = std::nullopt);
  void HandOverSomeShard() { member_changer_.OneTransfer(); }
  // Starts a node that must stop itself, and fails the run with `otherwise` if it does not.
  void ExpectRefusal(NodeIndex node, const std::string& otherwise);

  // Repeats `attempt` until it returns true. At the liveness limit, the run fails with `what`.
  bool Repeat(const std::string& what, const std::function<bool()>& attempt);

  NodeIndex AnyNode() { return run_.random.Pick(nodes_); }
  // Those that are not lost.
  const std::vector<NodeIndex>& nodes() const { return nodes_; }

  Clock& true_clock() { return true_clock_; }
  Duration WhenWas(WallTime time) const { return now() - (true_clock_.WallNow() - time); }
  // Whether a clock can be wrong at all, and whether by so little that no stamp shows it.
  bool has_wrong_clocks() const { return has_far_jumps_ || has_drifting_clocks(); }
  bool has_drifting_clocks() const {
    return has_skew_ || run_.options.nemesis.clock > Duration::zero();
  }

 private:
  void AddFaults(Duration far_jump_interval);
  void JumpFar(Random& random);
  void LetLag(const std::vector<NodeIndex>& survivors);
  void DeposeWithLongLog(NodeIndex node);
  void EndFaults();
  void OnDeath(NodeIndex node);
  void OnStopped(NodeIndex node, const absl::Status& why);

  ClusterRun run_;
  SimClock true_clock_{run_.world};
  KnownShards shards_{run_};
  Supervisor supervisor_{run_};
  InspectingRunner runner_{run_, shards_};
  MemberChanger member_changer_{run_, shards_, supervisor_};
  ShardSplitter splitter_{run_, shards_, runner_};
  const bool has_far_jumps_;
  // The wall clocks differ by less than a second, which no check of the stamps can notice.
  const bool has_skew_ = !has_far_jumps_ && run_.world.Stream("skew").Chance(1, 3);
  std::set<NodeIndex> jumped_;
  std::vector<NodeIndex> nodes_;
  bool is_down_ = false;
  std::optional<NodeIndex> must_stop_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_FAULTY_CLUSTER_H_
