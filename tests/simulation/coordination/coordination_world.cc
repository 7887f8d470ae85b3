#include "tests/simulation/coordination/coordination_world.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kv/rows/history_rows.h"
#include "kv/rows/leases.h"
#include "kv/rows/rows.h"
#include "tests/simulation/cluster/healing_cluster.h"
#include "tests/simulation/coordination/key_writers.h"
#include "tests/simulation/coordination/lease_holders.h"
#include "tests/simulation/coordination/watchers.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr std::string_view kCoordinationMarks[] = {
    "cluster.membership_changed", "cluster.shard_split",    "cluster.transferred",
    "lease.keys_expired",         "lease.keys_revoked",     "lease.leader_lost",
    "lease.loss_checked",         "lease.renewed_in_child", "lock.fence_held",
    "lock.fence_refused",         "lock.lease_had_ended",   "lock.waiter_woken",
    "log.snapshot_installed",     "nemesis.clock",          "watch.batch_undone",
    "watch.change_saved",         "watch.compacted",        "watch.foreign_cursor_refused",
    "watch.lag_checked",          "watch.listing_paged",    "watch.old_cursor",
    "watch.range_lapsed",         "watch.trimmed_by_age",   "watch.trimmed_by_size",
    "watch.write_over_expired",   "watch.write_replayed",
};

// As in the expiry world, this covers the pause between two reaps and the delays of a commit.
constexpr Duration kLeaseLatenessMax = milliseconds(300);
// Shards count as stable when no leader has changed and no node has restarted for this long.
constexpr Duration kStableAfter = milliseconds(500);
constexpr Duration kShortRetentionMax = seconds(6);

