#include "tests/simulation/repair/repair_world.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kv/command.h"
#include "kv/metadata/metadata.h"
#include "kv/rows/rows.h"
#include "tests/simulation/cluster/healing_cluster.h"
#include "tests/simulation/cluster/world/log_audit.h"
#include "tests/simulation/cluster/world/replica_facts.h"
#include "tests/simulation/repair/disk_damage.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::string_view kRepairMarks[] = {
    "log.log_entries_restored",  "log.replica_repaired",        "log.replica_tables_resumed",
    "repair.beyond_the_cluster", "repair.found_by_scrub_alone", "repair.log_damaged",
};

// A shard counts as beyond repair only if it stays so for this long.
constexpr Duration kHopelessFor = seconds(10);

ClusterWorldOptions DrawRepairOptions(const RunRequest& request) {
  ClusterWorldOptions options = HealingCluster::DrawOptions(request);
  Random random = SimWorld(request.seed).Stream("repair options");
  options.DrawScrubbing(random);
  options.node.replicas = options.nodes = random.Chance(1, 5) ? 5 : 3;
  options.spares = 1;
  options.clients = 0;
  options.real_leveldb = random.Chance(1, 2);
  options.safety_time = std::min<Duration>(options.safety_time, seconds(8));
  // Errors at a restart could cost a second batch of the log.
  options.nemesis.disk_errors = {};
  options.chain = {};
  // The world moves replicas by itself, and never leaves a shard with fewer.
  options.membership_interval = {};
  options.node.balance = false;
  options.node.split_bytes = options.node.split_load = 0;
  options.node.limits = {};
  options.node.snapshot_bytes_per_second *= 16;
  return options;
}

class RepairWorld {
 public:
  explicit RepairWorld(const RunRequest& request)
      : cluster_(request, DrawRepairOptions(request),
                 {.logged = [this](NodeIndex node, auto event) { OnLogged(node, event); }},
                 [](NodeIndex, const absl::Status&) { return false; }) {}

  RunResult Run();

 private:
  void DamageAmidFaults();
  void DamageInCalm();
  void DamageBesideLaggard();
  void DamageTables();
  void DamageLogs();
  void FailReadsForAWhile();
  void StallAppendsOfLeader();
  void CutPower();
  void RunFor(Duration time) { cluster_.runner().RunUntil(run_.world.now() + time); }
  void KeepWriting();
  void Put();
  void Move(ShardId shard);
  void FinishMovesToSparedMachine();
  void OnLogged(NodeIndex node, std::string_view event);

  // Returns false if the damage is more than the cluster can repair.
  bool AwaitRepair();
  bool AwaitNoFailure(bool with_unread_damage);
  std::string WhatHasFailed() const;
  bool IsBeyondRepair(ShardId shard) const;
  std::string WhatKeyIsMissing();
  void CheckTablesRemain();

  HealingCluster cluster_;
  ClusterRun& run_ = cluster_.run();
  DiskDamage damage_{run_};
  // The machine whose tables are sound. If there is none, every machine's may be damaged.
  std::optional<NodeIndex> spared_ = 0;
  bool has_damaged_ = false;
  bool is_writing_ = false;
  uint64_t writes_ = 0;
  std::map<std::string, std::string> acknowledged_;
};

