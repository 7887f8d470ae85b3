#include "tests/simulation/cluster/cluster_world.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "tests/simulation/cluster/crash_at_line.h"
#include "tests/simulation/cluster/cut_at_snapshot.h"
#include "tests/simulation/cluster/fault_atlas.h"
#include "tests/simulation/cluster/oracle/state_witness.h"
#include "tests/simulation/cluster/promptness.h"
#include "tests/simulation/cluster/world/log_audit.h"
#include "tests/simulation/cluster/world/removal_check.h"
#include "tests/simulation/cluster/world/replica_facts.h"
#include "tests/simulation/faults/fault_chain.h"
#include "tests/simulation/faults/nemesis.h"
#include "tests/simulation/history/history_checks.h"
#include "tests/simulation/history/history_writer.h"
#include "tests/simulation/machine/sim_world.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr Duration kFormLimit = seconds(60);

bool Writes(const HistoryCall& call) {
  return std::any_of(call.ran().begin(), call.ran().end(),
                     [](const Operation& op) { return op.kind != OpKind::kRead; });
}

}  // namespace

ClusterWorld::ClusterWorld(uint64_t seed, const ClusterWorldOptions& options, std::FILE* trace)
    : run_(seed, options, trace) {
  run_.host = MakeHost();
  run_.network.SetAllLinks(run_.options.links);
  run_.nemesis = std::make_unique<Nemesis>(
      Nemesis::World{
          .world = run_.world,
          .network = run_.network,
          .machines = run_.host->machines(),
          .faults = run_.faults,
          .record = run_.record,
          .restart = [this](NodeIndex n) { supervisor_.Restart(n); },
          .leaders = [this] { return shards_.Leaders(); },
          .stop = [this](NodeIndex n, Duration limit) { callers_.StopUnderLoad(n, limit); }},
      run_.options.nemesis);
  run_.atlas = std::make_unique<FaultAtlas>(
      FaultAtlas::World{
          .world = run_.world,
          .machines = run_.host->machines(),
          .nemesis = *run_.nemesis,
          .faults = run_.faults,
          .record = run_.record,
          .can_spare = [this](NodeIndex machine) { return loss_.CanSpare({machine}); },
          .on_wipe = [this](NodeIndex machine) { run_.host->OnDiskLost(machine); }},
      run_.options.atlas);
  run_.crash_at_line =
      std::make_unique<CrashAtLine>(CrashAtLine::World{.world = run_.world,
                                                       .machines = run_.host->machines(),
                                                       .nemesis = *run_.nemesis,
                                                       .faults = run_.faults,
                                                       .record = run_.record},
                                    run_.options.crash_at_line);
  run_.cut_at_snapshot =
      std::make_unique<CutAtSnapshot>(CutAtSnapshot::World{.world = run_.world,
                                                           .network = run_.network,
                                                           .machines = run_.options.machines(),
                                                           .faults = run_.faults,
                                                           .record = run_.record},
                                      run_.options.cut_at_snapshot);
  run_.chain = std::make_unique<FaultChain>(
      FaultChain::World{.world = run_.world,
                        .network = run_.network,
                        .machines = run_.host->machines(),
                        .nemesis = *run_.nemesis,
                        .faults = run_.faults,
                        .record = run_.record,
                        .restart = [this](NodeIndex n) { supervisor_.Restart(n); }},
      run_.options.chain);
  run_.promptness =
      std::make_unique<Promptness>(run_.world, *run_.host, run_.options.client.workload.AllKeys(),
                                   [this] { return supervisor_.core(); });
  CheckStateRemovals(run_);
  AuditLogs(run_);
  runner_.Observe([this] { health_.JudgeWhenDue(); });
  run_.faults.Add("loss", run_.options.loss_interval,
                  [this](Random& random) { loss_.LoseSomeMachine(random); });
  run_.faults.Add("client", run_.options.client_fault_interval,
                  [this](Random& random) { clients_.DisturbClient(random); });
  run_.faults.Add("refused sends", run_.options.refused_sends_interval,
                  [this](Random& random) { callers_.RefuseSendsUnderLoad(random); });
  run_.faults.Add("stop amid write", run_.options.stop_amid_write_interval,
                  [this](Random& random) { callers_.StopAmidForwardedWrite(random); });
}

ClusterWorld::~ClusterWorld() {
  run_.nemesis->Stop();
  run_.safety_phase = false;
  clients_.DestroyClients();
  run_.host.reset();
}

