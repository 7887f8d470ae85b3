#include "tests/simulation/cluster/world/health_judge.h"

#include <algorithm>
#include <bit>
#include <chrono>
#include <tuple>
#include <vector>

#include "absl/strings/str_cat.h"
#include "flotilla/v1/cluster.pb.h"
#include "health/status_codec.h"
#include "raft/quorum.h"
#include "server/core/codec/cluster_codec.h"

namespace flotilla::simulation {

namespace {

constexpr Duration kBetweenHealthChecks = std::chrono::milliseconds(250);
// A broken link takes a second to notice, and a relay is reported after two more.
constexpr Duration kUntrueHealthMax = std::chrono::seconds(6);

bool HasMachine(uint32_t machines, NodeIndex node) { return (machines >> node & 1) != 0; }

}  // namespace

void HealthJudge::JudgeWhenDue() {
  const Duration now = run_.world.now();
  if (now < due_at_) return;
  due_at_ = now + kBetweenHealthChecks;
  const ClusterHealth health = Ask();
  if (health.failures_tolerated > 0) run_.record.Mark("check.health_tolerates");
  const std::string untrue = WhatIsUntrue(health);
  if (std::exchange(untrue_, untrue) != untrue) untrue_since_ = now;
  if (!untrue.empty() && now - untrue_since_ > kUntrueHealthMax)
    run_.record.Fail("health: " + untrue);
}

ClusterHealth HealthJudge::Ask() const {
  ClusterStatus cluster;
  for (NodeIndex index = 0; index < run_.host->size(); ++index) {
    if (!Runs(index)) continue;
    const node::Node& node = *run_.host->node(index);
    v1::GetClusterStatusResponse response;
    server::EncodeStatus(node.Status(), &response);
    response.set_ready(node.Ready());
    cluster.nodes.push_back(health::DecodeNodeStatus(response));
  }
  return cluster.health();
}

bool HealthJudge::Runs(NodeIndex node) const {
  return run_.host->node(node) != nullptr &&
         run_.host->machine(node).executor().stalled_until() <= run_.world.now();
}

std::map<ShardId, HealthJudge::Group> HealthJudge::Groups() const {
  const auto authority = [](const raft::RaftStatus& raft) {
    return std::tuple(raft.term, raft.role == raft::Role::kLeader, raft.last_index);
  };
  std::map<ShardId, Group> groups;
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    if (!Runs(node)) continue;
    node::NodeStatus status = run_.host->node(node)->Status();
    if (status.metadata.replica.has_value()) status.replicas.push_back(*status.metadata.replica);
    for (const node::ReplicaStatus& replica : status.replicas) {
      Group& group = groups[replica.shard];
      if (replica.failed) continue;
      if (authority(replica.raft) > authority(group.newest)) group.newest = replica.raft;
      if (status.disk.condition == node::DiskCondition::kHung) continue;
      if (is_unfit_ == nullptr || !is_unfit_(node, replica.shard)) group.fit |= 1U << node;
    }
  }
  return groups;
}

// A size limit counts only once a large message has shown it.
bool HealthJudge::Reaches(NodeIndex from, NodeIndex to, Machines up) const {
  const auto are_linked = [&network = run_.network](NodeIndex a, NodeIndex b) {
    return a == b || !(network.blocked(a, b) || network.blocked(b, a) ||
                       network.has_stalled(a, b) || network.has_stalled(b, a));
  };
  for (NodeIndex via = 0; via < run_.host->size(); ++via) {
    if (HasMachine(up, via) && Runs(via) && are_linked(from, via) && are_linked(via, to))
      return true;
  }
  return false;
}

bool HealthJudge::CanServe(const Group& group, Machines up) const {
  const raft::Configuration& configuration = group.newest.configuration;
  std::vector<raft::Member> voters = configuration.AllMembers();
  std::erase_if(voters, [&](const raft::Member& member) {
    return !configuration.IsVoter(member.replica) ||
           !HasMachine(group.fit & up, MachineOf(member.node));
  });
  return std::ranges::any_of(voters, [&](const raft::Member& leader) {
    return raft::IsQuorum(configuration, [&](ReplicaId replica) {
      const auto voter = std::ranges::find(voters, replica, &raft::Member::replica);
      return voter != voters.end() && Reaches(MachineOf(leader.node), MachineOf(voter->node), up);
    });
  });
}

std::string HealthJudge::WhatIsUntrue(const ClusterHealth& health) const {
  const bool says_healthy = health.state == "healthy";
  if (!says_healthy && health.failures_tolerated == 0) return "";
  const Machines all = (1U << run_.host->size()) - 1;
  for (const auto& [shard, group] : Groups()) {
    const std::string name = "shard " + ToString(shard);
    if (says_healthy && group.newest.role != raft::Role::kLeader)
      return "it says healthy, but " + name + " has no leader";
    for (const raft::Member& voter : group.newest.configuration.voters) {
      const NodeIndex node = MachineOf(voter.node);
      if (says_healthy &&
          !(HasMachine(group.fit, node) && Reaches(MachineOf(group.newest.self.node), node, all)))
        return absl::StrCat("it says healthy, but ", name, " lacks its voter on machine ", node);
    }
    for (Machines failing = 0; failing <= all; ++failing) {
      if (std::cmp_greater(std::popcount(failing), health.failures_tolerated)) continue;
      if (CanServe(group, all & ~failing)) continue;
      return absl::StrCat("it says that ", health.failures_tolerated, " more may fail, but ", name,
                          " would not survive the machines of mask ", failing);
    }
  }
  return "";
}

}  // namespace flotilla::simulation
