#include "tests/simulation/upgrade/upgrader.h"

#include <algorithm>
#include <chrono>
#include <string>

#include "absl/strings/str_cat.h"
#include "kv/cluster_version.h"

namespace flotilla::simulation {

namespace {

constexpr uint32_t kNewestBuild = kv::kNewestClusterVersion;
constexpr Duration kHandOverLimit = std::chrono::seconds(3);

}  // namespace

Upgrader::Upgrader(HealingCluster& cluster, VersionJudge& judge, uint32_t version)
    : cluster_(cluster),
      run_(cluster.run()),
      judge_(judge),
      random_(run_.world.Stream("upgrader")) {
  goal_ = random_.Between(version + 1, kNewestBuild);
  for (NodeIndex node = 0; node < run_.options.machines(); ++node) {
    installed_.push_back(random_.Chance(1, 2) ? version : goal_);
  }
  installed_[random_.Below(run_.options.nodes)] = version;
  run_.faults.Add("change of build", std::chrono::milliseconds(random_.Between(400, 3'000)),
                  [this](Random& random) { ChangeSomeBuild(random); });
  run_.faults.Add("raise", std::chrono::milliseconds(random_.Between(200, 3'000)),
                  [this](Random& random) { RaiseAtSomeNode(random); });
}

// An operator soon replaces a build that cannot take part.
uint32_t Upgrader::OnStarting(NodeIndex node) {
  const uint32_t build = installed_[node];
  installed_[node] = std::max(build, judge_.highest());
  return build;
}

// Another node goes back after the check, and before it hears of the raise.
void Upgrader::OnLogged(NodeIndex node, std::string_view event) {
  if (event != "cluster_version_raised" || !run_.safety_phase) return;
  const auto other = static_cast<NodeIndex>(random_.Below(installed_.size()));
  if (other == node || random_.Chance(2, 3)) return;
  run_.world.AtEndOfEvent([this, other] { Install(other, judge_.highest() - 1, false); });
}

void Upgrader::ChangeSomeBuild(Random& random) {
  auto node = static_cast<NodeIndex>(random.Below(installed_.size()));
  const bool goes_back = random.Chance(1, 4);
  const bool in_order = random.Chance(1, 2);
  const bool rolls_on = random.Chance(1, 2);
  if (rolls_on && judge_.highest() >= goal_) goal_ = kNewestBuild;
  const auto build = static_cast<uint32_t>(goes_back ? random.Between(1, goal_ - 1) : goal_);
  if (!goes_back) {
    const auto oldest = std::ranges::min_element(installed_);
    if (*oldest < goal_) node = static_cast<NodeIndex>(oldest - installed_.begin());
  }
  if (run_.faults.Begin(absl::StrCat("build ", build, " on ", node)))
    Install(node, build, in_order);
}

void Upgrader::Install(NodeIndex node, uint32_t build, bool in_order) {
  installed_[node] = build;
  if (judge_.build(node) == build) return;
  if (build < judge_.build(node) && build >= judge_.Permitted()) {
    run_.record.Mark("upgrade.went_back");
  }
  if (in_order) return run_.nemesis->StopInOrder(node, kHandOverLimit);
  run_.nemesis->Crash(node, false);
}

void Upgrader::RaiseAtSomeNode(Random& random) {
  const auto node = static_cast<NodeIndex>(random.Below(installed_.size()));
  const auto victim = static_cast<NodeIndex>(random.Below(installed_.size()));
  const uint64_t how = random.Below(6);
  if (!run_.faults.Begin(absl::StrCat("raise at ", node))) return;
  bool is_due = true;
  for (NodeIndex each = 0; each < installed_.size(); ++each) {
    is_due = is_due && judge_.build(each) > judge_.highest();
  }
  if (is_due) DisturbRaise(victim, how);
  Raise(node);
}

// A raise takes milliseconds, which the other faults seldom hit.
void Upgrader::DisturbRaise(NodeIndex victim, uint64_t how) {
  if (how == 0) {
    run_.nemesis->DieAtDiskCall(victim, random_.Between(1, 40));
  } else if (how == 1 && run_.options.HasDiskFaults()) {
    SimDisk& disk = run_.host->machine(victim).disk();
    disk.SetErrors(0, 0, 300'000);
    run_.After(std::chrono::milliseconds(100), [&disk] { disk.SetErrors(0, 0, 0); });
  } else if (how <= 3) {
    for (NodeIndex node = 0; node < installed_.size(); ++node) KillAfterNaming(node);
  }
}

// The next process finds the name in the page cache, although its directory was never synced.
void Upgrader::KillAfterNaming(NodeIndex node) {
  SimMachine& machine = run_.host->machine(node);
  const auto kill = [this, node] {
    run_.world.AtEndOfEvent([this, node] { run_.nemesis->Crash(node, false); });
  };
  machine.disk().DieAfterCall(DiskCall::kName, random_.Between(3, 5), 0, kill);
}

void Upgrader::Raise(NodeIndex node) {
  if (run_.host->node(node) == nullptr) return;
  const uint64_t number = judge_.OnRaiseBegun(node);
  run_.host->node(node)->UpgradeCluster(
      node::UpgradeMode::kRaise, [this, number](const absl::StatusOr<node::UpgradeReport>& report) {
        judge_.OnRaiseAnswered(number, report);
        is_finished_ = report.ok() && report->nodes.size() == installed_.size() &&
                       std::ranges::all_of(report->nodes, [](const auto& member) {
                         return member.obstacle.empty() && member.cluster_version == kNewestBuild;
                       });
      });
}

void Upgrader::AwaitBuild(NodeIndex node, uint32_t build) {
  cluster_.Await([this, node, build]() -> std::string {
    installed_[node] = build;
    if (judge_.build(node) != build) run_.host->StopInOrder(node, kHandOverLimit);
    const bool runs = judge_.build(node) == build && run_.host->node(node) != nullptr &&
                      !run_.host->IsStopping(node);
    return runs ? "" : absl::StrCat("liveness: node ", node, " does not run with build ", build);
  });
}

void Upgrader::RollOut(NodeIndex count) {
  for (NodeIndex node = 0; node < count; ++node) AwaitBuild(node, goal_);
}

void Upgrader::AdmitAll() {
  cluster_.Await([this] { return judge_.IsRaising() ? "liveness: a raise gets no answer" : ""; });
  for (NodeIndex node = 0; node < installed_.size(); ++node) {
    AwaitBuild(node, std::max(installed_[node], judge_.Permitted()));
  }
}

void Upgrader::Finish() {
  for (NodeIndex node = 0; node < installed_.size(); ++node) AwaitBuild(node, kNewestBuild);
  is_finished_ = false;
  cluster_.Await([this] {
    if (is_finished_) return "";
    if (!judge_.IsRaising()) Raise(static_cast<NodeIndex>(random_.Below(installed_.size())));
    return "liveness: the upgrade does not finish";
  });
}

}  // namespace flotilla::simulation
