#include "tests/simulation/cluster/healing_cluster.h"

#include <chrono>
#include <memory>
#include <numeric>
#include <utility>
#include <vector>

#include "tests/simulation/cluster/world/replica_facts.h"

namespace flotilla::simulation {

ClusterWorldOptions HealingCluster::DrawOptions(const RunRequest& request) {
  Random random = SimWorld(request.seed).Stream("options");
  ClusterWorldOptions options = ClusterWorldOptions::Draw(random);
  options.skipped_faults = request.skipped_faults;
  options.atlas = {};
  options.safety_time = options.safety_time / 2 + std::chrono::seconds(2);
  // Without lasting damage, more runs can bear a disk that fails or fills up.
  for (Duration* interval : {&options.nemesis.disk_errors, &options.nemesis.disk_full}) {
    if (random.Chance(1, 5)) *interval = std::chrono::milliseconds(random.Between(500, 8'000));
  }
  return options;
}

HealingCluster::HealingCluster(const RunRequest& request, const ClusterWorldOptions& options,
                               ClusterHost::Events events, MayStop may_stop)
    : may_stop_(std::move(may_stop)), run_(request.seed, options, request.trace) {
  MakeHost(std::move(events));
  MakeFaults();
  AddChange("split", options.split_interval, [this] { splitter_.SplitSomeShard(); });
  AddChange("hand-over", options.transfer_interval, [this] { member_changer_.OneTransfer(); });
  AddChange("change of members", options.membership_interval,
            [this] { member_changer_.ChangeSomeMembership(); });
}

void HealingCluster::MakeHost(ClusterHost::Events events) {
  events.died = [this, died = events.died](NodeIndex node) {
    if (died != nullptr) died(node);
    run_.nemesis->OnDeath(node);
    run_.chain->OnDeath(node);
    supervisor_.StartAgainInCore(node);
  };
  events.stopped = [this](NodeIndex node, const absl::Status& why) { OnStopped(node, why); };
  events.logged = [this, logged = events.logged](NodeIndex node, std::string_view event) {
    logged(node, event);
    run_.crash_at_line->OnLine(node, event);
    run_.cut_at_snapshot->OnLine(node, event);
    run_.chain->OnLine(node, event);
  };
  const ClusterWorldOptions& options = run_.options;
  run_.host = std::make_unique<ClusterHost>(run_.world, run_.network, run_.record,
                                            ClusterHostOptions{.initial_nodes = options.nodes,
                                                               .spares = options.spares,
                                                               .machine = options.machine,
                                                               .node = options.node,
                                                               .engine = options.engine,
                                                               .real_leveldb = options.real_leveldb,
                                                               .server = options.server,
                                                               .judges_operators = true},
                                            std::move(events));
}

void HealingCluster::MakeFaults() {
  const SimMachines& machines = run_.host->machines();
  const auto restart = [this](NodeIndex node) { supervisor_.Restart(node); };
  run_.MakeNemesis(run_.options.nemesis, restart, [this] { return shards_.Leaders(); });
  run_.crash_at_line = std::make_unique<CrashAtLine>(
      CrashAtLine::World{run_.world, machines, *run_.nemesis, run_.faults, run_.record},
      run_.options.crash_at_line);
  run_.cut_at_snapshot = std::make_unique<CutAtSnapshot>(
      CutAtSnapshot::World{run_.world, run_.network, run_.host->size(), run_.faults, run_.record},
      run_.options.cut_at_snapshot);
  run_.chain = std::make_unique<FaultChain>(
      FaultChain::World{run_.world, run_.network, machines, *run_.nemesis, run_.faults, run_.record,
                        restart},
      run_.options.chain);
}

void HealingCluster::AddChange(const std::string& name, Duration interval,
                               const std::function<void()>& change) {
  run_.faults.Add(name, interval, [this, name, change](Random&) {
    if (run_.faults.Begin(name)) change();
  });
}

void HealingCluster::OnStopped(NodeIndex node, const absl::Status& why) {
  const std::string what = "node " + std::to_string(node) + " stopped itself: " + why.ToString();
  run_.record.Trace(what);
  if (!may_stop_(node, why) && !run_.HasBadDisk(node)) run_.record.Fail(what);
  run_.world.AtEndOfEvent([this, node, life = run_.host->machine(node).life()] {
    if (run_.host->machine(node).life() != life) return;
    run_.nemesis->Crash(node, run_.random.Chance(1, 4));
  });
}

void HealingCluster::Form(NodeIndex count) {
  for (NodeIndex node = 0; node < count; ++node) supervisor_.StartSoon(node);
  Await([this, count] {
    shards_.LearnFirstShards();
    return !shards_.all().empty() && KnowEachOther(count) ? "" : "liveness: no cluster is formed";
  });
  run_.network.SetAllLinks(run_.options.links);
}

bool HealingCluster::KnowEachOther(NodeIndex count) const {
  for (NodeIndex node = 0; node < count; ++node) {
    const node::Node* const running = run_.host->node(node);
    if (running == nullptr || running->Status().metadata.nodes.size() < count) return false;
  }
  return true;
}

void HealingCluster::InjectFaults() {
  if (run_.record.failed()) return;
  run_.faults.Start();
  runner_.RunUntil(run_.world.now() + run_.options.safety_time);
}

void HealingCluster::HealAllBut(const std::set<NodeIndex>& minority) {
  run_.safety_phase = false;
  run_.nemesis->Stop();
  if (run_.record.failed()) return;
  run_.nemesis->HealNetwork();
  run_.network.SetAllLinks(LinkOptions());
  run_.host->HealEngines();
  std::vector<NodeIndex> all(run_.host->size());
  std::iota(all.begin(), all.end(), NodeIndex{0});
  supervisor_.SetCore(all);
  supervisor_.RemoveFromCore(minority);
  SimDiskOptions disk = run_.options.machine.disk;
  disk.stall = 0;
  for (const NodeIndex node : supervisor_.core()) {
    SimMachine& machine = run_.host->machine(node);
    machine.clock().SetRate(1'000'000);
    machine.SurviveCalls();
    // A replica that a disk error has stopped needs a restart of its process.
    if (run_.options.HasDiskFaults() && HasFailedReplica(*run_.host, node, shards_.Groups()))
      run_.nemesis->Crash(node, false);
    if (machine.running()) machine.executor().Stall(run_.world.now());
    machine.disk().SetOptions(disk);
    supervisor_.StartSoon(node);
  }
  run_.record.Trace("healed");
}

std::set<NodeIndex> HealingCluster::HealMajority() {
  Random random = run_.world.Stream("lasting faults");
  const std::set<NodeIndex> minority = ChooseMinority(random);
  HealAllBut(minority);
  for (const NodeIndex node : minority) {
    run_.record.Trace("stays broken: node " + std::to_string(node));
    SimMachine& machine = run_.host->machine(node);
    if (machine.running() && random.Chance(1, 6)) {
      run_.record.Mark("cluster.process_stays_frozen");
      machine.executor().Stall(run_.world.now() + std::chrono::hours(1));
    } else if (machine.running() && minority.size() == 1 &&
               run_.world.Stream("hung disk").Chance(1, 4)) {
      // Among several broken machines, it could be the relay by which another one keeps leading.
      supervisor_.HangDisk(node);
    } else {
      supervisor_.CutOff(node);
    }
  }
  return minority;
}

// Any two of three machines hold a majority, unless somebody has changed the members of a group.
bool HealingCluster::HasFixedMembers() {
  if (run_.host->size() != 3 || run_.options.HasMembershipChanges()) return false;
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    if (HasFailedReplica(*run_.host, node, shards_.Groups())) return false;
  }
  return !run_.record.marks().contains("log.replica_repair_step");
}

std::set<NodeIndex> HealingCluster::ChooseMinority(Random& random) {
  std::vector<NodeIndex> order(run_.host->size());
  std::iota(order.begin(), order.end(), NodeIndex{0});
  random.Shuffle(order);
  if (run_.safety_phase && HasFixedMembers()) {
    run_.record.Mark("cluster.minority_never_healed");
    return {order.front()};
  }
  // The majorities of changing groups are known only when all nodes run.
  Heal();
  Settle();
  std::set<NodeIndex> minority;
  for (const NodeIndex node : order) {
    minority.insert(node);
    if (!loss_.CanSpare(minority)) minority.erase(node);
    // The balancer plans for one failed machine at a time.
    if (run_.options.node.balance && !minority.empty()) break;
  }
  return minority;
}

void HealingCluster::MaybeBreakOneLink() {
  Random random = run_.world.Stream("broken link");
  const NodeIndex nodes = run_.host->size();
  if (nodes < 3 || random.Chance(1, 2)) return;
  const auto one = static_cast<NodeIndex>(random.Below(nodes));
  const auto other = static_cast<NodeIndex>((one + random.Between(1, nodes - 1)) % nodes);
  run_.network.Block(one, other, true);
  run_.network.Block(other, one, random.Chance(1, 2));
  run_.record.Mark("cluster.link_stays_broken");
  // Both ends notice the silence, and find a relay.
  runner_.RunUntil(run_.world.now() + std::chrono::seconds(2));
}

RunResult HealingCluster::Finish(uint64_t calls, uint64_t acknowledged) {
  for (const auto& machine : run_.host->machines()) machine->Kill();
  return run_.Result(calls, acknowledged);
}

void HealingCluster::Repeat(Duration interval, const std::function<void()>& act) {
  run_.After(run_.random.Exponential(interval), [this, interval, act] {
    if (!run_.safety_phase) return;
    act();
    Repeat(interval, act);
  });
}

void HealingCluster::Await(const std::function<std::string()>& lack) {
  const Duration end = run_.world.now() + run_.options.liveness_limit;
  while (!run_.record.failed()) {
    const std::string what = lack();
    if (what.empty()) return;
    if (run_.world.now() >= end) return run_.record.Fail(what);
    runner_.RunUntil(run_.world.now() + std::chrono::milliseconds(100));
  }
}

}  // namespace flotilla::simulation
