#include "tests/simulation/rollback/rollback_world.h"

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <numeric>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "backup/rebuilt_shard.h"
#include "base/status_macros.h"
#include "kv/command.h"
#include "kv/metadata/metadata.h"
#include "kv/rows/rows.h"
#include "node/state/peer_file.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/replica_facts.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::string_view kRollbackMarks[] = {
    "log.replica_contradicted",      "log.replica_kept",        "rollback.key_only_kept",
    "rollback.nothing_missing",      "rollback.split_was_lost", "rollback.witness_removed",
    "rollback.move_was_lost",        "log.shard_map_corrected", "log.directory_update_refused",
    "rollback.lost_child_destroyed",
};

// It covers the 30 s until a failed replica is reopened, and several snapshots.
constexpr Duration kRollbackLimit = seconds(120);
// Within this time after the last write, every replica has stored that it is committed.
constexpr Duration kCommitSavedWithin = seconds(2);

constexpr Duration kRevisionsSkippedWithin = seconds(5);

// Takes the cluster world's options, with every shard on every node and disks that lose nothing.
ClusterWorldOptions DrawRollbackOptions(const RunRequest& request) {
  Random random = SimWorld(request.seed).Stream("options");
  ClusterWorldOptions options = ClusterWorldOptions::Draw(random);
  options.skipped_faults = request.skipped_faults;
  if (random.Chance(1, 2)) options.DrawScrubbing(random);
  options.node.replicas = options.nodes = random.Chance(1, 5) ? 5 : 3;
  options.spares = 1;
  options.clients = 0;
  options.machine.disk.stall = 0;
  options.engine.stall_one_in_writes = options.engine.fail_one_in_flushes = 0;
  options.nemesis.disk_errors = {};
  options.node.balance = false;
  options.node.split_bytes = options.node.split_load = 0;
  options.node.limits = {};
  // A shard that has skipped revisions writes entries until it has trimmed the record of that.
  options.node.history_retention = seconds(10);
  options.node.snapshot_bytes_per_second *= 16;
  return options;
}

class RollbackWorld {
 public:
  explicit RollbackWorld(const RunRequest& request);

  RunResult Run();

 private:
  using Nodes = std::vector<NodeIndex>;
  using Leaders = std::map<ShardId, node::ReplicaStatus>;
  enum class Members : uint8_t { kStay, kMoveToSpare, kRemoveWitness };

  void RunFor(Duration time);
  // Runs until `lack` returns an empty text. After kRollbackLimit, the text is the run's failure.
  void Await(const std::function<std::string()>& lack);
  void SendAway(const Nodes& nodes);
  void BringBack(const Nodes& nodes);
  // Writes, splits and changes leaders for a while.
  void Work(const Nodes& nodes, Duration most, Members members = Members::kStay);
  void Put(NodeIndex at, const std::string& key);
  void MoveToSpare(const node::ReplicaStatus& leader);
  void Change(const node::ReplicaStatus& leader, const Leaders& leaders, Members members);
  // Lets the replicas store what is committed. The writes so far must then never be deleted.
  void Rest();
  void DestroyChildOfLostSplit(const Leaders& lost_leaders, const Leaders& leaders,
                               uint64_t writes_before);
  void Heal();
  void AcceptRollbackIfNeeded();

  Leaders LeadersAmong(const Nodes& nodes) const;
  void MarkSidesWithoutCommonMember(const Nodes& nodes, const Leaders& others);
  std::string WhatShardsLack() const;
  std::string WhatReplicaLacks(const node::ReplicaStatus& leader, NodeIndex node) const;
  std::string WhatMapLacks(const Leaders& leaders, NodeIndex node) const;
  void DropServed(std::set<std::string>& keys) const;
  absl::Status DropKept(NodeIndex node, std::set<std::string>& keys);
  void CheckKeys();
  void CheckVersions(const std::set<std::string>& lost);

  ClusterRun run_;
  Nodes all_;
  NodeIndex victim_ = 0;
  Nodes witnesses_;
  // Whether the lost history may go on until only witnesses are members.
  const bool drops_common_members_ = run_.random.Chance(1, 6);
  bool has_faults_ = false;
  bool have_members_changed_ = false;
  ShardId destroyed_;
  uint64_t writes_ = 0;
  uint64_t next_child_ = 100;
  std::map<std::string, uint64_t> acknowledged_;  // with their versions
  std::set<std::string> owed_;
};

