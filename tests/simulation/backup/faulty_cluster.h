// One cluster of whole nodes that goes through a period of faults, for callers that block. A call
// runs the world until its answer has come, so the tools' own code needs no thread.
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

class FaultyCluster {
 public:
  // The healed cluster must have served a caller after this time.
  static constexpr Duration kLivenessLimit = std::chrono::seconds(60);

  FaultyCluster(uint64_t seed, const FaultyClusterOptions& options, std::FILE* trace,
                ClusterOracle::OnNewest newest);
  ~FaultyCluster();

  // Founds the cluster and starts the faults. When they end, it either heals, or all processes end
  // at once and all machines but `survivors` are lost.
  void Start(std::optional<std::vector<NodeIndex>> survivors = std::nullopt);
  bool has_faults() const { return run_.safety_phase && !failed(); }
  bool is_down() const { return is_down_ || failed(); }
  // Ends all processes at once. Only the survivors' machines may start again.
  void LoseAllBut(const std::vector<NodeIndex>& survivors);
  void StartSurvivors();
  void HandOverSomeShard() { member_changer_.OneTransfer(); }
  // Starts a node that must stop itself, and fails the run with `otherwise` if it does not.
  void ExpectRefusal(NodeIndex node, const std::string& otherwise);

  void RunFor(Duration time) { runner_.RunUntil(now() + time); }
  // Repeats `attempt` until it returns true. At the liveness limit, the run fails with `what`.
  bool Repeat(const std::string& what, const std::function<bool()>& attempt);

  // Runs `ask` on the node's executor. Returns nullopt if the node is down or answers too late.
  template <typename Answer>
  std::optional<Answer> Call(NodeIndex node,
                             std::function<void(node::Node&, std::function<void(Answer)>)> ask) {
    const auto answer = std::make_shared<std::optional<Answer>>();
    Post(node, [answer, ask = std::move(ask)](node::Node& asked) {
      ask(asked, [answer](Answer given) { answer->emplace(std::move(given)); });
    });
    AwaitAnswer(node, [&answer] { return answer->has_value(); });
    return std::move(*answer);
  }
  // Without an answer, these two return kUnavailable.
  node::WriteReply Write(NodeIndex node, const kv::Command& command, ShardId shard = {});
  node::ReadReply Read(NodeIndex node, const kv::ReadRequest& read, ShardId shard = {});
  // Does nothing if the node is down.
  void Post(NodeIndex node, std::function<void(node::Node&)> task);
  node::RequestContext NewContext(NodeIndex node);
  NodeIndex AnyNode() { return run_.random.Pick(nodes_); }
  // Those that are not lost.
  const std::vector<NodeIndex>& nodes() const { return nodes_; }

  Duration now() const { return run_.world.now(); }
  Clock& true_clock() { return true_clock_; }
  Duration WhenWas(WallTime time) const { return now() - (true_clock_.WallNow() - time); }
  // Whether a clock can be wrong at all, and whether by so little that no stamp shows it.
  bool has_wrong_clocks() const { return has_far_jumps_ || has_drifting_clocks(); }
  bool has_drifting_clocks() const { return run_.options.nemesis.clock > Duration::zero(); }

  ClusterRun& run() { return run_; }
  RunRecord& record() { return run_.record; }
  bool failed() const { return run_.record.failed(); }

 private:
  void AddFaults(Duration far_jump_interval);
  void JumpFar(Random& random);
  void LetLag(const std::vector<NodeIndex>& survivors);
  void DeposeWithLongLog(NodeIndex node);
  void EndFaults();
  void OnDeath(NodeIndex node);
  void OnStopped(NodeIndex node, const absl::Status& why);
  void AwaitAnswer(NodeIndex node, const std::function<bool()>& has_come);

  ClusterRun run_;
  SimClock true_clock_{run_.world};
  KnownShards shards_{run_};
  Supervisor supervisor_{run_};
  InspectingRunner runner_{run_, shards_};
  MemberChanger member_changer_{run_, shards_, supervisor_};
  ShardSplitter splitter_{run_, shards_, runner_};
  const bool has_far_jumps_;
  std::set<NodeIndex> jumped_;
  std::vector<NodeIndex> nodes_;
  bool is_down_ = false;
  std::optional<NodeIndex> must_stop_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_FAULTY_CLUSTER_H_
