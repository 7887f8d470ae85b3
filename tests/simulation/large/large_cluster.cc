#include "tests/simulation/large/large_cluster.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <iterator>
#include <memory>
#include <string>
#include <variant>

#include "absl/strings/str_format.h"
#include "kv/metadata/metadata.h"
#include "sharding/cluster_settings.h"

namespace flotilla::simulation {

namespace {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Duration kLongestWait = seconds(180);
constexpr Duration kProgressInterval = seconds(5);
// Asking every node for its status takes a while.
constexpr Duration kSurveyInterval = milliseconds(250);
// A child's id is this plus its first slot, so a repeated request names the same child.
constexpr uint64_t kFirstChildId = 900'000;

ClusterHostOptions HostOptionsOf(const LargeCluster::Options& cluster) {
  ClusterHostOptions options;
  options.initial_nodes = cluster.initial_nodes;
  options.spares = cluster.machines - cluster.initial_nodes;
  options.checks_messages = false;
  options.machine.work_delay_mean = options.machine.done_delay_mean = microseconds(50);
  options.machine.disk.sync_latency_mean = microseconds(500);
  options.engine.stall_one_in_writes = 0;
  options.node.initial_shards = cluster.shards;
  options.node.replicas = kZones;
  options.node.balance = true;
  options.node.initial_settings =
      sharding::SettingsOfNewCluster(cluster.shards, cluster.initial_nodes);
  // All disks are in the memory of one process.
  options.node.log.segment_bytes = 256 << 10;
  return options;
}

SimClientOptions WithoutWorkers() {
  SimClientOptions options;
  options.workers = 0;
  return options;
}

uint32_t SlotsIn(const sharding::SlotRange& slot_range) {
  return slot_range.last.value - slot_range.first.value + 1U;
}

bool Leads(const node::ReplicaStatus& replica) { return replica.raft.role == raft::Role::kLeader; }

bool HasOneVoterInEachZone(const raft::Configuration& group) {
  std::set<NodeIndex> zones;
  for (const raft::Member& voter : group.voters) zones.insert(MachineOf(voter.node) % kZones);
  return zones.size() == kZones && group.AllMembers().size() == kZones;
}

bool IsEven(const std::set<size_t>& counts) { return *counts.rbegin() - *counts.begin() <= 1; }

}  // namespace

LargeCluster::LargeCluster(const Options& options)
    : options_(options),
      world_(options.seed),
      network_(world_, options.machines + 2),
      host_(world_, network_, record_, HostOptionsOf(options), HostEvents()),
      client_options_(WithoutWorkers()),
      surroundings_{.world = world_,
                    .network = network_,
                    .record = record_,
                    .history = history_,
                    .next_process = next_process_,
                    .endpoints = {ClientEndpoint(0), ClientEndpoint(1), ClientEndpoint(2)},
                    .resolver = MachineAt},
      visitor_(client_options_, surroundings_, options.machines, [] {}),
      client_(client_options_, surroundings_, options.machines + 1, [] {}),
      writers_(client_, record_, world_.Stream("writers")),
      shards_(options.shards) {
  client_.Start();
}

ClusterHost::Events LargeCluster::HostEvents() {
  ClusterHost::Events events;
  events.died = [](NodeIndex) {};
  events.stopped = [this](NodeIndex node, const absl::Status& why) {
    record_.Fail("node " + ToString(NodeOf(node)) + " stopped: " + why.ToString());
  };
  events.starting = [](NodeIndex node, node::NodeOptions& options) {
    options.zone = "zone-" + std::to_string(node % kZones);
  };
  events.logged_fields = [this](NodeIndex node, std::string_view event, auto fields) {
    if (event != "snapshot_installed") return;
    const ShardId shard(std::get<uint64_t>(fields.begin()->value));
    world_.AtEndOfEvent([this, node, shard] { OnSnapshotInstalled(node, shard); });
  };
  return events;
}

void LargeCluster::OnSnapshotInstalled(NodeIndex node, ShardId shard) {
  if (shard == kv::kMetadataShard) return;
  const node::ReplicaStatus replica = host_.ReplicaOf(node, shard).value();
  const bool votes = replica.raft.configuration.IsVoter(replica.raft.self.replica);
  (votes ? copied_.caught_up : copied_.moved) += SlotsIn(replica.slot_range);
}

void LargeCluster::StartNodes(NodeIndex nodes) {
  nodes_ = nodes;
  // Machines that started in the same instant would tick together for ever.
  Random random = world_.Stream("starts", world_.events());
  for (NodeIndex node = 0; node < nodes; ++node) {
    if (host_.machine(node).running()) continue;
    world_.After(microseconds(random.Below(200'000)), EventKind::kWorld, kWorldNode,
                 [this, node] { host_.Start(node); });
  }
  const auto all_are_members = [this] {
    for (NodeIndex node = 0; node < nodes_; ++node) {
      if (host_.node(node) == nullptr) return false;
      const node::NodeStatus status = host_.node(node)->Status();
      if (status.metadata.nodes.size() < nodes_ || status.connected.size() + 1 < nodes_) {
        return false;
      }
    }
    return true;
  };
  Await("all nodes to know each other", all_are_members, kSurveyInterval);
}

void LargeCluster::PowerOff(NodeIndex node) {
  host_.machine(node).PowerOff(CrashModel::LoseAllUnsynced());
}

void LargeCluster::SplitInto(uint32_t shards) {
  const std::vector<sharding::Slot> firsts = FirstSlots();
  std::set<sharding::Slot> cuts;
  for (size_t i = 0; i < firsts.size(); ++i) {
    const size_t end = i + 1 < firsts.size() ? firsts[i + 1].value : sharding::kSlotCount;
    const size_t parts = (i + 1) * shards / firsts.size() - i * shards / firsts.size();
    for (size_t part = 1; part < parts; ++part) {
      const size_t at = firsts[i].value + (end - firsts[i].value) * part / parts;
      cuts.insert(sharding::Slot{static_cast<uint16_t>(at)});
    }
  }
  shards_ = shards;
  const auto all_are_split = [&] {
    AskForSplits(cuts);
    return FirstSlots().size() == shards;
  };
  Await("the splits", all_are_split, kSurveyInterval);
}

// A shard refuses while it is busy with another change, and is asked again in the next survey.
void LargeCluster::AskForSplits(const std::set<sharding::Slot>& cuts) {
  for (NodeIndex node = 0; node < nodes_; ++node) {
    for (const node::ReplicaStatus& replica : ReplicasOn(node)) {
      const auto first = cuts.upper_bound(replica.slot_range.first);
      const auto end = cuts.upper_bound(replica.slot_range.last);
      if (!Leads(replica) || first == end) continue;
      const sharding::Slot at = *std::next(first, std::distance(first, end) / 2);
      const kv::SplitShard split{.child = ShardId(kFirstChildId + at.value),
                                 .at = at,
                                 .shard_version = replica.shard_version};
      host_.node(node)->SplitShard(replica.shard, split, [](const absl::Status&) {});
    }
  }
}

void LargeCluster::Drain(NodeIndex node) {
  drained_.insert(node);
  const auto answer = std::make_shared<std::optional<absl::Status>>(absl::UnavailableError(""));
  Await("the metadata leader to record a drain", [&] {
    if (!answer->has_value()) return false;
    if ((*answer)->ok()) return true;
    const std::optional<NodeIndex> leader = FindMetadataLeader();
    if (!leader.has_value()) return false;
    answer->reset();
    host_.node(*leader)->SetNodeDuty(
        NodeOf(node), sharding::NodeDuty::kDrain,
        [answer](absl::Status status) { *answer = std::move(status); });
    return false;
  });
}

void LargeCluster::Await(std::string_view what, absl::FunctionRef<bool()> condition,
                         Duration every) {
  const Duration limit = world_.now() + kLongestWait;
  Duration say_at = world_.now() + kProgressInterval;
  while (!record_.failed() && !condition()) {
    if (world_.now() >= limit) return record_.Fail("waited in vain for " + std::string(what));
    if (world_.now() >= say_at) {
      say_at += kProgressInterval;
      Say(absl::StrFormat("  waiting for %s; %d slots moved", std::string(what), copied_.moved));
    }
    world_.RunFor(every);
  }
}

void LargeCluster::AwaitBalance() {
  const auto is_settled = [this] {
    const std::optional<NodeIndex> leader = FindMetadataLeader();
    return leader.has_value() && host_.node(*leader)->Status().metadata.under_way.empty() &&
           IsBalanced();
  };
  Await("the balancer", is_settled, kSurveyInterval);
}

bool LargeCluster::IsBalanced() const {
  std::array<std::set<size_t>, kZones> replica_counts;
  std::set<size_t> leader_counts;
  size_t all_replicas = 0;
  size_t all_leaders = 0;
  for (NodeIndex node = 0; node < nodes_; ++node) {
    const node::NodeStatus status = host_.node(node)->Status();
    std::vector<node::ReplicaStatus> replicas = status.replicas;
    if (status.metadata.replica.has_value()) replicas.push_back(*status.metadata.replica);
    for (const node::ReplicaStatus& replica : replicas) {
      if (!HasOneVoterInEachZone(replica.raft.configuration)) return false;
    }
    if (drained_.contains(node)) {
      if (!replicas.empty()) return false;
      continue;
    }
    const auto leaders = static_cast<size_t>(std::ranges::count_if(replicas, Leads));
    replica_counts[node % kZones].insert(replicas.size());
    leader_counts.insert(leaders);
    all_replicas += replicas.size();
    all_leaders += leaders;
  }
  const size_t groups = shards_ + 1;
  return all_leaders == groups && all_replicas == groups * kZones && IsEven(leader_counts) &&
         std::ranges::all_of(replica_counts, IsEven);
}

void LargeCluster::WriteTo(const std::vector<sharding::Slot>& slots) {
  writers_.WriteTo(slots);
  Await("the writes", [this] { return writers_.done(); });
}

void LargeCluster::PauseWriters() {
  writers_.Pause();
  Await("the writers to pause", [this] { return writers_.resting(); });
}

void LargeCluster::Say(std::string_view line) const {
  if (options_.progress == nullptr) return;
  absl::FPrintF(options_.progress, "[%5.1f s simulated, %3.0f s of CPU] %s\n",
                std::chrono::duration<double>(world_.now()).count(),
                (ThreadCpuMs() - cpu_at_start_ms_) / 1000, std::string(line));
  std::fflush(options_.progress);
}

std::optional<NodeIndex> LargeCluster::FindMetadataLeader() {
  for (NodeIndex i = 0; i < nodes_; ++i) {
    const NodeIndex node = (metadata_leader_ + i) % nodes_;
    if (host_.node(node) == nullptr || !host_.node(node)->Operations().ok()) continue;
    meter_.Follow(node);
    return metadata_leader_ = node;
  }
  return std::nullopt;
}

NodeIndex LargeCluster::MetadataLeader() {
  Await("a metadata leader", [this] { return FindMetadataLeader().has_value(); });
  return metadata_leader_;
}

std::vector<node::ReplicaStatus> LargeCluster::ReplicasOn(NodeIndex node) const {
  if (host_.node(node) == nullptr) return {};
  return host_.node(node)->Status().replicas;
}

std::vector<sharding::Slot> LargeCluster::FirstSlots() const {
  std::set<sharding::Slot> firsts;
  for (NodeIndex node = 0; node < nodes_; ++node) {
    for (const node::ReplicaStatus& replica : ReplicasOn(node)) {
      if (Leads(replica)) firsts.insert(replica.slot_range.first);
    }
  }
  return {firsts.begin(), firsts.end()};
}

uint64_t LargeCluster::SlotsOn(NodeIndex node) const {
  uint64_t slots = 0;
  for (const node::ReplicaStatus& replica : ReplicasOn(node)) slots += SlotsIn(replica.slot_range);
  return slots;
}

}  // namespace flotilla::simulation