ClusterWorldOptions DrawCoordinationOptions(const RunRequest& request) {
  ClusterWorldOptions options = HealingCluster::DrawOptions(request);
  Random random = SimWorld(request.seed).Stream("coordination options");
  // The oracle needs two voters in every group (committed_log.h).
  options.nodes = std::max<uint32_t>(options.nodes, 3);
  options.clients = 0;
  options.node.balance = false;
  options.node.split_bytes = options.node.split_load = 0;
  if (options.membership_interval == Duration::zero()) options.spares = 0;
  options.node.snapshot_bytes_per_second *= 16;
  // A stall that began among the faults would make leases late in the healed cluster.
  options.machine.disk.stall = options.engine.stall_one_in_writes = 0;
  // Histories age by session time, of which one entry adds a tenth of this at most.
  options.node.session_limits.idle_expiry = seconds(60);
  options.client.workload = {};
  for (uint64_t left = random.Between(1, 4); left > 0; --left) {
    options.client.workload.groups.push_back({.tag = absl::StrCat("t", left)});
  }
  if (random.Chance(1, 2)) options.split_interval = milliseconds(random.Between(500, 4'000));
  if (random.Chance(1, 2)) options.nemesis.clock = {};
  if (random.Chance(3, 4)) {
    options.node.history_retention =
        milliseconds(random.Between(1'000, kShortRetentionMax / milliseconds(1)));
  }
  if (random.Chance(1, 4)) options.node.history_bytes = random.Between(200, 5'000);
  // A watch's pages shrink with the memory for answers.
  options.gateway = {};
  if (random.Chance(1, 2)) options.gateway.max_unsent_bytes = random.Between(8'000, 40'000);
  return options;
}

// Describes a row that a replica should have removed once all leases and watches have ended.
std::string CoordinationLeftover(const storage::Engine& engine, ShardId shard, bool keeps_history) {
  const auto state = kv::LoadApplied(engine, shard);
  if (!state.ok()) return "a state that cannot be read";
  const auto rows = engine.NewIterator();
  for (rows->Seek(kv::AllDataRowsBegin()); rows->Valid(); rows->Next()) {
    const std::string_view key = rows->key();
    if (key < kv::AllDataRowsEnd() && kv::DecodeDataRow(rows->value())->lease != 0) {
      return "a leased key";
    }
    if (kv::IsLeaseRowKey(key)) return "the row of a lease";
    if (key >= kv::DeadlineRowKey({}) && key < kv::DeadlineRowsEnd()) return "a deadline";
    if (key.starts_with(kv::LeaseUsageRowKey(std::nullopt))) return "the usage of leases";
    if (keeps_history) continue;
    if (key[0] == kv::SavedChangeRowKey({}, 0)[0]) return "a saved change";
    if (key >= kv::ChangeRowKey(0) && key < kv::ChangeRowsEnd()) return "the row of a change";
    if (key >= kv::RangeRowKey({}) && key < kv::RangeRowsEnd()) return "the row of a range";
  }
  if (state->expiry.leases != 0) return "a count of leases";
  return keeps_history || state->history.empty() ? "" : "a count of changes or ranges";
}

class CoordinationWorld {
 public:
  explicit CoordinationWorld(const RunRequest& request)
      : cluster_(request, DrawCoordinationOptions(request), Events(),
                 [](NodeIndex, const absl::Status&) { return false; }) {}

  RunResult Run();

 private:
  ClusterHost::Events Events();
  void RunFor(Duration time) { cluster_.runner().RunUntil(run_.world.now() + time); }
  // Repeats itself until the run ends.
  void CheckLateness();
  // The lives of the nodes and the terms of the leaders; empty while any of them is missing.
  std::vector<uint64_t> Regime() const;
  void Disturb();
  std::string Leftover() const;

  HealingCluster cluster_;
  ClusterRun& run_ = cluster_.run();
  CoordinationOracle oracle_{run_};
  CoordinationPorts ports_{run_};
  KeyWriters writers_{run_, ports_};
  Watchers watchers_{run_, ports_, oracle_};
  LeaseHolders holders_{run_, ports_, oracle_};

  std::vector<uint64_t> regime_;
  Duration regime_since_{};
  // The shards' clocks have counted all time since then.
  std::optional<Duration> counts_since_;
};

ClusterHost::Events CoordinationWorld::Events() {
  ClusterHost::Events events;
  events.newest = [this](ShardId shard, const auto& batch, const auto& state) {
    oracle_.OnNewest(shard, batch, state);
  };
  events.started = [this](NodeIndex node) { ports_.OnStarted(node); };
  events.ending = [this](NodeIndex node) {
    ports_.OnEnding(node);
    // Only true wall clocks can tell how long a node was down.
    if (!oracle_.has_sound_clocks()) counts_since_.reset();
  };
  events.sent = [this](NodeIndex, std::string_view envelope) { oracle_.OnSent(envelope); };
  return events;
}

RunResult CoordinationWorld::Run() {
  cluster_.Form(run_.options.machines());
  cluster_.Await([this] {
    const bool has_all = oracle_.shard_count() == run_.options.node.initial_shards;
    return has_all ? "" : "liveness: a shard applies nothing";
  });
  writers_.Start();
  watchers_.Start();
  holders_.Start();
  cluster_.InjectFaults();
  cluster_.Heal();
  cluster_.MaybeBreakOneLink();
  cluster_.Settle();
  CheckLateness();
  cluster_.Await([this] { return counts_since_ ? "" : "liveness: the leaders keep changing"; });
  RunFor(seconds(1));
  holders_.Stop();
  // Without writes, only the leases keep the shards' clocks running.
  if (run_.random.Chance(1, 2)) writers_.Stop();
  RunFor(milliseconds(500));
  if (!run_.record.failed()) Disturb();
  RunFor(seconds(1));
  writers_.Stop();
  cluster_.Await([this] {
    return oracle_.leases().living() > 0 ? "ends late: a lease stays" : watchers_.WhatIsOwed();
  });
  watchers_.Finish();
  cluster_.Await([this] { return Leftover(); });
  return cluster_.Finish(ports_.calls(), ports_.acknowledged());
}

void CoordinationWorld::CheckLateness() {
  const Duration now = run_.world.now();
  const std::vector<uint64_t> regime = Regime();
  if (std::exchange(regime_, regime) != regime || regime.empty()) regime_since_ = now;
  watchers_.SetStableSince(regime.empty() ? Duration::max() : regime_since_);
  if (now - regime_since_ >= kStableAfter) {
    if (!counts_since_.has_value()) counts_since_ = now;
    oracle_.Require(oracle_.leases().Overdue(now - kLeaseLatenessMax, *counts_since_));
  }
  run_.After(milliseconds(100), [this] { CheckLateness(); });
}

std::vector<uint64_t> CoordinationWorld::Regime() const {
  if (oracle_.AwaitsFirstTick()) return {};
  std::vector<uint64_t> regime;
  size_t leaders = 0;
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    if (run_.host->node(node) == nullptr || run_.host->IsStopping(node)) return {};
    regime.push_back(run_.host->machine(node).life());
    for (const node::ReplicaStatus& replica : run_.host->node(node)->Status().replicas) {
      if (replica.raft.role != raft::Role::kLeader) continue;
      regime.push_back(replica.raft.term.value());
      ++leaders;
    }
  }
  return leaders == oracle_.shard_count() ? regime : std::vector<uint64_t>();
}

// The abandoned leases must count the time that this takes.
void CoordinationWorld::Disturb() {
  const ShardId shard = run_.random.Pick(cluster_.shards().all()).shard;
  const std::optional<NodeIndex> leader = run_.host->LeaderOf(shard);
  if (!leader.has_value()) return;
  if (run_.random.Chance(1, 2)) {
    run_.record.Mark("lease.leader_lost");
    return run_.nemesis->Crash(*leader, true);
  }
  const NodeId target = NodeOf((*leader + 1) % run_.host->size());
  run_.host->node(*leader)->TransferLeadership(shard, target, [](const absl::Status&) {});
}

std::string CoordinationWorld::Leftover() const {
  const bool keeps_history = run_.options.node.history_retention > kShortRetentionMax;
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    if (run_.host->node(node) == nullptr) return "liveness: a node stays down";
    for (const auto& [folder, engine] : run_.host->engines(node).open()) {
      const std::string left = CoordinationLeftover(*engine, ShardOfState(folder), keeps_history);
      if (left.empty()) continue;
      return absl::StrCat("leftover: ", folder, " of node ", node, " keeps ", left);
    }
  }
  return "";
}

}  // namespace

RunResult RunCoordinationWorld(const RunRequest& request) {
  return CoordinationWorld(request).Run();
}

std::span<const std::string_view> RequiredCoordinationMarks() { return kCoordinationMarks; }

}  // namespace flotilla::simulation
