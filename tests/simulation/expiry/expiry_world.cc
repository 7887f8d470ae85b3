#include "tests/simulation/expiry/expiry_world.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <string>

#include "absl/strings/str_cat.h"
#include "kv/rows/rows.h"
#include "tests/simulation/cluster/world/inspecting_runner.h"
#include "tests/simulation/cluster/world/member_changer.h"
#include "tests/simulation/cluster/world/shard_splitter.h"
#include "tests/simulation/expiry/key_callers.h"
#include "tests/simulation/expiry/outage_drill.h"
#include "tests/simulation/expiry/promised_time.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::string_view kMarks[] = {
    "cluster.shard_split",
    "cluster.transferred",
    "expiry.leader_lost",
    "expiry.outage",
    "expiry.read_done",
    "expiry.write_done",
    "expiry.write_refused",
    "expiry.write_unknown",
    "log.snapshot_installed",
    "nemesis.clock",
    "expiry.batch_undone",
    "expiry.flushed",
    "expiry.hash_paged",
    "expiry.keys_paged",
    "expiry.led_after_snapshot",
    "expiry.mass_expiry",
    "expiry.script",
    "expiry.across_slots",
    "expiry.watch_broke",
    "expiry.watch_held",
    "expiry.long_outage",
    "expiry.corrected_jump",
    "expiry.first_leader_lost",
    "expiry.node_stays_down",
    "expiry.wrong_clock_before_outage",
    "expiry.wrong_clock_after_outage",
};

// Takes the cluster world's options, with sound disks and fixed members.
ClusterWorldOptions DrawOptions(const RunRequest& request) {
  Random random = SimWorld(request.seed).Stream("options");
  ClusterWorldOptions options = ClusterWorldOptions::Draw(random);
  options.skipped_faults = request.skipped_faults;
  if (request.scrubs) options.DrawScrubbing(random);
  options.nodes = 3;
  options.spares = options.clients = 0;
  options.safety_time /= 2;
  options.machine.disk.stall = 0;
  options.engine.fail_one_in_flushes = options.engine.stall_one_in_writes = 0;
  options.nemesis.disk_errors = options.nemesis.disk_full = {};
  options.nemesis.clock_error_ppm >>= random.Below(10);
  options.node.balance = false;
  options.node.split_bytes = options.node.split_load = 0;
  options.node.limits = {.max_value_bytes = kModelValueBytesMax};
  options.node.snapshot_bytes_per_second *= 16;
  if (random.Chance(3, 4)) {
    options.nemesis.clock = random.Chance(3, 4) ? seconds(2) : seconds(0);
  } else if (options.nemesis.clock > Duration::zero()) {
    // With wall clocks that jump, a long outage would excuse any early expiry.
    options.node.expiry_outage_max = milliseconds(random.Chance(1, 2) ? 0 : 50);
  } else {
    options.node.expiry_outage_max = std::chrono::hours(24 * 30);
  }
  return options;
}

// The nemesis would make a majority of the clocks wrong.
NemesisOptions OptionsOfNemesis(const ClusterWorldOptions& options) {
  NemesisOptions nemesis = options.nemesis;
  if (!options.node.expiry_outage_max.has_value()) nemesis.clock = {};
  return nemesis;
}

// Describes what a replica should have removed once all deadlines have passed.
std::string LeftoverIn(const storage::Engine& engine, ShardId shard) {
  const auto view = engine.OpenView();
  const auto state = view.ok() ? kv::LoadApplied(**view, shard) : view.status();
  if (!state.ok()) return "a state that cannot be read";
  uint64_t hashes = 0;
  uint64_t fields = 0;
  const auto rows = (*view)->NewIterator();
  for (rows->Seek(kv::AllDataRowsBegin()); rows->Valid() && rows->key() < kv::AllDataRowsEnd();
       rows->Next()) {
    const absl::StatusOr<kv::DataRow> row = kv::DecodeDataRow(rows->value());
    if (!row.ok() || row->expiry.is_set()) return "the row of an expired key";
    if (!row->is_hash) continue;
    ++hashes;
    fields += kv::DecodeHashHead(row->value).value_or(kv::redis::HashHead()).fields;
  }
  for (; rows->Valid() && rows->key() < kv::OwnerRowKey(0); rows->Next(), --fields) {
    if (rows->key() < kv::DeadlineRowsEnd()) return "the row of a deadline";
    if (rows->key() >= kv::DroppedRowKey(0)) return "the row of a dropped hash";
  }
  if (fields != 0) return "other fields than its hashes have";
  for (; rows->Valid(); rows->Next()) --hashes;
  if (hashes != 0) return "other owner rows than it has hashes";
  if (state->expiry.passes_left != 0) return "a search for leftovers";
  return state->expiry.HasDeadlines() ? "a running clock" : "";
}

