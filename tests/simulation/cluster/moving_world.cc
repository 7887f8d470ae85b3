#include "tests/simulation/cluster/moving_world.h"

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "kv/metadata/metadata.h"
#include "tests/simulation/cluster/cluster_host.h"

namespace flotilla::simulation {

namespace {

constexpr std::string_view kMovingMarks[] = {"moving.cut_after_removal", "moving.cut_at_removal",
                                             "moving.files_kept", "moving.files_lost"};

ClusterHostOptions DrawMovingOptions(Random& random) {
  ClusterHostOptions host;
  host.initial_nodes = random.Chance(1, 4) ? 1 : 3;
  host.spares = static_cast<NodeIndex>(random.Between(3, 5));
  host.machine.work_delay_mean = host.machine.done_delay_mean = std::chrono::microseconds(50);
  host.machine.disk.sync_latency_mean = std::chrono::microseconds(random.Between(100, 5'000));
  host.node.initial_shards = static_cast<uint32_t>(random.Between(1, 3));
  host.node.replicas = 3;
  host.node.balance = true;
  host.node.gone_after = std::chrono::seconds(1);
  host.node.log.segment_bytes = 64 << 10;
  // The cluster may have begun with the release before.
  if (random.Chance(1, 4)) host.node.supported_version = kv::kNewestClusterVersion - 1;
  return host;
}

class MovingWorld {
 public:
  explicit MovingWorld(const RunRequest& request)
      : world_(request.seed), record_(world_, request.trace) {}

  RunResult Run();

 private:
  ClusterHost::Events Events();
  void Replace(NodeIndex old);
  void CutPowerAndRestart();
  // Repeats `act` until the condition holds. Does nothing once the run has failed.
  void Await(
      const std::string& what, const std::function<bool()>& is_done,
      const std::function<void()>& act = [] {});
  void Increment(NodeIndex at);
  bool HasMemberOn(NodeIndex machine) const;
  size_t ListedNodes() const;

  SimWorld world_;
  RunRecord record_;
  Random random_ = world_.Stream("moving");
  const ClusterHostOptions options_ = DrawMovingOptions(random_);
  SimNetwork network_{world_, options_.machines()};
  uint64_t sent_ = 0;
  uint64_t acknowledged_ = 0;
  ClusterHost host_{world_, network_, record_, options_, Events()};
};

ClusterHost::Events MovingWorld::Events() {
  return {.died = [](NodeIndex) {},
          .stopped =
              [this](NodeIndex node, const absl::Status& why) {
                record_.Fail("node " + std::to_string(node) + " stopped itself: " + why.ToString());
              },
          .logged =
              [this](NodeIndex node, std::string_view event) {
                if (event != "node_went_back_in_time") return;
                record_.Fail("node " + std::to_string(node) + " has kept its disk, but abstains");
              }};
}

RunResult MovingWorld::Run() {
  for (NodeIndex node = 0; node < host_.size(); ++node) host_.Start(node);
  Await("not all nodes join", [&] { return ListedNodes() == host_.size(); });
  Increment(0);
  for (NodeIndex old = 0; old < options_.initial_nodes; ++old) Replace(old);
  const bool is_forgotten = random_.Chance(1, 2);
  record_.Mark(is_forgotten ? "moving.cut_after_removal" : "moving.cut_at_removal");
  if (is_forgotten) {
    Await("the first nodes stay listed", [&] { return ListedNodes() == options_.spares; });
    world_.RunFor(std::chrono::milliseconds(random_.Below(10'000)));
  }
  for (int cuts = 0; cuts < 2 && !record_.failed(); ++cuts) CutPowerAndRestart();
  for (const auto& machine : host_.machines()) machine->Kill();
  RunResult result = ResultOf(world_, record_, /*faults=*/0);
  result.ops = sent_;
  result.acked = acknowledged_;
  return result;
}

void MovingWorld::Replace(NodeIndex old) {
  const auto ask = [&] {
    const std::optional<NodeIndex> leader = host_.LeaderOf(kv::kMetadataShard);
    if (!leader.has_value()) return;
    host_.machine(*leader).executor().Post([node = host_.node(*leader), old] {
      node->SetNodeDuty(NodeOf(old), sharding::NodeDuty::kLeave, [](const absl::Status&) {});
    });
  };
  const auto is_leaving = [&] {
    return std::ranges::any_of(host_.node(old)->Status().metadata.nodes, [&](const auto& listed) {
      return listed.node == NodeOf(old) && listed.duty == sharding::NodeDuty::kLeave;
    });
  };
  Await(
      "a first node is not emptied", [&] { return is_leaving() && !HasMemberOn(old); }, ask);
  host_.machine(old).Kill();
}

void MovingWorld::CutPowerAndRestart() {
  // Then the rows of the metadata shard must do, as in a directory of release 0.4.0.
  const bool loses_files = random_.Chance(1, 3);
  record_.Mark(loses_files ? "moving.files_lost" : "moving.files_kept");
  for (NodeIndex node = options_.initial_nodes; node < host_.size(); ++node) {
    host_.machine(node).PowerOff(CrashModel());
    if (loses_files) host_.machine(node).disk().FlipBit("/data/PEERS", 5, 0).IgnoreError();
  }
  for (NodeIndex node = options_.initial_nodes; node < host_.size(); ++node) {
    world_.RunFor(std::chrono::milliseconds(random_.Below(2'000)));
    host_.Start(node);
  }
  for (NodeIndex node = options_.initial_nodes; node < host_.size(); ++node) Increment(node);
}

void MovingWorld::Await(const std::string& what, const std::function<bool()>& is_done,
                        const std::function<void()>& act) {
  const Duration end = world_.now() + std::chrono::minutes(2);
  while (!record_.failed() && !is_done()) {
    if (world_.now() >= end) return record_.Fail("liveness: " + what);
    act();
    world_.RunFor(std::chrono::milliseconds(200));
  }
}

// The counter's value shows whether an acknowledged increment is missing.
void MovingWorld::Increment(NodeIndex at) {
  const auto is_done = std::make_shared<bool>(false);
  const auto send = [this, at, is_done] {
    node::WriteRequest request;
    request.context.deadline = host_.machine(at).clock().Now() + std::chrono::seconds(1);
    request.command =
        MakeBytes(kv::EncodeCommand({.operation = kv::Increment{.key = "moves", .delta = 1}}));
    ++sent_;
    host_.node(at)->Write(std::move(request),
                          [this, is_done, before = acknowledged_](const node::WriteReply& reply) {
                            if (!reply.error.ok()) return;
                            *is_done = true;
                            ++acknowledged_;
                            if (std::stoull(reply.result.value.value_or("0")) <= before) {
                              record_.Fail("an acknowledged increment is missing");
                            }
                          });
  };
  Await(
      "node " + std::to_string(at) + " does not find its cluster", [&] { return *is_done; },
      [&] { host_.machine(at).executor().Post(send); });
}

// True while a group has no leader to say so.
bool MovingWorld::HasMemberOn(NodeIndex machine) const {
  const auto has_member = [&](ShardId shard) {
    const std::optional<NodeIndex> leader = host_.LeaderOf(shard);
    if (!leader.has_value()) return true;
    const raft::RaftStatus raft = host_.ReplicaOf(*leader, shard)->raft;
    return !raft.configuration_committed ||
           std::ranges::count(raft.configuration.AllMembers(), NodeOf(machine),
                              &raft::Member::node) > 0;
  };
  for (uint64_t shard = 1; shard <= options_.node.initial_shards; ++shard) {
    if (has_member(ShardId(shard))) return true;
  }
  return has_member(kv::kMetadataShard);
}

size_t MovingWorld::ListedNodes() const {
  const std::optional<NodeIndex> leader = host_.LeaderOf(kv::kMetadataShard);
  return leader.has_value() ? host_.node(*leader)->Status().metadata.nodes.size() : 0;
}

}  // namespace

RunResult RunMovingWorld(const RunRequest& request) { return MovingWorld(request).Run(); }

std::span<const std::string_view> RequiredMovingMarks() { return kMovingMarks; }

}  // namespace flotilla::simulation
