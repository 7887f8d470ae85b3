#include "tests/simulation/upgrade/upgrade_world.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "tests/simulation/cluster/healing_cluster.h"
#include "tests/simulation/cluster/oracle/state_witness.h"
#include "tests/simulation/cluster/world/library_clients.h"
#include "tests/simulation/history/history_checks.h"
#include "tests/simulation/store/oracle/row_audit.h"
#include "tests/simulation/upgrade/newer_requests.h"
#include "tests/simulation/upgrade/upgrader.h"
#include "tests/simulation/upgrade/version_judge.h"

namespace flotilla::simulation {

namespace {

constexpr std::string_view kUpgradeMarks[] = {
    "check.slots",
    "cluster.shard_split",
    "disk.no_space",
    "log.cluster_version_not_stored",
    "log.replica_repair_step",
    "log.scrub_finished",
    "log.snapshot_installed",
    "nemesis.clock",
    "upgrade.folder_refused",
    "upgrade.obstacle",
    "upgrade.raised_under_faults",
    "upgrade.request_refused",
    "upgrade.shut_out",
    "upgrade.went_back",
    "upgrade.write_read_back",
};

struct UpgradeOptions {
  ClusterWorldOptions cluster;
  uint32_t version = 1;   // at the bootstrap
  NodeIndex members = 0;  // the other machines start during the faults
};

UpgradeOptions DrawUpgradeOptions(const RunRequest& request) {
  Random random = SimWorld(request.seed).Stream("upgrade options");
  UpgradeOptions options{.cluster = HealingCluster::DrawOptions(request)};
  ClusterWorldOptions& cluster = options.cluster;
  options.version = random.Between(1, kv::kNewestClusterVersion - 1);
  options.members = random.Between(cluster.nodes, cluster.machines());
  cluster.node.advertise_redis = "node:6173";
  cluster.node.advertise_redis_cluster = "node:6174";
  if (random.Chance(1, 2)) cluster.DrawScrubbing(random);
  if (random.Chance(1, 2)) {
    cluster.clients = 0;
    cluster.has_idle_client = false;
    cluster.client_fault_interval = {};
  }
  return options;
}

class UpgradeWorld {
 public:
  UpgradeWorld(const RunRequest& request, const UpgradeOptions& options)
      : members_(options.members),
        cluster_(
            request, options.cluster, Events(),
            [this](NodeIndex node, const absl::Status& why) { return judge_.MayStop(node, why); }),
        judge_(run_, options.members, options.version),
        upgrader_(cluster_, judge_, options.version) {}

  RunResult Run();

 private:
  ClusterHost::Events Events();
  void OnRows(ShardId shard, const storage::WriteBatch& batch, const storage::StateReader& state);
  void StartCallers();
  void JudgeHistory();

  const NodeIndex members_;
  HealingCluster cluster_;
  ClusterRun& run_ = cluster_.run();
  VersionJudge judge_;
  Upgrader upgrader_;
  NewerRequests requests_{cluster_};
  LibraryClients clients_{run_, cluster_.shards(), cluster_.supervisor(), cluster_.runner(),
                          cluster_.convergence()};
};

ClusterHost::Events UpgradeWorld::Events() {
  ClusterHost::Events events;
  events.died = [this](NodeIndex node) { judge_.OnDeath(node); };
  events.logged = [this](NodeIndex node, std::string_view event) {
    judge_.OnLogged(node, event);
    upgrader_.OnLogged(node, event);
  };
  events.newest = [this](ShardId shard, const auto& batch, const auto& state) {
    OnRows(shard, batch, state);
  };
  events.starting = [this](NodeIndex node, node::NodeOptions& options) {
    options.supported_version = upgrader_.OnStarting(node);
    judge_.OnStarting(node, options.supported_version);
  };
  events.started = [this](NodeIndex node) { judge_.OnStarted(node); };
  events.sent = [this](NodeIndex node, std::string_view envelope) {
    judge_.OnSent(node, envelope);
  };
  return events;
}

void UpgradeWorld::OnRows(ShardId shard, const storage::WriteBatch& batch,
                          const storage::StateReader& state) {
  judge_.OnRows(batch);
  requests_.OnRows(batch);
  if (const auto applied = kv::LoadApplied(state, shard); applied.ok()) {
    const auto was_hash = [this](uint64_t) {
      return judge_.Permitted() < kv::kVersionWithCollections;
    };
    // The rows of deadlines and hashes change their form while a search is under way.
    const std::string misfit =
        applied->expiry.passes_left == 1 ? store::AuditRows(state, shard, was_hash) : "";
    if (!misfit.empty()) run_.record.Fail("rows: shard " + ToString(shard) + " has " + misfit);
  }
  if (run_.options.clients == 0) return;
  for (HistoryCall& seen : WitnessesOf(shard, batch, state, run_.world.now())) {
    if (seen.tag != TagOf(NewerRequests::kSystemTag)) run_.history.AddWitness(std::move(seen));
  }
}

RunResult UpgradeWorld::Run() {
  cluster_.Form(members_);
  // A raise needs the new build on every node, which few runs reach under faults.
  if (run_.random.Chance(1, 2)) upgrader_.RollOut(members_);
  if (!run_.record.failed()) StartCallers();
  cluster_.InjectFaults();
  cluster_.Heal();
  clients_.HealClients();
  // The builds are still mixed, and the cluster must serve like this.
  upgrader_.AdmitAll();
  clients_.AwaitFinalCalls();
  cluster_.Settle();
  upgrader_.Finish();
  requests_.AwaitService();
  clients_.AwaitFinalReads();
  clients_.AbandonCalls();
  if (!run_.record.failed()) JudgeHistory();
  const auto& calls = run_.history.calls();
  const auto acknowledged = std::ranges::count(calls, OpFate::kOk, &HistoryCall::fate);
  clients_.DestroyClients();
  return cluster_.Finish(calls.size() + requests_.sent(), acknowledged + requests_.acknowledged());
}

void UpgradeWorld::StartCallers() {
  clients_.StartClients();
  run_.faults.Add("client", run_.options.client_fault_interval,
                  [this](Random& random) { clients_.DisturbClient(random); });
  cluster_.Repeat(std::chrono::milliseconds(run_.random.Between(20, 200)),
                  [this] { requests_.SendOne(); });
  for (NodeIndex late = members_; late < run_.options.machines(); ++late) {
    run_.After(run_.random.Exponential(run_.options.safety_time / 3), [this, late] {
      if (run_.safety_phase) cluster_.supervisor().StartSoon(late);
    });
  }
}

void UpgradeWorld::JudgeHistory() {
  const JudgeOptions options{.value_bytes_max = run_.options.node.limits.max_value_bytes};
  CheckHistory(run_.history, options, [this](const std::string& what, const Judgement& judgement) {
    run_.record.Fail(what + ": " + judgement.reason);
  });
  if (!run_.history.slots().empty()) run_.record.Mark("check.slots");
}

}  // namespace

RunResult RunUpgradeWorld(const RunRequest& request) {
  return UpgradeWorld(request, DrawUpgradeOptions(request)).Run();
}

std::span<const std::string_view> RequiredUpgradeMarks() { return kUpgradeMarks; }

}  // namespace flotilla::simulation