class ExpiryWorld {
 public:
  explicit ExpiryWorld(const RunRequest& request);

  RunResult Run();

 private:
  void RunFor(Duration time) { runner_.RunUntil(run_.world.now() + time); }
  // Runs until `lack` returns an empty text. After a minute, the text is the run's failure.
  void Await(const std::function<std::string()>& lack);
  void AddChange(const std::string& name, Duration interval, const std::function<void()>& change);
  void InjectFaults();
  void Heal();
  void Settle();
  void Disturb();
  void StartNodes();
  bool IsSettled(ShardId shard) const;
  std::string Leftover() const;

  ClusterRun run_;
  KnownShards shards_{run_};
  Supervisor supervisor_{run_};
  InspectingRunner runner_{run_, shards_};
  MemberChanger member_changer_{run_, shards_, supervisor_};
  ShardSplitter splitter_{run_, shards_, runner_};
  PromisedTime time_{run_};
  OutageDrill drill_{run_, shards_, runner_, supervisor_, time_};
  KeyCallers callers_{run_, time_};
};

ExpiryWorld::ExpiryWorld(const RunRequest& request)
    : run_(request.seed, DrawOptions(request), request.trace) {
  const ClusterWorldOptions& options = run_.options;
  const auto died = [this](NodeIndex node) {
    callers_.OnDeath(node);
    run_.nemesis->OnDeath(node);
  };
  const auto stopped = [this](NodeIndex node, const absl::Status& why) {
    if (run_.host->machine(node).disk().dead()) return;  // its power is failing
    run_.record.Fail("node " + std::to_string(node) + " stopped itself: " + why.ToString());
  };
  const auto logged = std::bind_front(&KeyCallers::OnLine, &callers_);
  run_.host = std::make_unique<ClusterHost>(
      run_.world, run_.network, run_.record,
      ClusterHostOptions{
          .machine = options.machine, .node = options.node, .engine = options.engine},
      ClusterHost::Events{.died = died, .stopped = stopped, .logged = logged});
  run_.MakeNemesis(
      OptionsOfNemesis(options), [this](NodeIndex node) { supervisor_.Restart(node); },
      [this] { return shards_.Leaders(); });
  AddChange("split", options.split_interval, [this] { splitter_.SplitSomeShard(); });
  AddChange("hand-over", options.transfer_interval, [this] { member_changer_.OneTransfer(); });
  if (time_.GoesByMajority()) {
    run_.faults.Add("wrong clock", options.nemesis.clock,
                    [this](Random& random) { drill_.JumpWrongClock(random); });
  }
}

RunResult ExpiryWorld::Run() {
  InjectFaults();
  Heal();
  Settle();
  RunFor(seconds(2));
  callers_.AllowWrites(run_.random.Chance(1, 2));
  if (!run_.record.failed()) Disturb();
  callers_.AllowWrites(false);
  RunFor(KeyCallers::kTtlMax / 2);
  Await([this] { return Leftover(); });
  callers_.Finish();
  Await([this] { return callers_.HaveFinished() ? "" : "liveness: a caller gets no answer"; });
  // The processes end while the callers still exist.
  for (const auto& machine : run_.host->machines()) machine->Kill();
  return run_.Result(callers_.commands(), callers_.acknowledged());
}

void ExpiryWorld::Await(const std::function<std::string()>& lack) {
  const Duration end = run_.world.now() + seconds(60);
  for (; !run_.record.failed(); RunFor(milliseconds(100))) {
    const std::string what = lack();
    if (what.empty()) return;
    if (run_.world.now() >= end) return run_.record.Fail(what);
  }
}

