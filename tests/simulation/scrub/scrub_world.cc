#include "tests/simulation/scrub/scrub_world.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "kv/cluster_version.h"
#include "kv/command.h"
#include "kv/rows/rows.h"
#include "tests/simulation/cluster/cluster_world.h"
#include "tests/simulation/cluster/world/replica_facts.h"
#include "tests/simulation/scrub/row_damage.h"
#include "tests/simulation/store/store_world.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::string_view kScrubMarks[] = {
    "log.divergence_undecidable", "log.scrub_finished", "log.shard_split",
    "log.snapshot_installed",     "scrub.alarm_stays",  "scrub.copies_repaired_one",
    "scrub.damage_copied",        "scrub.moved",        "scrub.outvoted",
    "scrub.damaged_copy_moved",
};

// These keys are written once. Each is damaged at most once, so only copies have equal damage.
constexpr int kKeysToDamage = 24;
// It covers the 30 s until a failed replica is reopened, the 15 s until a snapshot is given up, and
// several passes, which are at most 5 s apart.
constexpr Duration kScrubLimit = seconds(120);

// Takes the cluster world's options, with disks that may fill up but lose nothing.
ClusterWorldOptions DrawDamageOptions(const RunRequest& request) {
  Random random = SimWorld(request.seed).Stream("options");
  ClusterWorldOptions options = ClusterWorldOptions::Draw(random);
  options.skipped_faults = request.skipped_faults;
  options.DrawScrubbing(random);
  options.nodes = random.Chance(1, 5) ? 5 : 3;
  options.spares = 1;
  options.clients = 0;
  options.machine.disk.stall = 0;
  options.engine.stall_one_in_writes = 0;
  options.nemesis.disk_errors = {};
  options.node.balance = false;
  options.node.split_bytes = options.node.split_load = 0;
  options.node.limits = {};
  options.node.snapshot_bytes_per_second *= 16;
  options.node.supported_version =
      random.Chance(1, 8) ? kv::kVersionWithScrubbing : kv::kNewestClusterVersion;
  options.membership_interval = milliseconds(random.Chance(2, 3) ? random.Between(300, 3'000) : 0);
  return options;
}

class DamageWorld {
 public:
  explicit DamageWorld(const RunRequest& request);

  RunResult Run();

 private:
  using State = RowDamage::State;
  // A shard whose members all run, with one state each and no change under way.
  struct Settled {
    node::ReplicaStatus leader;
    std::vector<State*> states;  // the voters' come first
    size_t voters = 0;

    bool Differs() const;
    std::vector<uint64_t> Ids() const;
  };

  std::unique_ptr<ClusterHost> MakeHost();
  void AddFault(const std::string& name, Duration interval, void (DamageWorld::*fault)(Random&));
  void RunFor(Duration time);
  // Runs until `lack` returns an empty text. After kScrubLimit, the text is the run's failure.
  void Await(const std::function<std::string()>& lack);

  void Put(const std::string& key, std::function<void()> acknowledged);
  void WriteKeysToDamage();
  void KeepWriting();
  // The shard and the status of its leader; none while it has no leader.
  std::optional<node::ReplicaStatus> LeaderOf(ShardId shard) const;
  ShardId AnyShard(Random& random) const { return random.Pick(shards_.all()).shard; }
  bool Damage(State& state, Random& random);
  void DamageOn(NodeIndex node, Random& random);
  void DamageAny(Random& random);
  void Move(Random& random);
  void ContinueMove(const node::ReplicaStatus& leader, NodeId from);
  void Split(Random& random);
  void HandOver(Random& random);
  void Heal();

  void OnStopped(NodeIndex node, const absl::Status& why);
  void OnLogged(NodeIndex node, std::string_view event);
  void JudgeOutvoted(NodeIndex node);
  void Inspect();
  std::optional<Settled> SettledShard(ShardId shard) const;
  std::string WhatAlarmsLack() const;
  std::optional<Settled> AwaitPass(ShardId shard);
  void ExpectRepair(ShardId shard);
  void MoveDamagedCopy(ShardId shard);

  // Engines refer to it until the host is gone.
  RowDamage damage_;
  ClusterRun run_;
  KnownShards shards_{run_};
  Supervisor supervisor_{run_};
  std::vector<std::string> undamaged_rows_;
  // The safety phase damages at most so many rows more.
  uint64_t damage_left_ = 0;
  uint64_t children_ = 0;
  uint64_t writes_ = 0;
  uint64_t acknowledged_ = 0;
  std::set<std::pair<ShardId, ReplicaId>> outvoted_;
};

bool DamageWorld::Settled::Differs() const {
  const RowDamage::Damage first = states.front()->Visible();
  return std::ranges::any_of(states, [&](const State* state) { return state->Visible() != first; });
}

std::vector<uint64_t> DamageWorld::Settled::Ids() const {
  std::vector<uint64_t> ids;
  ids.reserve(states.size());
  for (const State* state : states) ids.push_back(state->id);
  return ids;
}

DamageWorld::DamageWorld(const RunRequest& request)
    : run_(request.seed, DrawDamageOptions(request), request.trace) {
  run_.host = MakeHost();
  run_.MakeNemesis(
      run_.options.nemesis, [this](NodeIndex node) { supervisor_.Restart(node); },
      [this] { return shards_.Leaders(); });
  AddFault("damage", run_.options.safety_time / 2, &DamageWorld::DamageAny);
  AddFault("move", run_.options.membership_interval, &DamageWorld::Move);
  AddFault("split", run_.options.safety_time / 3, &DamageWorld::Split);
  AddFault("hand-over", run_.options.transfer_interval, &DamageWorld::HandOver);
}

std::unique_ptr<ClusterHost> DamageWorld::MakeHost() {
  const ClusterWorldOptions& options = run_.options;
  return std::make_unique<ClusterHost>(
      run_.world, run_.network, run_.record,
      ClusterHostOptions{.initial_nodes = options.nodes,
                         .spares = options.spares,
                         .machine = options.machine,
                         .node = options.node,
                         .engine = options.engine},
      ClusterHost::Events{
          .died = [this](NodeIndex node) { run_.nemesis->OnDeath(node); },
          .stopped = [this](NodeIndex node, const absl::Status& why) { OnStopped(node, why); },
          .logged = [this](NodeIndex node, std::string_view event) { OnLogged(node, event); },
          .damage_rows = std::bind_front(&RowDamage::Wrap, &damage_)});
}

void DamageWorld::AddFault(const std::string& name, Duration interval,
                           void (DamageWorld::*fault)(Random&)) {
  run_.faults.Add(name, interval, [this, name, fault](Random& random) {
    if (run_.faults.Begin(name)) (this->*fault)(random);
  });
}

RunResult DamageWorld::Run() {
  Await([this] {
    shards_.LearnFirstShards();
    return shards_.all().empty() ? "liveness: no cluster is formed" : "";
  });
  WriteKeysToDamage();
  damage_left_ = run_.random.Between(0, 4);
  run_.network.SetAllLinks(run_.options.links);
  KeepWriting();
  run_.faults.Start();
  RunFor(run_.options.safety_time);
  Heal();
  Await([this] { return WhatAlarmsLack(); });
  if (!run_.record.failed()) ExpectRepair(AnyShard(run_.random));
  Await([this] { return WhatAlarmsLack(); });
  for (const sharding::ShardDescriptor& shard : std::vector(shards_.all())) {
    if (!run_.record.failed()) MoveDamagedCopy(shard.shard);
  }
  if (damage_.WasDamageCopied()) run_.record.Mark("scrub.damage_copied");
  // The processes end while all that they call still exists.
  for (const auto& machine : run_.host->machines()) machine->Kill();
  return run_.Result(writes_, acknowledged_);
}

void DamageWorld::RunFor(Duration time) {
  for (const Duration end = run_.world.now() + time;
       !run_.record.failed() && run_.world.now() < end; Inspect()) {
    const Duration until = run_.world.now() + milliseconds(100);
    run_.world.At(until, EventKind::kWorld, kWorldNode, [] {});
    while (!run_.record.failed() && run_.world.now() < until) run_.world.Step();
  }
}

void DamageWorld::Await(const std::function<std::string()>& lack) {
  const Duration end = run_.world.now() + kScrubLimit;
  for (; !run_.record.failed(); RunFor(milliseconds(100))) {
    for (NodeIndex node = 0; node < run_.host->size(); ++node) supervisor_.StartSoon(node);
    const std::string what = lack();
    if (what.empty()) return;
    if (run_.world.now() >= end) return run_.record.Fail(what);
  }
}

// --- Writes and faults.

void DamageWorld::Put(const std::string& key, std::function<void()> acknowledged) {
  const auto at = static_cast<NodeIndex>(run_.random.Below(run_.options.nodes));
  if (run_.host->node(at) == nullptr) return;
  node::WriteRequest request;
  request.context.deadline = run_.host->machine(at).clock().Now() + seconds(1);
  request.command = MakeBytes(
      kv::EncodeCommand({.operation = kv::Put{.key = key, .value = std::to_string(++writes_)}}));
  run_.host->node(at)->Write(std::move(request),
                             [this, done = std::move(acknowledged)](const node::WriteReply& reply) {
                               if (!reply.error.ok() || reply.result.code != kv::ResultCode::kOk)
                                 return;
                               ++acknowledged_;
                               done();
                             });
}

void DamageWorld::WriteKeysToDamage() {
  const auto unwritten = std::make_shared<std::set<std::string>>();
  for (int i = 0; i < kKeysToDamage; ++i) {
    const std::string key = "kept" + std::to_string(i);
    unwritten->insert(key);
    undamaged_rows_.push_back(kv::DataRowKey(0, key));
  }
  Await([&] {
    // An answer may come within the call, and changes the set.
    for (const std::string& key : std::set(*unwritten)) {
      Put(key, [unwritten, key] { unwritten->erase(key); });
    }
    return unwritten->empty() ? "" : "liveness: a write gets no answer";
  });
}

// The logs move on, so a replica that was away needs a snapshot.
void DamageWorld::KeepWriting() {
  if (!run_.safety_phase) return;
  Put("busy" + std::to_string(run_.random.Below(8)), [] {});
  run_.After(run_.random.Exponential(milliseconds(30)), [this] { KeepWriting(); });
}

std::optional<node::ReplicaStatus> DamageWorld::LeaderOf(ShardId shard) const {
  const std::optional<NodeIndex> leader = run_.host->LeaderOf(shard);
  return leader.has_value() ? run_.host->ReplicaOf(*leader, shard) : std::nullopt;
}

// Returns false if the state has no row left to damage.
bool DamageWorld::Damage(State& state, Random& random) {
  using Kind = RowDamage::Kind;
  random.Shuffle(undamaged_rows_);
  const auto row =
      std::ranges::find_if(undamaged_rows_, [&](const std::string& key) { return state.Has(key); });
  if (row == undamaged_rows_.end()) return false;
  damage_.Add(
      state, *row,
      random.Pick<Kind>({Kind::kChanged, Kind::kLost, Kind::kFollowedByStray, Kind::kRenamed}));
  run_.record.Trace("damage to " + std::string(kv::UserKey(*row)) + " in shard " +
                    ToString(state.shard) + " on node " + std::to_string(state.node));
  undamaged_rows_.erase(row);
  return true;
}

void DamageWorld::DamageOn(NodeIndex node, Random& random) {
  const std::vector<State*> states = damage_.OpenStates(node, AnyShard(random));
  if (damage_left_ > 0 && !states.empty() && Damage(*random.Pick(states), random)) --damage_left_;
}

void DamageWorld::DamageAny(Random& random) {
  DamageOn(static_cast<NodeIndex>(random.Below(run_.host->size())), random);
}

// Takes one step of a move. Like a careful operator, it leaves a shard alone during a repair, where
// a change could cost the majority.
void DamageWorld::Move(Random& random) {
  const std::optional<node::ReplicaStatus> leader = LeaderOf(AnyShard(random));
  if (!leader.has_value() || leader->divergent) return;
  const raft::Configuration& now = leader->raft.configuration;
  const bool in_repair = std::ranges::any_of(now.AllMembers(), [&](const raft::Member& member) {
    return outvoted_.contains({leader->shard, member.replica});
  });
  if (!in_repair && now.returning.empty()) ContinueMove(*leader, random.Pick(now.voters).node);
}

// Adds a learner, or lets the learner replace the voter on `from`.
void DamageWorld::ContinueMove(const node::ReplicaStatus& leader, NodeId from) {
  const raft::Configuration& now = leader.raft.configuration;
  raft::ConfigurationChange change;
  if (now.learners.empty()) {
    for (NodeIndex node = 0; node < run_.host->size(); ++node) {
      if (!HasMemberOn(now.voters, NodeOf(node))) change.add_learners = {NodeOf(node)};
    }
  } else {
    change.add_voters = {now.learners.front().node};
    change.remove = {from};
  }
  run_.host->node(MachineOf(leader.raft.self.node))
      ->ChangeMembership(leader.shard, change,
                         [this, ends = !change.remove.empty()](const absl::Status& status) {
                           if (status.ok() && ends) run_.record.Mark("scrub.moved");
                         });
}

void DamageWorld::Split(Random& random) {
  constexpr uint64_t kFirstChildId = 100;
  constexpr uint64_t kSplitsMax = 3;
  const std::optional<node::ReplicaStatus> leader = LeaderOf(AnyShard(random));
  if (!leader.has_value() || children_ == kSplitsMax) return;
  const sharding::Slot at{static_cast<uint16_t>(
      random.Between(leader->slot_range.first.value, leader->slot_range.last.value))};
  const kv::SplitShard split{.child = ShardId(kFirstChildId + children_++),
                             .at = at,
                             .shard_version = leader->shard_version};
  run_.host->node(MachineOf(leader->raft.self.node))
      ->SplitShard(leader->shard, split, [](const absl::Status&) {});
}

void DamageWorld::HandOver(Random& random) {
  const std::optional<node::ReplicaStatus> leader = LeaderOf(AnyShard(random));
  if (!leader.has_value()) return;
  run_.host->node(MachineOf(leader->raft.self.node))
      ->TransferLeadership(leader->shard, random.Pick(leader->raft.configuration.voters).node,
                           [](const absl::Status&) {});
}

void DamageWorld::Heal() {
  run_.safety_phase = false;
  run_.nemesis->Stop();
  run_.nemesis->HealNetwork();
  run_.host->HealEngines();
  run_.network.SetAllLinks(LinkOptions());
  for (const auto& machine : run_.host->machines()) {
    machine->clock().SetRate(1'000'000);
    machine->SurviveCalls();
    machine->disk().SetOptions({});
    machine->disk().SetCapacity(UINT64_MAX);
    if (machine->running()) machine->executor().Stall(run_.world.now());
  }
  run_.record.Trace("healed");
}

// --- Checks.

void DamageWorld::OnStopped(NodeIndex node, const absl::Status& why) {
  if (!run_.HasBadDisk(node)) {
    return run_.record.Fail("node " + std::to_string(node) + " stopped itself: " + why.ToString());
  }
  run_.world.AtEndOfEvent([this, node, life = run_.host->machine(node).life()] {
    if (run_.host->machine(node).life() == life) run_.nemesis->Crash(node, false);
  });
}

void DamageWorld::OnLogged(NodeIndex node, std::string_view event) {
  if (event == "replica_failed") JudgeOutvoted(node);
  if (event == "replica_diverged" && !damage_.WasAnyDamaged()) {
    run_.record.Fail("scrub: node " + std::to_string(node) + " says that equal replicas differ");
  }
  // Damage does the most harm just before a copy.
  if (event == "snapshot_send_started" && run_.safety_phase && damage_left_ > 0) {
    run_.faults.Inject([this, node](Random& random) {
      if (run_.faults.Begin("damage before a copy")) DamageOn(node, random);
    });
  }
}

void DamageWorld::JudgeOutvoted(NodeIndex node) {
  if (run_.host->node(node) == nullptr) return;
  node::NodeStatus status = run_.host->node(node)->Status();
  if (status.metadata.replica.has_value()) status.replicas.push_back(*status.metadata.replica);
  for (const node::ReplicaStatus& replica : status.replicas) {
    if (!absl::StrContains(replica.failure, "rows differ")) continue;
    if (!outvoted_.emplace(replica.shard, replica.raft.self.replica).second) continue;
    run_.record.Mark("scrub.outvoted");
    if (std::ranges::all_of(damage_.OpenStates(node, replica.shard),
                            [](const State* state) { return state->damage.empty(); })) {
      run_.record.Fail("scrub: the sound replica of shard " + ToString(replica.shard) +
                       " on node " + std::to_string(node) + " is outvoted");
    }
  }
}

void DamageWorld::Inspect() {
  if (shards_.all().empty()) return;
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    if (run_.host->node(node) == nullptr) continue;
    for (const node::ReplicaStatus& replica : run_.host->node(node)->Status().replicas) {
      shards_.NoteShard(node, replica);
      if (replica.divergent && !damage_.WasEverDamaged(replica.shard)) {
        run_.record.Fail("scrub: an alarm for the equal replicas of shard " +
                         ToString(replica.shard));
      }
    }
  }
}

std::optional<DamageWorld::Settled> DamageWorld::SettledShard(ShardId shard) const {
  const std::optional<node::ReplicaStatus> leader = LeaderOf(shard);
  if (!leader.has_value()) return std::nullopt;
  const raft::Configuration& now = leader->raft.configuration;
  if (now.IsJoint() || !now.returning.empty() || !leader->raft.configuration_committed) {
    return std::nullopt;
  }
  Settled settled{.leader = *leader, .states = {}, .voters = now.voters.size()};
  std::vector<raft::Member> members = now.voters;
  members.insert(members.end(), now.learners.begin(), now.learners.end());
  for (const raft::Member& member : members) {
    const NodeIndex node = MachineOf(member.node);
    const std::optional<node::ReplicaStatus> replica = run_.host->ReplicaOf(node, shard);
    const std::vector<State*> states = damage_.OpenStates(node, shard);
    if (!replica.has_value() || replica->failed || replica->raft.self != member ||
        replica->raft.leader != leader->raft.self || states.size() != 1) {
      return std::nullopt;
    }
    settled.states.push_back(states.front());
  }
  return settled;
}

std::string DamageWorld::WhatAlarmsLack() const {
  for (const sharding::ShardDescriptor& descriptor : shards_.all()) {
    const std::string name = "shard " + ToString(descriptor.shard);
    const std::optional<Settled> settled = SettledShard(descriptor.shard);
    if (!settled.has_value()) return "liveness: " + name + " does not settle";
    if (settled->Differs() == settled->leader.divergent) continue;
    return settled->Differs() ? "scrub: no alarm for the differing replicas of " + name
                              : "scrub: the alarm stays for the equal replicas of " + name;
  }
  return shards_.WhatSlotRangesLack();
}

// Returns none if the run has failed. Of three passes that all members begin under one leader, the
// first has ended, and the second has made its verdict durable.
std::optional<DamageWorld::Settled> DamageWorld::AwaitPass(ShardId shard) {
  std::optional<Settled> settled;
  std::pair<Term, std::vector<uint64_t>> watched;
  Await([&]() -> std::string {
    settled = SettledShard(shard);
    if (!settled.has_value()) return "liveness: shard " + ToString(shard) + " does not settle";
    const std::pair now(settled->leader.raft.term, settled->Ids());
    if (std::exchange(watched, now) != now) {
      for (State* state : settled->states) state->passes_begun = 0;
    }
    const auto has_begun_three = [](const State* state) { return state->passes_begun >= 3; };
    if (std::ranges::all_of(settled->states, has_begun_three)) return "";
    return "scrub: the replicas of shard " + ToString(shard) + " are not compared";
  });
  return run_.record.failed() ? std::nullopt : settled;
}

// After a pass in which all have agreed, the replicas are independent however they came to be.
void DamageWorld::ExpectRepair(ShardId shard) {
  if (run_.options.node.supported_version < kv::kVersionWithCopyHistory) return;
  const std::optional<Settled> before = AwaitPass(shard);
  if (!before.has_value()) return;
  if (before->Differs()) return run_.record.Mark("scrub.alarm_stays");
  State* const victim = before->states[run_.random.Below(before->voters)];
  std::set<uint64_t> witnesses;
  bool were_copied = false;
  for (const State* state : std::span(before->states).first(before->voters)) {
    if (state == victim) continue;
    witnesses.insert(state->id);
    were_copied |= state->checkpoint != 0;
  }
  if (!Damage(*victim, run_.random)) return;
  if (run_.random.Chance(1, 2)) {
    for (NodeIndex node = 0; node < run_.host->size(); ++node) run_.nemesis->Crash(node, true);
  }
  Await([&]() -> std::string {
    const std::optional<Settled> now = SettledShard(shard);
    if (!now.has_value()) return "liveness: shard " + ToString(shard) + " does not settle";
    const std::vector<uint64_t> ids = now->Ids();
    // A witness that has needed a snapshot since is a copy again.
    if (!std::ranges::includes(std::set(ids.begin(), ids.end()), witnesses)) return "";
    if (now->Differs()) return "scrub: shard " + ToString(shard) + " is not repaired";
    if (were_copied) run_.record.Mark("scrub.copies_repaired_one");
    return "";
  });
}

// Replaces a damaged copy with a copy of itself, which must not count as a new witness either.
void DamageWorld::MoveDamagedCopy(ShardId shard) {
  std::optional<Settled> settled = SettledShard(shard);
  if (!settled.has_value() || !settled->Differs()) return;
  // A repair that is still due must come first.
  settled = AwaitPass(shard);
  if (!settled.has_value() || settled->states.size() > settled->voters) return;
  const auto copy = std::ranges::find_if(settled->states, [](const State* state) {
    return state->checkpoint != 0 && !state->Visible().empty();
  });
  if (copy == settled->states.end()) return;
  const NodeId from = NodeOf((*copy)->node);
  Await([&]() -> std::string {
    if (const std::optional<Settled> now = SettledShard(shard)) {
      const raft::RaftStatus& raft = now->leader.raft;
      if (!HasMemberOn(raft.configuration.voters, from)) return "";
      if (raft.self.node == from || !raft.configuration.learners.empty()) {
        ContinueMove(now->leader, from);
      } else {
        run_.host->node(MachineOf(raft.self.node))
            ->TransferLeadership(shard, from, [](const absl::Status&) {});
      }
    }
    return "liveness: a replica of shard " + ToString(shard) + " does not move";
  });
  if (AwaitPass(shard).has_value()) run_.record.Mark("scrub.damaged_copy_moved");
}

}  // namespace

RunResult RunScrubWorld(RunRequest request) {
  if (request.seed % 2 == 1) return DamageWorld(request).Run();
  request.scrubs = true;
  return request.seed % 4 == 0 ? store::RunStoreWorld(request, {store::Feature::kScrubbing})
                               : RunClusterWorld(request);
}

std::span<const std::string_view> RequiredScrubMarks() { return kScrubMarks; }

}  // namespace flotilla::simulation
