#include "tests/simulation/backup/faulty_cluster.h"

#include <algorithm>

#include "node/api/authorizer.h"

namespace flotilla::simulation {

namespace {

// A log with this budget has room for all that is written while a backup runs.
constexpr uint64_t kAmpleLogBytes = 256 << 20;

}  // namespace

FaultyClusterOptions FaultyClusterOptions::Draw(Random& random, uint32_t nodes,
                                                Duration fault_time) {
  using std::chrono::milliseconds;
  FaultyClusterOptions drawn{.world = ClusterWorldOptions::Draw(random)};
  ClusterWorldOptions& options = drawn.world;
  options.nodes = nodes;
  options.spares = 0;
  options.clients = 1;  // the tool, which partitions cut off too
  options.safety_time = fault_time;
  options.node.balance = false;
  options.node.split_bytes = options.node.split_load = 0;
  options.node.limits = {};
  options.node.limits.max_key_bytes = options.node.limits.max_value_bytes = 64;
  // The judge counts on every session, and clocks jump by hours.
  options.node.session_limits = {.idle_expiry = std::chrono::hours(1'000)};
  options.node.snapshot_bytes_per_second *= 16;
  if (random.Chance(1, 2)) options.node.log.budget_bytes = kAmpleLogBytes;
  if (nodes > 3 && random.Chance(1, 2)) options.node.replicas = 3;
  if (random.Chance(1, 2)) options.split_interval = milliseconds(random.Between(300, 3'000));
  if (random.Chance(1, 4)) options.nemesis.disk_full = milliseconds(random.Between(500, 5'000));
  // The period is short, so the faults come closer together than in the cluster world.
  NemesisOptions& nemesis = options.nemesis;
  for (Duration* time :
       {&nemesis.power_off, &nemesis.kill, &nemesis.die_at_disk_call, &nemesis.die_at_network_call,
        &nemesis.partition, &nemesis.clock, &nemesis.downtime_mean, &nemesis.partition_mean}) {
    *time /= 2;
  }
  if (random.Chance(1, 3)) {
    nemesis.clock = {};
    drawn.far_jump_interval = milliseconds(random.Between(300, 3'000));
  }
  return drawn;
}

FaultyCluster::FaultyCluster(uint64_t seed, const FaultyClusterOptions& options, std::FILE* trace,
                             ClusterOracle::OnNewest newest)
    : BlockingCluster(&run_, &runner_),
      run_(seed, options.world, trace),
      has_far_jumps_(options.far_jump_interval > Duration::zero()) {
  run_.host = std::make_unique<ClusterHost>(
      run_.world, run_.network, run_.record,
      ClusterHostOptions{.initial_nodes = run_.options.nodes,
                         .machine = run_.options.machine,
                         .node = run_.options.node,
                         .engine = run_.options.engine,
                         .real_leveldb = run_.options.real_leveldb},
      ClusterHost::Events{
          .died = [this](NodeIndex node) { OnDeath(node); },
          .stopped = [this](NodeIndex node, const absl::Status& why) { OnStopped(node, why); },
          .newest = std::move(newest)});
  true_clock_.JumpWall(options.wall_offset);
  for (const auto& machine : run_.host->machines()) {
    machine->clock().JumpWall(options.wall_offset);
    Random random = run_.world.Stream("skew of", machine->node());
    if (has_skew_) machine->clock().JumpWall(std::chrono::milliseconds(random.Below(300)));
    nodes_.push_back(machine->node());
  }
  AddFaults(options.far_jump_interval);
}

FaultyCluster::~FaultyCluster() {
  for (const auto& machine : run_.host->machines()) machine->Kill();
}

void FaultyCluster::AddFaults(Duration far_jump_interval) {
  run_.MakeNemesis(
      run_.options.nemesis, [this](NodeIndex node) { supervisor_.Restart(node); },
      [this] { return shards_.Leaders(); });
  run_.faults.Add("split", run_.options.split_interval, [this](Random&) {
    if (run_.faults.Begin("split")) splitter_.SplitSomeShard();
  });
  run_.faults.Add("hand-over", run_.options.transfer_interval, [this](Random&) {
    if (run_.faults.Begin("hand-over")) member_changer_.OneTransfer();
  });
  run_.faults.Add("membership", run_.options.membership_interval, [this](Random&) {
    if (run_.faults.Begin("membership")) member_changer_.ChangeSomeMembership();
  });
  run_.faults.Add("far jump", far_jump_interval, [this](Random& random) { JumpFar(random); });
}

void FaultyCluster::JumpFar(Random& random) {
  const NodeIndex node = random.Pick(nodes_);
  const Duration distance = std::chrono::minutes(random.Between(60, 300));
  const Duration jump = random.Chance(1, 2) ? distance : -distance;
  const Duration time = random.Exponential(std::chrono::milliseconds(500));
  if (!run_.faults.Begin("far jump of clock " + std::to_string(node))) return;
  if (!jumped_.insert(node).second) return;
  run_.record.Mark("backup.clock_jumped_far");
  run_.host->machine(node).clock().JumpWall(jump);
  run_.After(time, [this, node, jump] {
    run_.host->machine(node).clock().JumpWall(-jump);
    jumped_.erase(node);
  });
}

void FaultyCluster::Start(std::optional<std::vector<NodeIndex>> survivors) {
  for (const NodeIndex node : nodes_) supervisor_.StartSoon(node);
  Repeat("no cluster is formed", [this] {
    shards_.LearnFirstShards();
    return !shards_.all().empty() && std::ranges::all_of(nodes_, [this](NodeIndex node) {
      return run_.host->node(node) != nullptr && !run_.host->node(node)->Status().cluster.is_none();
    });
  });
  run_.network.SetAllLinks(run_.options.links);
  run_.faults.Start();
  if (survivors.has_value()) {
    Random random = run_.world.Stream("deposed survivor");
    if (survivors->size() > 1 && random.Chance(1, 2)) {
      DeposeWithLongLog(survivors->front());
    } else {
      LetLag(*survivors);
    }
    // Survivors then disagree about which shards there are.
    for (uint64_t splits = random.Below(4); splits > 0; --splits) {
      run_.After(run_.options.safety_time - std::chrono::milliseconds(random.Between(1, 1'000)),
                 [this] { splitter_.SplitSomeShard(); });
    }
  }
  run_.After(run_.options.safety_time, [this, left = std::move(survivors)] {
    EndFaults();
    if (left.has_value()) return LoseAllBut(*left);
    for (const NodeIndex node : nodes_) {
      // A replica that has met a disk error may stay down until its node restarts.
      if (run_.HasBadDisk(node)) run_.nemesis->Crash(node, false);
      supervisor_.StartSoon(node);
    }
  });
}

// Survivors that have every write would bear out any report.
void FaultyCluster::LetLag(const std::vector<NodeIndex>& survivors) {
  for (const NodeIndex survivor : survivors) {
    if (run_.random.Chance(1, 3)) continue;
    const Duration time = std::chrono::milliseconds(run_.random.Between(1, 2'000));
    run_.After(run_.options.safety_time - time, [this, survivor] {
      for (const NodeIndex peer : nodes_) {
        if (peer != survivor) run_.network.Block(peer, survivor, true);
      }
    });
  }
}

// The node is cut off and goes on appending as a leader. Its log ends up longer than that of a
// survivor who has the writes of the next term.
void FaultyCluster::DeposeWithLongLog(NodeIndex node) {
  const Duration cut = run_.options.safety_time - std::chrono::milliseconds(1'900);
  run_.After(cut, [this, node] {
    for (const NodeIndex peer : nodes_) {
      if (peer == node) continue;
      run_.network.Block(peer, node, true);
      run_.network.Block(node, peer, true);
    }
  });
  const auto append = [this, node](node::Node& asked) {
    const kv::Command nothing{.operation = kv::DeleteRange{.from = "~", .to = "~~", .limit = 1}};
    for (const node::ReplicaStatus& replica : asked.Status().replicas) {
      if (replica.raft.role != raft::Role::kLeader) continue;
      asked.Write({.context = NewContext(node),
                   .target = {.shard = replica.shard},
                   .command = MakeBytes(kv::EncodeCommand(nothing))},
                  [](const node::WriteReply&) {});
    }
  };
  for (int i = 1; i <= 60; ++i) {
    run_.After(cut + std::chrono::milliseconds(3 * i),
               [this, node, append] { Post(node, append); });
  }
}

void FaultyCluster::EndFaults() {
  run_.record.Trace("the faults end");
  run_.safety_phase = false;
  run_.nemesis->Stop();
  run_.nemesis->HealNetwork();
  run_.network.SetAllLinks(LinkOptions());
  run_.host->HealEngines();
  for (const auto& machine : run_.host->machines()) {
    machine->clock().SetRate(1'000'000);
    machine->SurviveCalls();
    machine->disk().SetOptions({});
    if (machine->running()) machine->executor().Stall(now());
  }
}

void FaultyCluster::LoseAllBut(const std::vector<NodeIndex>& survivors) {
  is_down_ = true;
  for (const NodeIndex node : nodes_) run_.nemesis->Crash(node, run_.random.Chance(1, 2));
  nodes_ = survivors;
}

void FaultyCluster::StartSurvivors(std::optional<NodeIndex> except) {
  is_down_ = false;
  for (const NodeIndex node : nodes_) {
    if (node != except) supervisor_.StartSoon(node);
  }
}

void FaultyCluster::ExpectRefusal(NodeIndex node, const std::string& otherwise) {
  must_stop_ = node;
  supervisor_.StartSoon(node);
  Repeat(otherwise, [this] { return !must_stop_.has_value(); });
}

void FaultyCluster::OnDeath(NodeIndex node) {
  if (run_.safety_phase) return run_.nemesis->OnDeath(node);
  if (is_down_ || std::ranges::count(nodes_, node) == 0) return;
  run_.After(std::chrono::milliseconds(100), [this, node] { supervisor_.StartSoon(node); });
}

void FaultyCluster::OnStopped(NodeIndex node, const absl::Status& why) {
  const std::string what = "node " + std::to_string(node) + " stopped itself: " + why.ToString();
  run_.record.Trace(what);
  if (must_stop_ == node) {
    must_stop_.reset();
  } else if (!run_.HasBadDisk(node)) {
    run_.record.Fail(what);
  }
  run_.world.AtEndOfEvent([this, node, life = run_.host->machine(node).life()] {
    if (run_.host->machine(node).life() == life) run_.nemesis->Crash(node, false);
  });
}

bool FaultyCluster::Repeat(const std::string& what, const std::function<bool()>& attempt) {
  const Duration end = now() + kLivenessLimit;
  for (; !failed(); RunFor(std::chrono::milliseconds(50))) {
    if (attempt()) return true;
    if (now() >= end) run_.record.Fail("liveness: " + what);
  }
  return false;
}

}  // namespace flotilla::simulation