void ExpiryWorld::AddChange(const std::string& name, Duration interval,
                            const std::function<void()>& change) {
  run_.faults.Add(name, interval, [this, name, change](Random&) {
    if (run_.faults.Begin(name)) change();
  });
}

void ExpiryWorld::InjectFaults() {
  StartNodes();
  Await([this] {
    shards_.LearnFirstShards();
    return shards_.all().empty() ? "liveness: no cluster is formed" : "";
  });
  run_.network.SetAllLinks(run_.options.links);
  callers_.Start();
  run_.faults.Start();
  RunFor(run_.options.safety_time);
}

void ExpiryWorld::Heal() {
  run_.safety_phase = false;
  run_.nemesis->Stop();
  run_.nemesis->HealNetwork();
  run_.network.SetAllLinks(LinkOptions());
  for (const auto& machine : run_.host->machines()) {
    machine->clock().SetRate(1'000'000);
    machine->SurviveCalls();
    machine->disk().SetOptions({});
    if (machine->running()) machine->executor().Stall(run_.world.now());
  }
}

void ExpiryWorld::Settle() {
  Duration unsettled_at = run_.world.now();
  Await([&] {
    StartNodes();
    runner_.Inspect();
    const bool settled =
        shards_.WhatArcsLack().empty() &&
        std::ranges::all_of(shards_.Groups(), [this](ShardId id) { return IsSettled(id); });
    if (!settled) unsettled_at = run_.world.now();
    return run_.world.now() - unsettled_at < milliseconds(500)
               ? "liveness: the shards do not settle"
               : "";
  });
  run_.record.Trace("settled");
  time_.OnSettled();
}

// The shards' clocks must count the time that each of these takes.
void ExpiryWorld::Disturb() {
  time_.OnDisturbed();
  const uint64_t choice = run_.random.Below(6);
  const std::vector<NodeIndex> leaders = shards_.Leaders();
  if (choice == 0) {
    splitter_.SplitSomeShard();
  } else if (choice == 1 || leaders.empty()) {
    member_changer_.OneTransfer();
  } else if (choice > 2 && (time_.HasTrueClocks() || time_.GoesByMajority())) {
    drill_.Run();
  } else {
    run_.record.Mark("expiry.leader_lost");
    run_.nemesis->Crash(run_.random.Pick(leaders), true);
    Await([this] {
      const auto is_led = [this](ShardId shard) { return run_.host->LeaderOf(shard).has_value(); };
      return std::ranges::all_of(shards_.Groups(), is_led) ? "" : "liveness: no leader is elected";
    });
  }
  Settle();
}

void ExpiryWorld::StartNodes() {
  for (NodeIndex node = 0; node < run_.host->size(); ++node) supervisor_.StartSoon(node);
}

bool ExpiryWorld::IsSettled(ShardId shard) const {
  constexpr uint64_t kEntriesInFlight = 10;
  const std::optional<NodeIndex> leader = run_.host->LeaderOf(shard);
  if (!leader.has_value()) return false;
  const raft::RaftStatus led = run_.host->ReplicaOf(*leader, shard)->raft;
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    const std::optional<node::ReplicaStatus> replica = run_.host->ReplicaOf(node, shard);
    if (!replica.has_value() || run_.host->IsStopping(node) || replica->raft.leader != led.self ||
        replica->raft.applied.value() + kEntriesInFlight < led.last_index.value()) {
      return false;
    }
  }
  return true;
}

std::string ExpiryWorld::Leftover() const {
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    for (const auto& [folder, engine] : run_.host->engines(node).open()) {
      const std::string left = LeftoverIn(*engine, ShardOfState(folder));
      if (!left.empty())
        return absl::StrCat("leftover: ", folder, " of node ", node, " keeps ", left);
    }
  }
  return "";
}

}  // namespace

RunResult RunExpiryWorld(const RunRequest& request) { return ExpiryWorld(request).Run(); }

std::span<const std::string_view> RequiredExpiryMarks() { return kMarks; }

}  // namespace flotilla::simulation