RollbackWorld::RollbackWorld(const RunRequest& request)
    : run_(request.seed, DrawRollbackOptions(request), request.trace),
      all_(run_.options.machines()) {
  std::iota(all_.begin(), all_.end(), 0);
  const auto on_stop = [this](NodeIndex node, const absl::Status& why) {
    if (!run_.HasBadDisk(node)) {
      return run_.record.Fail("node " + std::to_string(node) +
                              " stopped itself: " + why.ToString());
    }
    run_.world.AtEndOfEvent([this, node, life = run_.host->machine(node).life()] {
      if (run_.host->machine(node).life() == life) run_.nemesis->Crash(node, false);
    });
  };
  run_.host = std::make_unique<ClusterHost>(run_.world, run_.network, run_.record,
                                            ClusterHostOptions{.initial_nodes = run_.options.nodes,
                                                               .spares = run_.options.spares,
                                                               .machine = run_.options.machine,
                                                               .node = run_.options.node,
                                                               .engine = run_.options.engine,
                                                               .checks_messages = false,
                                                               .logs_may_fork = true},
                                            ClusterHost::Events{.died =
                                                                    [this](NodeIndex node) {
                                                                      if (has_faults_)
                                                                        run_.nemesis->OnDeath(node);
                                                                    },
                                                                .stopped = on_stop});
  run_.MakeNemesis(
      run_.options.nemesis, [this](NodeIndex node) { run_.host->Start(node); },
      [] { return Nodes(); });
}

RunResult RollbackWorld::Run() {
  Nodes order(all_.begin(), all_.end() - 1);
  run_.random.Shuffle(order);
  // Each half forms a majority with the victim. The spare node is one more witness.
  order.push_back(all_.back());
  const auto middle = order.begin() + run_.options.nodes / 2;
  victim_ = *middle;
  const Nodes absent(order.begin(), middle);
  witnesses_.assign(middle + 1, order.end());
  SimMachine& machine = run_.host->machine(victim_);

  Await([this] { return WhatShardsLack(); });
  Work(all_, seconds(2));
  // Nodes that leave after the image may notice later that the victim has gone back in time.
  const bool leave_first = run_.random.Chance(3, 4);
  if (leave_first) SendAway(absent);
  Work(all_, seconds(2));
  const SimDirTree image = machine.disk().TakeImage();
  Work(all_, seconds(1));
  if (!leave_first) SendAway(absent);
  Work(Nodes(middle, order.end()), seconds(drops_common_members_ ? 20 : 6),
       drops_common_members_ || run_.random.Chance(1, 3) ? Members::kMoveToSpare : Members::kStay);
  Rest();

  const Leaders lost_leaders = LeadersAmong(Nodes(middle, order.end()));
  const uint64_t writes_before = writes_;
  SendAway(witnesses_);
  machine.Kill();
  machine.disk().RestoreImage(image);
  run_.record.Trace("node " + std::to_string(victim_) + " goes back in time");
  BringBack(Nodes(order.begin(), middle + 1));
  Work(Nodes(order.begin(), middle + 1), seconds(run_.random.Chance(1, 2) ? 3 : 12),
       Members::kRemoveWitness);
  Rest();

  MarkSidesWithoutCommonMember(Nodes(order.begin(), middle + 1), lost_leaders);
  if (!have_members_changed_ && run_.random.Chance(1, 2)) {
    DestroyChildOfLostSplit(lost_leaders, LeadersAmong(Nodes(order.begin(), middle + 1)),
                            writes_before);
  }
  BringBack(witnesses_);
  if (run_.random.Chance(1, 2)) {
    has_faults_ = true;
    run_.network.SetAllLinks(run_.options.links);
    run_.faults.Start();
    RunFor(run_.options.safety_time / 2);
  }
  Heal();
  if (have_members_changed_) AcceptRollbackIfNeeded();
  Await([this] { return WhatShardsLack(); });
  if (!run_.record.failed()) CheckKeys();
  // The processes end while all that they call still exists.
  for (const auto& each : run_.host->machines()) each->Kill();
  return run_.Result(writes_, acknowledged_.size());
}

void RollbackWorld::RunFor(Duration time) {
  const Duration end = run_.world.now() + time;
  run_.world.At(end, EventKind::kWorld, kWorldNode, [] {});
  while (!run_.record.failed() && run_.world.now() < end) run_.world.Step();
}

