#include "tests/simulation/transactions/transactions_world.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "tests/simulation/cluster/healing_cluster.h"
#include "tests/simulation/transactions/bank_workload.h"
#include "tests/simulation/transactions/list_judge.h"
#include "tests/simulation/transactions/list_watchers.h"
#include "tests/simulation/transactions/list_workload.h"
#include "tests/simulation/transactions/redis_workload.h"
#include "tests/simulation/transactions/step_faults.h"

namespace flotilla::simulation {

namespace {

using std::chrono::milliseconds;

constexpr std::string_view kTransactionsMarks[] = {
    "bank.total_by_keys",
    "bank.total_by_views",
    "bank.transferred",
    "cluster.link_stays_broken",
    "cluster.membership_changed",
    "cluster.transferred",
    "log.snapshot_installed",
    "nemesis.clock",
    "redis.failing_script",
    "redis.hot_key",
    "redis.keys_reserved",
    "redis.multi",
    "redis.reading_script",
    "redis.rename",
    "redis.script",
    "redis.split_with_reservation",
    "redis.unknown",
    "redis.watch_broke",
    "redis.watch_held",
    "room.inserted",
    "snapshot.hold_lapsed",
    "snapshot.hold_met_locks",
    "snapshot.split_with_hold",
    "snapshot.turn_shared",
    "snapshot.views_timed_out",
    "snapshot.write_waited",
    "txn.aborted",
    "txn.answer_refused_by_session",
    "txn.answer_replayed",
    "txn.answered_without_writes",
    "txn.committed_at_once",
    "txn.committed_in_three_shards",
    "txn.condition_false_in_participant",
    "txn.conflict",
    "txn.copy_of_record_forgotten",
    "txn.decided_by_next_leader",
    "txn.decided_in_child",
    "txn.disk_was_full",
    "txn.event_checked",
    "txn.expired_under_intent",
    "txn.expired_under_shared_lock",
    "txn.finished_in_child",
    "txn.finishes_lost",
    "txn.intents_recorded",
    "txn.lease_was_ending",
    "txn.page_ended_at_lock",
    "txn.prepared_in_part",
    "txn.range_delete_waited",
    "txn.revocation_waited",
    "txn.step_delayed",
    "txn.write_waited",
};

ClusterWorldOptions DrawTransactionsOptions(const RunRequest& request) {
  ClusterWorldOptions options = HealingCluster::DrawOptions(request);
  Random random = SimWorld(request.seed).Stream("transactions options");
  // The oracle needs two voters in every group (committed_log.h).
  options.nodes = std::max<uint32_t>(options.nodes, 3);
  options.clients = 0;
  options.node.balance = false;
  options.node.split_bytes = options.node.split_load = 0;
  options.node.initial_shards = static_cast<uint32_t>(random.Between(2, 4));
  options.node.limits = {};
  options.node.snapshot_bytes_per_second *= 16;
  options.gateway = {};
  if (options.membership_interval == Duration::zero()) options.spares = 0;
  options.safety_time = milliseconds(random.Between(3'000, 7'000));
  if (random.Chance(1, 2)) options.split_interval = milliseconds(random.Between(300, 3'000));
  // A commit takes many rounds, so slow machines would leave most runs with few of them.
  if (random.Chance(3, 4)) {
    for (Duration* delay : {&options.links.delay_min, &options.links.delay_mean,
                            &options.node.round_spacing, &options.machine.disk.sync_latency_mean,
                            &options.machine.work_delay_mean, &options.machine.done_delay_mean}) {
      *delay /= 8;
    }
    options.links.loss /= 8;
  }
  // Splits cut at these tags. Each run has other ones, and so other slots.
  options.client.workload = {};
  for (uint64_t left = random.Between(2, 6); left > 0; --left) {
    options.client.workload.groups.push_back({.tag = absl::StrCat(left, random.Below(10))});
  }
  return options;
}

std::string WhatReplicaKeeps(const node::ReplicaStatus& replica) {
  if (replica.txn_locks > 0) return "locks";
  if (replica.txn_records > 0) return "a record";
  if (replica.is_held) return "a hold";
  if (replica.lock_waiters > 0) return "a waiter";
  return replica.leases > 0 ? "a lease" : "";
}

class TransactionsWorld {
 public:
  explicit TransactionsWorld(const RunRequest& request)
      : cluster_(request, DrawTransactionsOptions(request), Events(),
                 [](NodeIndex, const absl::Status&) { return false; }) {}

  RunResult Run();

 private:
  enum class Workload { kLists, kMortalKeys, kBank, kRooms, kRedis };
  struct Caller {
    TxnCaller calls;
    bool is_done = false;
    // What it had achieved when the cluster was healed.
    uint64_t transactions = 0;
    uint64_t snapshots = 0;
  };

  ClusterHost::Events Events();
  void StartCallers();
  void Act(Caller& caller);
  void ActHealed(Caller& caller, const std::function<void()>& done);
  std::string WhoIsBusy() const;
  std::string Leftover(const std::function<std::string(const node::ReplicaStatus&)>& keeps) const;
  void Judge();
  void AwaitEndOfViews();
  void Require(const std::string& broken) {
    if (!broken.empty()) run_.record.Fail(broken);
  }

  HealingCluster cluster_;
  ClusterRun& run_ = cluster_.run();
  Random random_ = run_.world.Stream("transactions world");
  TxnOracle oracle_{run_};
  NodePort port_{run_};
  CoordinationPorts watch_ports_{run_};
  ListWorkload lists_{run_};
  BankWorkload bank_{run_};
  // The other seeds have none, so those in regression_seeds.h still meet their situations.
  const bool has_redis_clients_ = run_.world.seed() % 2 == 1;
  RedisPort redis_port_{run_};
  RedisWorkload redis_{run_, redis_port_, lists_};
  ListWatchers watchers_{run_, watch_ports_};
  std::optional<StepFaults> step_faults_;
  std::deque<Caller> callers_;
  std::vector<Workload> mix_;
  Duration think_mean_{};
};

ClusterHost::Events TransactionsWorld::Events() {
  ClusterHost::Events events;
  events.newest = [this](ShardId shard, const auto& batch, const auto& state) {
    oracle_.OnNewest(shard, batch, state);
  };
  events.started = [this](NodeIndex node) { watch_ports_.OnStarted(node); };
  events.ending = [this](NodeIndex node) {
    watch_ports_.OnEnding(node);
    port_.OnEnding(node);
  };
  events.died = [this](NodeIndex node) { redis_port_.OnDeath(node); };
  events.sent = [this](NodeIndex, std::string_view envelope) { oracle_.OnSent(envelope); };
  return events;
}

RunResult TransactionsWorld::Run() {
  cluster_.Form(run_.options.machines());
  cluster_.Await([this] {
    const bool has_all = oracle_.shard_count() == run_.options.node.initial_shards;
    return has_all ? "" : "liveness: a shard applies nothing";
  });
  StartCallers();
  watchers_.Start();
  if (random_.Chance(1, 2)) step_faults_.emplace(run_);
  cluster_.InjectFaults();
  cluster_.Heal();
  for (Caller& caller : callers_) {
    caller.transactions = caller.calls.transactions();
    caller.snapshots = caller.calls.snapshots();
  }
  cluster_.MaybeBreakOneLink();
  cluster_.Await([this] { return WhoIsBusy(); });
  if (has_redis_clients_) redis_.StartContest();
  cluster_.Await([this] { return WhoIsBusy(); });
  cluster_.Settle();
  cluster_.Await([this] { return Leftover(WhatReplicaKeeps); });
  if (!run_.record.failed()) Judge();
  AwaitEndOfViews();
  return cluster_.Finish(port_.calls(), port_.acknowledged());
}

// A run with few workloads has more calls on each key.
void TransactionsWorld::StartCallers() {
  mix_ = random_.Pick<std::vector<Workload>>(
      {{Workload::kLists},
       {Workload::kLists, Workload::kMortalKeys},
       {Workload::kLists, Workload::kMortalKeys, Workload::kMortalKeys},
       {Workload::kBank, Workload::kBank, Workload::kRooms},
       {Workload::kLists, Workload::kMortalKeys, Workload::kBank, Workload::kRooms}});
  if (has_redis_clients_) mix_.insert(mix_.end(), random_.Between(1, 6), Workload::kRedis);
  think_mean_ = milliseconds(random_.Between(20, 150));
  for (uint64_t left = random_.Between(2, 8); left > 0; --left) {
    Act(callers_.emplace_back(Caller{TxnCaller(run_, cluster_.shards(), port_, random_.Split())}));
  }
}

// Callers pause until the same moments, so that they meet although most calls are short.
void TransactionsWorld::Act(Caller& caller) {
  const auto done = [this, &caller] {
    const Duration now = run_.world.now();
    const Duration pause =
        random_.Chance(1, 3) ? Duration::zero() : think_mean_ - now % think_mean_;
    run_.After(pause + random_.Exponential(milliseconds(1)), [this, &caller] { Act(caller); });
  };
  if (!run_.safety_phase) return ActHealed(caller, done);
  switch (random_.Pick(mix_)) {
    case Workload::kLists:
      return lists_.UseLists(caller.calls, done);
    case Workload::kMortalKeys:
      return lists_.UseMortalKeys(caller.calls, done);
    case Workload::kBank:
      return bank_.UseBank(caller.calls, done);
    case Workload::kRooms:
      return bank_.UseRooms(caller.calls, done);
    case Workload::kRedis:
      return redis_.UseLists(done);
  }
}

void TransactionsWorld::ActHealed(Caller& caller, const std::function<void()>& done) {
  if (caller.calls.transactions() < caller.transactions + 2) {
    bank_.Transfer(caller.calls, done);
  } else if (caller.calls.snapshots() == caller.snapshots) {
    bank_.ReadTotal(caller.calls, /*by_views=*/true, done);
  } else {
    caller.is_done = true;
  }
}

std::string TransactionsWorld::WhoIsBusy() const {
  for (const Caller& caller : callers_) {
    if (caller.is_done) continue;
    return caller.calls.transactions() < caller.transactions + 2
               ? "liveness: a caller's transactions keep failing"
               : "liveness: a caller's snapshot reads keep failing";
  }
  if (redis_.has_contestants()) return "liveness: a script on a hot key keeps failing";
  return port_.is_idle() && redis_port_.is_idle() ? "" : "liveness: a request stays unanswered";
}

std::string TransactionsWorld::Leftover(
    const std::function<std::string(const node::ReplicaStatus&)>& keeps) const {
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    if (run_.host->node(node) == nullptr) return "liveness: a node stays down";
    for (const node::ReplicaStatus& replica : run_.host->node(node)->Status().replicas) {
      const std::string left = keeps(replica);
      if (left.empty()) continue;
      return absl::StrCat("leftover: shard ", replica.shard.value(), " of node ", node, " keeps ",
                          left);
    }
  }
  return oracle_.Unfinished();
}

void TransactionsWorld::Judge() {
  const ValuesByKey values = oracle_.Values();
  ListHistory history = lists_.HistoryUpTo(values);
  RedisWorkload::AddListsOfFields(values, history.final_lists);
  Require(JudgeLists(history));
  Require(bank_.Judge(values));
  oracle_.Audit();
  cluster_.Await([&] {
    const std::string wrong = watchers_.Judge(history);
    Require(wrong);
    return wrong.empty() ? watchers_.WhatIsOwed(history) : wrong;
  });
}

// An abandoned view lasts for a minute, which only some runs wait for. The others drop them.
void TransactionsWorld::AwaitEndOfViews() {
  const bool waits = !oracle_.views().empty() && random_.Chance(1, 20);
  if (waits) run_.record.Mark("snapshot.views_timed_out");
  cluster_.Await([this, waits] {
    if (!waits && port_.is_idle()) {
      for (const auto& [slot, view] : oracle_.views()) {
        port_.Write({.operation = kv::DropView{slot, view}}, [](const node::WriteReply&) {});
      }
    }
    return Leftover([](const node::ReplicaStatus& replica) {
      return replica.pinned_views > 0 ? "a view" : WhatReplicaKeeps(replica);
    });
  });
}

}  // namespace

RunResult RunTransactionsWorld(const RunRequest& request) {
  return TransactionsWorld(request).Run();
}

std::span<const std::string_view> RequiredTransactionsMarks() { return kTransactionsMarks; }

}  // namespace flotilla::simulation