RunResult RepairWorld::Run() {
  AuditLogs(run_);
  cluster_.Form(run_.options.machines());
  is_writing_ = true;
  KeepWriting();
  if (run_.random.Chance(1, 2))
    cluster_.Repeat(seconds(1), [this] { Move(run_.random.Pick(cluster_.shards().Groups())); });
  run_.faults.Add("lasting damage", run_.options.safety_time / 3,
                  [this](Random&) { DamageAmidFaults(); });
  cluster_.InjectFaults();
  cluster_.Heal();
  bool is_repaired = AwaitRepair();
  if (is_repaired) {
    is_writing_ = true;
    KeepWriting();
    RunFor(milliseconds(run_.random.Below(2'000)));
    DamageInCalm();
    is_repaired = AwaitRepair();
  }
  if (is_repaired && run_.world.Stream("stalled leader").Chance(1, 8)) StallAppendsOfLeader();
  if (!is_repaired && !run_.record.failed()) CheckTablesRemain();
  return cluster_.Finish(writes_, acknowledged_.size());
}

// --- Faults.

void RepairWorld::DamageAmidFaults() {
  const bool hits_logs = run_.random.Chance(1, 3);
  if (!run_.faults.Begin(hits_logs ? "damage to all logs" : "damage to tables")) return;
  // A second blow could hit what the first one has spared.
  if (std::exchange(has_damaged_, true)) return;
  hits_logs ? DamageLogs() : DamageTables();
  if (run_.random.Chance(1, 2)) CutPower();
}

void RepairWorld::DamageInCalm() {
  const uint64_t kind = run_.random.Below(9);
  if (kind >= 6) return DamageBesideLaggard();
  if (kind == 0) return FailReadsForAWhile();
  if (kind == 1) {
    spared_.reset();
    for (NodeIndex node = 0; node < run_.host->size(); ++node) damage_.HitTables(node);
    return CutPower();
  }
  if (kind == 2) {
    DamageLogs();
  } else {
    DamageTables();
  }
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    if (kind == 3 && node != spared_) damage_.HitLog(node);
    if (kind == 4) damage_.HitIdentity(node);
  }
  if (run_.random.Chance(1, 2)) CutPower();
}

// The only sound machine lacks the newest entries, so it cannot win an election.
void RepairWorld::DamageBesideLaggard() {
  const NodeIndex laggard = spared_.value_or(0);
  run_.network.Isolate(laggard, run_.host->size(), true);
  RunFor(milliseconds(run_.random.Between(50, 1'500)));
  is_writing_ = false;
  const bool hits_logs = run_.random.Chance(1, 2);
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    if (node != laggard) hits_logs ? damage_.HitLog(node) : damage_.HitTables(node);
  }
  CutPower();
  run_.network.Isolate(laggard, run_.host->size(), false);
  // This machine may have the only other copy of a lost entry.
  const NodeIndex late = (laggard + 1) % run_.options.nodes;
  run_.network.Isolate(late, run_.host->size(), true);
  RunFor(seconds(4));
  run_.network.Isolate(late, run_.host->size(), false);
}

// Spares one machine that has a state of every shard, and does nothing if there is none.
void RepairWorld::DamageTables() {
  std::vector<NodeIndex> whole;
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    const auto has_state = [&](ShardId shard) {
      const auto replica = run_.host->ReplicaOf(node, shard);
      return replica.has_value() && !replica->failed && !replica->raft.applied.is_none();
    };
    if (std::ranges::all_of(cluster_.shards().Groups(), has_state)) whole.push_back(node);
  }
  if (whole.empty()) return;
  spared_ = run_.random.Pick(whole);
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    if (node != spared_) damage_.HitTables(node);
  }
}

void RepairWorld::DamageLogs() {
  for (NodeIndex node = 0; node < run_.host->size(); ++node) damage_.HitLog(node);
}

void RepairWorld::FailReadsForAWhile() {
  run_.record.Trace("reads fail on all machines");
  const auto per_million = run_.random.Pick<uint32_t>({20'000, 300'000, 1'000'000});
  for (const auto& machine : run_.host->machines()) machine->disk().SetErrors(per_million, 0, 0);
  RunFor(milliseconds(run_.random.Between(500, 6'000)));
  for (const auto& machine : run_.host->machines()) machine->disk().SetErrors(0, 0, 0);
  run_.record.Trace("reads work again");
}

// The machine without a replica gets no appends, so at first it seems to be a good relay.
void RepairWorld::StallAppendsOfLeader() {
  const ShardId shard = run_.random.Pick(cluster_.shards().Groups());
  const std::optional<NodeIndex> leader = run_.host->LeaderOf(shard);
  if (!leader.has_value()) return;
  for (NodeIndex peer = 0; peer < run_.host->size(); ++peer) {
    const bool is_busy = run_.host->ReplicaOf(peer, shard).has_value();
    if (peer != leader) run_.network.LimitSize(*leader, peer, {.bytes = 1'400, .is_busy = is_busy});
  }
  RunFor(kStallNoticedAfter + seconds(2));
  if (run_.host->LeaderOf(shard) == leader)
    run_.record.Fail("liveness: a node whose appends do not arrive keeps its leadership");
}

void RepairWorld::CutPower() {
  for (NodeIndex node = 0; node < run_.host->size(); ++node) run_.nemesis->Crash(node, true);
}

void RepairWorld::KeepWriting() {
  if (!is_writing_) return;
  Put();
  run_.After(run_.random.Exponential(milliseconds(40)), [this] { KeepWriting(); });
}

void RepairWorld::Put() {
  const auto at = static_cast<NodeIndex>(run_.random.Below(run_.host->size()));
  if (run_.host->node(at) == nullptr) return;
  const kv::Put put{.key = "key" + std::to_string(++writes_),
                    .value = std::to_string(run_.random.Next())};
  node::WriteRequest request;
  request.context.deadline = run_.host->machine(at).clock().Now() + seconds(1);
  request.command = MakeBytes(kv::EncodeCommand({.operation = put}));
  run_.host->node(at)->Write(std::move(request), [this, put](const node::WriteReply& reply) {
    if (reply.error.ok() && reply.result.code == kv::ResultCode::kOk)
      acknowledged_[put.key] = put.value;
  });
}

// Takes one step of a move: it adds a learner, or lets the learner replace a voter.
void RepairWorld::Move(ShardId shard) {
  const std::optional<NodeIndex> leader = run_.host->LeaderOf(shard);
  if (!leader.has_value()) return;
  const raft::Configuration now = run_.host->ReplicaOf(*leader, shard)->raft.configuration;
  raft::ConfigurationChange change;
  if (now.learners.empty()) {
    for (NodeIndex node = 0; node < run_.host->size(); ++node) {
      if (!HasMemberOn(now.voters, NodeOf(node))) change.add_learners = {NodeOf(node)};
    }
  } else {
    change.add_voters = {now.learners.front().node};
    change.remove = {run_.random.Pick(now.voters).node};
  }
  run_.host->node(*leader)->ChangeMembership(shard, change, [](const absl::Status&) {});
}

// Only a leader sends copies, so a learner with the only sound tables helps once its move has
// ended.
void RepairWorld::FinishMovesToSparedMachine() {
  for (const ShardId shard : cluster_.shards().Groups()) {
    const auto replica = run_.host->ReplicaOf(*spared_, shard);
    if (replica.has_value() && HasMemberOn(replica->raft.configuration.learners, NodeOf(*spared_)))
      Move(shard);
  }
}

// --- Checks.

void RepairWorld::OnLogged(NodeIndex node, std::string_view event) {
  // Each log has lost one batch at most, and no node goes back in time.
  if (event == "log_group_suspect" || event == "replica_repair_step") {
    run_.record.Fail("node " + std::to_string(node) + " logs " + std::string(event) +
                     ", although every replica can know its term and its vote");
  }
}

// The running cluster must find damaged tables by itself. A restart then finds all other damage.
bool RepairWorld::AwaitRepair() {
  RunFor(seconds(1));
  is_writing_ = false;
  if (WhatHasFailed().empty() && !damage_.WhatRemains().empty())
    run_.record.Mark("repair.found_by_scrub_alone");
  if (!AwaitNoFailure(/*with_unread_damage=*/true)) return false;
  CutPower();
  if (!AwaitNoFailure(/*with_unread_damage=*/false)) return false;
  cluster_.Settle();
  cluster_.Await([this] { return WhatKeyIsMissing(); });
  const size_t before = acknowledged_.size();
  cluster_.Await([&] {
    Put();
    return acknowledged_.size() > before + 8 ? ""
                                             : "liveness: the repaired cluster takes no writes";
  });
  return !run_.record.failed();
}

bool RepairWorld::AwaitNoFailure(bool with_unread_damage) {
  Duration hopeful_at = run_.world.now();
  bool is_hopeless = false;
  cluster_.Await([&]() -> std::string {
    const auto is_beyond = [this](ShardId shard) { return IsBeyondRepair(shard); };
    if (std::ranges::none_of(cluster_.shards().Groups(), is_beyond)) hopeful_at = run_.world.now();
    is_hopeless = run_.world.now() > hopeful_at + kHopelessFor;
    std::string lack = WhatHasFailed();
    if (lack.empty() && with_unread_damage && spared_.has_value()) {
      lack = damage_.WhatRemains();
      if (!lack.empty()) FinishMovesToSparedMachine();
    }
    return is_hopeless || lack.empty() ? "" : "liveness: " + lack;
  });
  return !is_hopeless && !run_.record.failed();
}

std::string RepairWorld::WhatHasFailed() const {
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    const std::string name = "node " + std::to_string(node);
    if (run_.host->node(node) == nullptr) return name + " is down";
    node::NodeStatus status = run_.host->node(node)->Status();
    if (status.metadata.replica.has_value()) status.replicas.push_back(*status.metadata.replica);
    for (const node::ReplicaStatus& replica : status.replicas) {
      if (replica.failed)
        return name + " does not repair shard " + ToString(replica.shard) + ": " + replica.failure;
    }
  }
  return "";
}

// Whether no member has sound tables, or the logs do not reach back to them. The spared machine may
// have lagged, or its replica may have moved to a machine with damage.
bool RepairWorld::IsBeyondRepair(ShardId shard) const {
  std::vector<node::ReplicaStatus> replicas;
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    const std::optional<node::ReplicaStatus> replica = run_.host->ReplicaOf(node, shard);
    if (!replica.has_value()) continue;
    if (replica->failed && (node == spared_ || !replica->still_votes)) return false;
    replicas.push_back(*replica);
  }
  return LacksSoundTables(replicas);
}

std::string RepairWorld::WhatKeyIsMissing() {
  const SimDisk::Inspection inspection;
  std::map<std::string, std::string> missing = acknowledged_;
  for (const sharding::ShardDescriptor& shard : cluster_.shards().all()) {
    const std::optional<NodeIndex> leader = run_.host->LeaderOf(shard.shard);
    if (!leader.has_value()) continue;
    for (const auto& [dir, engine] : run_.host->engines(*leader).open()) {
      if (ShardOfState(dir) != shard.shard) continue;
      std::erase_if(missing, [&, rows = engine](const auto& put) {
        if (!shard.slot_range.Contains(sharding::SlotOf(put.first))) return false;
        const std::optional<std::string> row = rows->Get(kv::DataRowKey(0, put.first)).value();
        return row.has_value() && kv::DecodeDataRow(*row).value().value == put.second;
      });
    }
  }
  return missing.empty() ? "" : "the repair has lost " + missing.begin()->first;
}

void RepairWorld::CheckTablesRemain() {
  run_.record.Mark("repair.beyond_the_cluster");
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    for (const ShardId shard : cluster_.shards().Groups()) {
      const std::optional<node::ReplicaStatus> replica = run_.host->ReplicaOf(node, shard);
      if (!replica.has_value() || !replica->failed || !IsBeyondRepair(shard)) continue;
      if (run_.host->machine(node).disk().FilesBelow("/data/shards/" + ToString(shard)).empty())
        run_.record.Fail("node " + std::to_string(node) + " has deleted tables that are needed");
    }
  }
}

}  // namespace

RunResult RunRepairWorld(const RunRequest& request) { return RepairWorld(request).Run(); }

std::span<const std::string_view> RequiredRepairMarks() { return kRepairMarks; }

}  // namespace flotilla::simulation