void RollbackWorld::Await(const std::function<std::string()>& lack) {
  const Duration end = run_.world.now() + kRollbackLimit;
  for (; !run_.record.failed(); RunFor(milliseconds(100))) {
    BringBack(all_);
    const std::string what = lack();
    if (what.empty()) return;
    if (run_.world.now() >= end) return run_.record.Fail("liveness: " + what);
  }
}

// A frozen node returns with the leaderships and the terms that it had.
void RollbackWorld::SendAway(const Nodes& nodes) {
  for (const NodeIndex node : nodes) {
    SimMachine& machine = run_.host->machine(node);
    const uint64_t how = run_.random.Below(4);
    run_.record.Trace("node " + std::to_string(node) + " leaves in way " + std::to_string(how));
    if (how == 0) machine.Kill();
    if (how == 1) machine.PowerOff(CrashModel());
    if (how == 2) machine.executor().Stall(run_.world.now() + kRollbackLimit);
    for (const NodeIndex peer : all_) {
      if (peer == node) continue;
      run_.network.Block(node, peer, true);
      run_.network.Block(peer, node, true);
    }
  }
}

void RollbackWorld::BringBack(const Nodes& nodes) {
  const bool is_whole = nodes == witnesses_ || nodes == all_;
  for (const NodeIndex node : nodes) {
    for (const NodeIndex peer : is_whole ? all_ : nodes) {
      if (peer == node) continue;
      run_.network.Block(node, peer, false);
      run_.network.Block(peer, node, false);
    }
    run_.After({}, [this, node] {
      SimMachine& machine = run_.host->machine(node);
      machine.running() ? machine.executor().Stall(run_.world.now()) : run_.host->Start(node);
    });
  }
}

void RollbackWorld::Work(const Nodes& nodes, Duration most, Members members) {
  const Duration end = run_.world.now() + Duration(run_.random.Below(most.count()));
  // With few writes the logs of both histories stay short, and may end anywhere.
  const Duration pause = milliseconds(run_.random.Pick<int>({10, 50, 1000}));
  const bool changes_often = members == Members::kMoveToSpare ||
                             (members == Members::kRemoveWitness && drops_common_members_);
  const bool changes = changes_often || run_.random.Chance(1, 2);
  while (!run_.record.failed() && run_.world.now() < end) {
    Put(run_.random.Pick(nodes), "key" + std::to_string(++writes_));
    if (changes && run_.random.Below(changes_often ? 250 : 1000) <
                       static_cast<uint64_t>(pause / milliseconds(1))) {
      const Leaders leaders = LeadersAmong(nodes);
      const auto chosen = static_cast<int>(run_.random.Below(leaders.size() + 1));
      const auto leader = std::next(leaders.begin(), chosen);
      if (leader != leaders.end()) Change(leader->second, leaders, members);
    }
    RunFor(run_.random.Exponential(pause));
  }
}

void RollbackWorld::Put(NodeIndex at, const std::string& key) {
  if (run_.host->node(at) == nullptr) return;
  node::WriteRequest request;
  request.context.deadline = run_.host->machine(at).clock().Now() + seconds(1);
  request.command = MakeBytes(kv::EncodeCommand({.operation = kv::Put{.key = key, .value = "1"}}));
  run_.host->node(at)->Write(std::move(request), [this, key](const node::WriteReply& reply) {
    if (reply.error.ok() && reply.result.code == kv::ResultCode::kOk) {
      acknowledged_[key] = reply.result.version;
    }
  });
}

void RollbackWorld::Change(const node::ReplicaStatus& leader, const Leaders& leaders,
                           Members members) {
  node::Node& node = *run_.host->node(MachineOf(leader.raft.self.node));
  const uint64_t what = run_.random.Below(3);
  if (what == 0 && leader.shard != kv::kMetadataShard) {
    const sharding::Slot at{static_cast<uint16_t>(
        run_.random.Between(leader.slot_range.first.value, leader.slot_range.last.value))};
    // The metadata shard of either history may choose the child's id.
    if (leaders.contains(kv::kMetadataShard) && run_.random.Chance(1, 2)) {
      return run_.host->node(MachineOf(leaders.at(kv::kMetadataShard).raft.self.node))
          ->BeginOperation(sharding::SplitShard{leader.shard, at}, [](const auto&) {});
    }
    node.SplitShard(
        leader.shard,
        {.child = ShardId(next_child_++), .at = at, .shard_version = leader.shard_version},
        [](const absl::Status&) {});
  } else if (members == Members::kMoveToSpare) {
    MoveToSpare(leader);
  } else if (what == 1 && members == Members::kRemoveWitness) {
    have_members_changed_ = true;
    node.ChangeMembership(leader.shard, {.remove = {NodeOf(run_.random.Pick(witnesses_))}},
                          [this](const absl::Status& status) {
                            if (status.ok()) run_.record.Mark("rollback.witness_removed");
                          });
  } else {
    node.TransferLeadership(leader.shard, run_.random.Pick(leader.raft.configuration.voters).node,
                            [](const absl::Status&) {});
  }
}

