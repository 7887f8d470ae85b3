#include "tests/simulation/users/users_world.h"

#include <chrono>
#include <memory>

#include "kv/directory/directory.h"
#include "tests/simulation/cluster/healing_cluster.h"
#include "tests/simulation/users/user_callers.h"

namespace flotilla::simulation {

namespace {

constexpr std::string_view kUsersMarks[] = {
    "cluster.shard_split",    "disk.no_space",
    "log.snapshot_installed", "nemesis.clock",
    "users.change_repeated",  "users.change_unknown",
    "users.denied",           "users.disabled",
    "users.enabled",          "users.foreign_session_refused",
    "users.lease_ended",      "users.served",
    "users.served_in_lease",  "users.unauthenticated",
};

// The default of --access.max-age.
constexpr Duration kPolicyMaxAge = std::chrono::seconds(1);

ClusterWorldOptions DrawUsersOptions(const RunRequest& request) {
  ClusterWorldOptions options = HealingCluster::DrawOptions(request);
  options.clients = 0;
  // The policy is one value.
  options.node.limits = {};
  return options;
}

class UsersWorld {
 public:
  explicit UsersWorld(const RunRequest& request)
      : cluster_(request, DrawUsersOptions(request), Events(),
                 [](NodeIndex, const absl::Status&) { return false; }) {}

  RunResult Run();

 private:
  ClusterHost::Events Events();

  HealingCluster cluster_;
  ClusterRun& run_ = cluster_.run();
  GuardedPorts ports_ = GuardedPorts(run_.options.machines());
  AccessJudge judge_{run_, kPolicyMaxAge};
  Administrator administrator_{cluster_, ports_, judge_};
  UserCallers callers_{cluster_, ports_, judge_, administrator_};
};

ClusterHost::Events UsersWorld::Events() {
  ClusterHost::Events events;
  events.died = [this](NodeIndex node) { ports_[node].reset(); };
  events.newest = [this](ShardId shard, const auto& batch, const auto&) {
    if (shard != kv::kDirectoryShard) judge_.OnRows(batch);
  };
  events.starting = [this](NodeIndex node, node::NodeOptions&) {
    ports_[node] =
        std::make_unique<GuardedPort>(run_.host->machine(node), kPolicyMaxAge, run_.random.Split());
    return &ports_[node]->authorizer();
  };
  events.started = [this](NodeIndex node) { ports_[node]->Attach(*run_.host->node(node)); };
  return events;
}

RunResult UsersWorld::Run() {
  cluster_.Form(run_.options.machines());
  // Switching access control on needs every node, which many runs never have under faults.
  if (run_.random.Chance(2, 3)) {
    run_.network.SetAllLinks(LinkOptions());
    administrator_.AwaitAccessControl(12);
    run_.network.SetAllLinks(run_.options.links);
  }
  cluster_.Repeat(std::chrono::milliseconds(run_.random.Between(30, 400)),
                  [this] { administrator_.ChangeSomething(); });
  cluster_.Repeat(std::chrono::milliseconds(run_.random.Between(5, 30)),
                  [this] { callers_.CallSomeNode(); });
  cluster_.InjectFaults();
  cluster_.Heal();
  cluster_.MaybeBreakOneLink();
  administrator_.AwaitAccessControl(1);
  callers_.AwaitService();
  return cluster_.Finish(judge_.calls(), judge_.served());
}

}  // namespace

RunResult RunUsersWorld(const RunRequest& request) { return UsersWorld(request).Run(); }

std::span<const std::string_view> RequiredUsersMarks() { return kUsersMarks; }

}  // namespace flotilla::simulation