RunResult ClusterWorld::Run() {
  FormCluster();
  if (!run_.record.failed()) {
    clients_.StartClients();
    callers_.StartCallers();
    slow_log_reads_.Start(run_.world.now() + run_.options.safety_time);
    run_.faults.Start();
    EachTime(run_.options.transfer_interval, [this] { member_changer_.OneTransfer(); });
    EachTime(run_.options.membership_interval, [this] { member_changer_.ChangeSomeMembership(); });
    EachTime(run_.options.any_replica_interval, [this] { callers_.AskAnyReplica(); });
    EachTime(run_.options.any_node_interval, [this] { callers_.AskAnyNode(); });
    EachTime(run_.options.node_scan_interval, [this] { callers_.ScanAtAnyNode(); });
    EachTime(run_.options.slow_reader_interval, [this] { callers_.ReadSlowly(); });
    EachTime(run_.options.split_interval, [this] { splitter_.SplitSomeShard(); });
    EachTime(run_.options.duty_interval, [this] { member_changer_.ChangeSomeDuty(); });
    EachTime(run_.options.cancel_interval, [this] { operations_.CancelSomeOperation(); });
    EachTime(run_.options.ask_interval, [this] { operations_.AskForSomeOperation(); });
    EachTime(run_.options.settings_interval, [this] { operations_.ChangeSomeSetting(); });
    runner_.RunUntil(run_.world.now() + run_.options.safety_time);
  }
  run_.safety_phase = false;
  callers_.StopCallers();
  run_.nemesis->Stop();
  if (!run_.record.failed()) healer_.HealCore();
  if (run_.options.atlas.beyond) {
    AwaitHaltOrRecovery();
  } else if (liveness_faults_.LoseMinority() && clients_.AwaitFinalCalls() &&
             convergence_.AwaitConvergence() && convergence_.AwaitReadsAtEveryReplica() &&
             liveness_faults_.RestartInTurn() && liveness_faults_.OutliveMore() &&
             operations_.CarryOutOperations() && convergence_.AwaitShortLogs() &&
             standstill_.AwaitStandstill() && operations_.AwaitOperations() &&
             clients_.AwaitFinalReads() && leftovers_.AwaitTidiness()) {
    standstill_.StopSteadyLoad();
    CheckSlotRanges();
    convergence_.CompareStates();
  }
  if (!run_.record.failed()) promptness_judge_.JudgePromptness();
  clients_.AbandonCalls();
  callers_.GiveUpUnanswered();
  if (!run_.record.failed()) JudgeHistory();
  return Result();
}

std::unique_ptr<ClusterHost> ClusterWorld::MakeHost() {
  return std::make_unique<ClusterHost>(
      run_.world, run_.network, run_.record,
      ClusterHostOptions{.initial_nodes = run_.options.nodes,
                         .spares = run_.options.spares,
                         .machine = run_.options.machine,
                         .node = run_.options.node,
                         .engine = run_.options.engine,
                         .real_leveldb = run_.options.real_leveldb,
                         .server = run_.options.server,
                         .judges_operators = true},
      ClusterHost::Events{
          .died =
              [this](NodeIndex node) {
                run_.nemesis->OnDeath(node);
                if (run_.chain != nullptr) run_.chain->OnDeath(node);
                if (run_.promptness != nullptr) run_.promptness->OnDeath(node);
                supervisor_.StartAgainInCore(node);
              },
          .stopped = [this](NodeIndex node, const absl::Status& why) { OnFatal(node, why); },
          .logged = [this](NodeIndex node, std::string_view event) { OnLogged(node, event); },
          .logged_fields = std::bind_front(&SnapshotJudge::OnLogged, &snapshot_judge_),
          .newest =
              [this](ShardId shard, const auto& batch, const auto& state) {
                for (HistoryCall& seen : WitnessesOf(shard, batch, state, run_.world.now())) {
                  run_.history.AddWitness(std::move(seen));
                }
              }});
}

// A node that cannot keep its promises stops; its machine is started again later.
void ClusterWorld::OnFatal(NodeIndex node, const absl::Status& why) {
  SimMachine& machine = run_.host->machine(node);
  if (run_.record.tracing()) {
    run_.record.Trace("node " + std::to_string(node) + " stops itself: " + why.ToString());
  }
  run_.record.Mark("cluster.fatal");
  if (promptness_judge_.has_begun()) promptness_judge_.NoteChange("a node stopped itself");
  if (!run_.HasBadDisk(node)) {
    run_.record.Fail("node " + std::to_string(node) + " stopped itself: " + why.ToString());
  }
  run_.world.AtEndOfEvent([this, node, life = machine.life()] {
    // Mostly only the process goes, and what it wrote last is still in the page cache.
    if (run_.host->machine(node).life() == life) {
      run_.nemesis->Crash(node, run_.random.Chance(1, 4));
    }
  });
}

void ClusterWorld::OnLogged(NodeIndex node, std::string_view event) {
  // A disk that reports its errors loses nothing that was acknowledged.
  if ((event == "log_group_suspect" || event == "log_entries_lost") && !run_.atlas->damaged(node)) {
    run_.record.Fail("persistence: node " + std::to_string(node) +
                     " lacks records that it has acknowledged");
  }
  if (event == "replica_repair_step") healer_.NoteRepair();
  // A replica may discover earlier damage at any time.
  if (event == "replica_failed" && promptness_judge_.has_begun()) {
    promptness_judge_.NoteChange("a replica failed");
  }
  if (event == "step_begun") run_.record.Mark("cluster.step_begun");
  if (event == "operation_resumed") run_.record.Mark("cluster.operation_resumed");
  if (event == "node_forgotten") run_.record.Mark("cluster.node_forgotten");
  if (run_.crash_at_line != nullptr) run_.crash_at_line->OnLine(node, event);
  if (run_.cut_at_snapshot != nullptr) run_.cut_at_snapshot->OnLine(node, event);
  if (run_.chain != nullptr) run_.chain->OnLine(node, event);
}