// Takes one step. If the spare replaces an absent node, both histories get a majority.
void RollbackWorld::MoveToSpare(const node::ReplicaStatus& leader) {
  const raft::Configuration& now = leader.raft.configuration;
  const NodeId spare = NodeOf(all_.back());
  have_members_changed_ = true;
  raft::ConfigurationChange change{.add_learners = {spare}};
  if (HasMemberOn(now.voters, spare)) {
    // The victim leaves first, because a majority must remain without its disk.
    const NodeId node = HasMemberOn(now.voters, NodeOf(victim_))
                            ? NodeOf(victim_)
                            : run_.random.Pick(now.voters).node;
    if (!drops_common_members_ || std::ranges::count(witnesses_, MachineOf(node)) > 0) return;
    change = {.remove = {node}};
  } else if (!now.learners.empty()) {
    change = {.add_voters = {spare}, .remove = {run_.random.Pick(now.voters).node}};
  }
  run_.host->node(MachineOf(leader.raft.self.node))
      ->ChangeMembership(leader.shard, change,
                         [this, ends = !now.learners.empty()](const absl::Status& status) {
                           if (status.ok() && ends) run_.record.Mark("rollback.move_was_lost");
                         });
}

void RollbackWorld::Rest() {
  for (const auto& [key, version] : acknowledged_) owed_.insert(key);
  RunFor(kCommitSavedWithin);
}

// No leader will ever replace such a replica, so its node must find out that it is not needed.
void RollbackWorld::DestroyChildOfLostSplit(const Leaders& lost_leaders, const Leaders& leaders,
                                            uint64_t writes_before) {
  for (uint64_t write = writes_before + 1; write <= writes_; ++write) {
    // A split is lost for certain once the other side has written to the child's slots.
    const std::string key = "key" + std::to_string(write);
    if (!acknowledged_.contains(key)) continue;
    for (const auto& [shard, child] : lost_leaders) {
      if (shard == kv::kMetadataShard || leaders.contains(shard) ||
          !child.slot_range.Contains(sharding::SlotOf(key))) {
        continue;
      }
      SimMachine& machine = run_.host->machine(witnesses_.front());
      machine.Kill();
      if (!machine.disk().RemoveTree("/data/shards/" + ToString(shard)).ok()) return;
      run_.record.Mark("rollback.lost_child_destroyed");
      destroyed_ = shard;
      owed_.clear();
      return;
    }
  }
}

void RollbackWorld::Heal() {
  has_faults_ = run_.safety_phase = false;
  run_.nemesis->Stop();
  run_.nemesis->HealNetwork();
  run_.network.SetAllLinks(LinkOptions());
  for (const auto& machine : run_.host->machines()) {
    machine->clock().SetRate(1'000'000);
    machine->SurviveCalls();
    machine->disk().SetCapacity(UINT64_MAX);
  }
  run_.record.Trace("healed");
}

// A shard whose voters have changed may need the victim's vote, which only an operator can give it
// back.
void RollbackWorld::AcceptRollbackIfNeeded() {
  BringBack(all_);
  RunFor(kRollbackLimit / 4);
  const node::Node* const node = run_.host->node(victim_);
  if (node == nullptr || !node->Status().went_back_in_time) return;
  run_.record.Mark("rollback.accepted_by_operator");
  SimMachine& machine = run_.host->machine(victim_);
  machine.Kill();
  const absl::Status written =
      ReplaceFileDurably(machine.disk(), JoinPath("/data", node::kAcceptRollbackFile), "");
  if (!written.ok()) run_.record.Fail(written.ToString());
}

// --- Checks.

RollbackWorld::Leaders RollbackWorld::LeadersAmong(const Nodes& nodes) const {
  Leaders leaders;
  for (const NodeIndex node : nodes) {
    if (run_.host->node(node) == nullptr) continue;
    node::NodeStatus status = run_.host->node(node)->Status();
    if (status.metadata.replica.has_value()) status.replicas.push_back(*status.metadata.replica);
    for (const node::ReplicaStatus& replica : status.replicas) {
      if (replica.raft.role == raft::Role::kLeader) leaders[replica.shard] = replica;
    }
  }
  return leaders;
}

void RollbackWorld::MarkSidesWithoutCommonMember(const Nodes& nodes, const Leaders& others) {
  for (const auto& [shard, leader] : LeadersAmong(nodes)) {
    if (!others.contains(shard)) continue;
    const std::vector<raft::Member> theirs = others.at(shard).raft.configuration.AllMembers();
    const auto is_common = [&](const raft::Member& own) { return HasMemberOn(theirs, own.node); };
    if (std::ranges::none_of(leader.raft.configuration.AllMembers(), is_common)) {
      run_.record.Mark("rollback.no_common_member");
    }
  }
}

std::string RollbackWorld::WhatShardsLack() const {
  const Leaders leaders = LeadersAmong(all_);
  if (!leaders.contains(kv::kMetadataShard)) return "the metadata shard has no leader";
  std::vector<int> owners(sharding::kSlotCount);
  for (const auto& [shard, leader] : leaders) {
    const raft::Configuration& members = leader.raft.configuration;
    if (members.IsJoint() || !members.returning.empty()) {
      return "shard " + ToString(shard) + " is not repaired";
    }
    for (const NodeIndex node : all_) {
      if (std::string lack = WhatReplicaLacks(leader, node); !lack.empty()) return lack;
    }
    if (shard == kv::kMetadataShard) continue;
    for (int slot = leader.slot_range.first.value; slot <= leader.slot_range.last.value; ++slot) {
      ++owners[slot];
    }
  }
  if (std::ranges::count(owners, 1) != sharding::kSlotCount) {
    return "a slot has no leader, or more than one";
  }
  for (const NodeIndex node : all_) {
    if (run_.host->node(node) == nullptr) return "node " + std::to_string(node) + " is down";
    for (const node::ReplicaStatus& replica : run_.host->node(node)->Status().replicas) {
      // A replica that has never received a state cannot tell which split it stems from.
      const bool is_empty = replica.shard_version == 0 && !replica.failed;
      if (leaders.contains(replica.shard) || is_empty) continue;
      return "shard " + ToString(replica.shard) + " stays on node " + std::to_string(node) +
             " without a leader";
    }
    if (std::string lack = WhatMapLacks(leaders, node); !lack.empty()) return lack;
  }
  return "";
}

// Clients route by this map, and so does the node itself where it has no replica.
std::string RollbackWorld::WhatMapLacks(const Leaders& leaders, NodeIndex node) const {
  const std::string name = "the shard map of node " + std::to_string(node);
  const auto map = run_.host->node(node)->ShardMap();
  for (const auto& [descriptor, route] : map) {
    const std::string shard = "shard " + ToString(descriptor.shard);
    const auto found = leaders.find(descriptor.shard);
    if (found == leaders.end()) return name + " keeps " + shard;
    const node::ReplicaStatus& leader = found->second;
    std::vector<NodeId> voters;
    for (const raft::Member& voter : leader.raft.configuration.voters) voters.push_back(voter.node);
    if (descriptor.version != leader.shard_version || descriptor.slot_range != leader.slot_range ||
        route.leader != leader.raft.self.node ||
        !std::ranges::is_permutation(route.voters, voters)) {
      return name + " is wrong about " + shard;
    }
  }
  return map.size() + 1 == leaders.size() ? "" : name + " lacks a shard";
}

std::string RollbackWorld::WhatReplicaLacks(const node::ReplicaStatus& leader,
                                            NodeIndex node) const {
  const std::string name = "shard " + ToString(leader.shard) + " on node " + std::to_string(node);
  const std::optional<node::ReplicaStatus> replica = run_.host->ReplicaOf(node, leader.shard);
  if (!HasMemberOn(leader.raft.configuration.AllMembers(), NodeOf(node))) {
    // A replica counts as failed while it is moved to kept/.
    const bool stays = replica.has_value() && (replica->shard_version != 0 || replica->failed);
    return stays ? name + " stays after its removal" : "";
  }
  if (!replica.has_value() || replica->failed || replica->raft.leader != leader.raft.self) {
    return name + " does not follow its leader";
  }
  // A scrub's entries may be on their way.
  const bool keeps_up = std::ranges::any_of(leader.raft.peers, [&](const raft::PeerProgress& peer) {
    return peer.member == replica->raft.self && peer.match >= leader.raft.commit;
  });
  const bool has_applied = replica->raft.applied >= leader.raft.commit;
  return (keeps_up || replica->raft.self == leader.raft.self) && has_applied ? "" : name + " lags";
}