void ClusterWorld::FormCluster() {
  for (NodeIndex node = 0; node < run_.options.machines(); ++node) {
    // The nodes start at different times, so the late ones find the others already asking.
    run_.After(run_.random.Exponential(milliseconds(200)), [this, node] {
      if (!run_.host->machine(node).running()) run_.host->Start(node);
    });
  }
  while (!run_.record.failed() && shards_.all().empty()) {
    if (run_.world.now() > kFormLimit) return run_.record.Fail("liveness: no cluster is formed");
    runner_.RunUntil(run_.world.now() + milliseconds(100));
    shards_.LearnFirstShards();
  }
}

void ClusterWorld::EachTime(Duration interval, std::function<void()> act) {
  if (interval == Duration::zero()) return;
  run_.After(run_.random.Exponential(interval), [this, interval, act = std::move(act)] {
    if (!run_.safety_phase) return;
    act();
    EachTime(interval, act);
  });
}

// A shard may halt only if its replicas name a loss that it cannot bear. Its answers must stay
// correct even then.
void ClusterWorld::AwaitHaltOrRecovery() {
  if (run_.record.failed()) return;
  clients_.StopClients();
  runner_.RunUntil(run_.world.now() + seconds(30));
  const Duration end = run_.world.now() + run_.options.liveness_limit;
  for (const ShardId group : shards_.Groups()) {
    const auto has_ended = [&] {
      std::vector<node::ReplicaStatus> replicas;
      for (const NodeIndex node : supervisor_.core()) {
        if (auto replica = run_.host->ReplicaOf(node, group)) replicas.push_back(*replica);
      }
      return MayStayDown(replicas) || std::ranges::any_of(replicas, [](const auto& replica) {
               return replica.raft.role == raft::Role::kLeader;
             });
    };
    while (!run_.record.failed() && !has_ended()) {
      if (run_.world.now() >= end)
        run_.record.Fail("liveness: shard " + ToString(group) + " halts, and names no loss");
      runner_.RunUntil(run_.world.now() + milliseconds(100));
    }
  }
  run_.record.Mark("atlas.beyond");
  run_.record.Mark(convergence_.WhatMembersLack().empty() ? "atlas.beyond_recovered"
                                                          : "atlas.beyond_halted");
}

// A split may be under way, whose parent has given slots to a child that is about to start.
void ClusterWorld::CheckSlotRanges() {
  const Duration end = run_.world.now() + seconds(5);
  while (!run_.record.failed() && !shards_.WhatSlotRangesLack().empty()) {
    if (run_.world.now() >= end) return run_.record.Fail(shards_.WhatSlotRangesLack());
    runner_.RunUntil(run_.world.now() + milliseconds(100));
  }
}

void ClusterWorld::JudgeHistory() {
  const JudgeOptions options{.value_bytes_max = run_.options.node.limits.max_value_bytes};
  CheckHistory(run_.history, options, [this](const std::string& what, const Judgement& judgement) {
    if (judgement.verdict == Verdict::kUnknown) run_.record.Mark("check.unknown");
    run_.record.Fail(what + ": " + judgement.reason);
  });
  for (size_t left = run_.history.slots().size(); left > 0; --left) run_.record.Mark("check.slots");
  const std::vector<HistoryCall>& calls = run_.history.calls();
  const bool written = std::any_of(calls.begin(), calls.end(), [](const HistoryCall& call) {
    return call.fate == OpFate::kOk && Writes(call);
  });
  if (!written && !run_.options.atlas.beyond) {
    run_.record.Fail("nothing that clients wrote was acknowledged");
  }
}

uint64_t ClusterWorld::Acknowledged() const {
  const std::vector<HistoryCall>& calls = run_.history.calls();
  return static_cast<uint64_t>(
      std::count_if(calls.begin(), calls.end(),
                    [](const HistoryCall& call) { return call.fate == OpFate::kOk; }));
}

RunResult ClusterWorld::Result() const {
  return run_.Result(run_.history.calls().size(), Acknowledged());
}

RunResult RunClusterWorld(const RunRequest& request) {
  Random random = SimWorld(request.seed).Stream("options");
  ClusterWorldOptions options = ClusterWorldOptions::Draw(random);
  options.skipped_faults = request.skipped_faults;
  if (request.scrubs) options.DrawScrubbing(random);
  options.DrawSettings(random);
  options.DrawSizeLimits(request.seed);
  ClusterWorld world(request.seed, options, request.trace);
  RunResult result = world.Run();
  if (request.history != nullptr) {
    WriteHistory(world.history(),
                 {.seed = request.seed, .value_bytes_max = options.node.limits.max_value_bytes},
                 request.history);
  }
  return result;
}

}  // namespace flotilla::simulation