void RollbackWorld::DropServed(std::set<std::string>& keys) const {
  const SimDisk::Inspection inspection;
  for (const auto& [shard, leader] : LeadersAmong(all_)) {
    if (shard == kv::kMetadataShard) continue;
    for (const auto& [dir, engine] : run_.host->engines(MachineOf(leader.raft.self.node)).open()) {
      if (ShardOfState(dir) != shard) continue;
      std::erase_if(keys, [&, &slots = leader.slot_range, rows = engine](const std::string& key) {
        return slots.Contains(sharding::SlotOf(key)) &&
               rows->Get(kv::DataRowKey(0, key)).value().has_value();
      });
    }
  }
}

// Reads the replicas that the node reports, as the CLI would after a power cut.
absl::Status RollbackWorld::DropKept(NodeIndex node, std::set<std::string>& keys) {
  const std::unique_ptr<SimDisk> disk =
      run_.host->machine(node).disk().CloneAfterCrash(1, CrashModel::LoseAllUnsynced());
  storage::MapEngineSource engines({.fail_one_in_flushes = 0}, {.disk = *disk}, Random(1));
  backup::DirStore no_store(*disk, "/");
  for (const storage::KeptReplica& kept : run_.host->node(node)->Status().kept) {
    if (kept.description.cause != storage::KeepCause::kContradicted) {
      return absl::InternalError("only a scrub has noticed the fork of " + kept.dir);
    }
    if (kept.description.shard == destroyed_) continue;
    FLOTILLA_ASSIGN_OR_RETURN(
        const auto shard,
        backup::RebuiltShard::FromKept({no_store, *disk, engines, "/scratch"}, kept.dir));
    if (!run_.host->LeaderOf(kept.description.shard)) run_.record.Mark("rollback.split_was_lost");
    FLOTILLA_RETURN_IF_ERROR(shard->ForEachKey("key", [&](auto, std::string_view key, const auto&) {
      if (keys.erase(std::string(key)) > 0) run_.record.Mark("rollback.key_only_kept");
      return absl::OkStatus();
    }));
  }
  return absl::OkStatus();
}

void RollbackWorld::CheckKeys() {
  std::set<std::string> missing = owed_;
  DropServed(missing);
  if (missing.empty()) run_.record.Mark("rollback.nothing_missing");
  const std::set<std::string> lost = missing;
  for (const NodeIndex node : all_) {
    if (const absl::Status read = DropKept(node, missing); !read.ok()) {
      return run_.record.Fail("kept replica on node " + std::to_string(node) + ": " +
                              read.ToString());
    }
  }
  if (!missing.empty()) {
    return run_.record.Fail("the last copy of " + *missing.begin() + " in slot " +
                            std::to_string(sharding::SlotOf(*missing.begin()).value) +
                            " was deleted, of " + std::to_string(missing.size()) + " such keys");
  }
  CheckVersions(lost);
}

// A client may hold the version of a lost write, as a fencing token or a watch's cursor.
void RollbackWorld::CheckVersions(const std::set<std::string>& lost) {
  const std::map<std::string, uint64_t> before = std::exchange(acknowledged_, {});
  // The nodes that have kept the replicas tell the shards by themselves.
  RunFor(kRevisionsSkippedWithin);
  Await([&]() -> std::string {
    for (const std::string& key : lost) {
      if (acknowledged_.contains(key)) continue;
      Put(run_.random.Pick(all_), key);
    }
    return acknowledged_.size() < lost.size() ? "a lost key cannot be written again" : "";
  });
  for (const auto& [key, version] : acknowledged_) {
    if (!lost.contains(key) || version > before.at(key)) continue;
    return run_.record.Fail("the version of " + key + " went back from " +
                            std::to_string(before.at(key)) + " to " + std::to_string(version));
  }
  acknowledged_ = before;
}

}  // namespace

RunResult RunRollbackWorld(const RunRequest& request) { return RollbackWorld(request).Run(); }

std::span<const std::string_view> RequiredRollbackMarks() { return kRollbackMarks; }

}  // namespace flotilla::simulation
