#include "tests/simulation/cluster/world/machine_loss.h"

#include <algorithm>
#include <optional>
#include <string>

#include "node/node.h"
#include "raft/quorum.h"
#include "tests/simulation/cluster/world/replica_facts.h"

namespace flotilla::simulation {

void MachineLoss::LoseSomeMachine(Random& random) {
  const auto node = static_cast<NodeIndex>(random.Below(run_.options.machines()));
  if (!run_.faults.Begin("lose " + std::to_string(node) + " for good") ||
      supervisor_.lost().contains(node))
    return;
  std::set<NodeIndex> lost = supervisor_.lost();
  lost.insert(node);
  // A replica may discover a disk error or damage only when it restarts. Together with a lost
  // machine, that could cost its group the majority.
  if (run_.options.HasDiskFaults() || run_.options.atlas.damage > Duration::zero() ||
      !CanLose(lost))
    return;
  run_.record.Mark("cluster.lost_for_good");
  supervisor_.NoteLost(node);
  run_.nemesis->Crash(node, true);
}

// Each configuration that a replica uses, committed or pending, must keep a majority. All its
// voters must be present, because an absent voter could return with another configuration.
bool MachineLoss::CanLose(const std::set<NodeIndex>& machines) const {
  for (const ShardId group : shards_.Groups()) {
    bool known = false;
    for (NodeIndex node = 0; node < run_.options.machines(); ++node) {
      if (supervisor_.lost().contains(node)) continue;
      if (run_.host->node(node) == nullptr) return false;
      const std::optional<node::ReplicaStatus> replica = run_.host->ReplicaOf(node, group);
      if (!replica.has_value() || replica->raft.configuration.voters.empty()) continue;
      const raft::Configuration& configuration = replica->raft.configuration;
      if (replica->failed || !configuration.returning.empty()) return false;
      // The balancer may still move one of these few voters to a machine that is lost.
      if (run_.options.node.balance && configuration.voters.size() < 3) return false;
      std::set<ReplicaId> left;
      for (const raft::Member& member : configuration.AllMembers()) {
        const NodeIndex machine = MachineOf(member.node);
        const bool there = run_.host->ReplicaOf(machine, group).has_value();
        const bool is_missing = !there && !supervisor_.lost().contains(machine);
        if (is_missing && configuration.IsVoter(member.replica)) return false;
        if (there && !machines.contains(machine)) left.insert(member.replica);
      }
      const auto is_left = [&left](ReplicaId id) { return left.contains(id); };
      if (!raft::IsQuorum(configuration, is_left)) return false;
      known = true;
    }
    if (!known) return false;
  }
  return true;
}

// Each group must agree on one settled configuration. Its voters on the other machines must be
// present, healthy and a majority.
bool MachineLoss::CanSpare(const std::set<NodeIndex>& machines) const {
  for (const ShardId group : shards_.Groups()) {
    std::optional<raft::Configuration> settled;
    size_t voters = 0;
    for (NodeIndex node = 0; node < run_.options.machines(); ++node) {
      if (machines.contains(node)) continue;
      if (run_.host->node(node) == nullptr) return false;
      const std::optional<node::ReplicaStatus> replica = run_.host->ReplicaOf(node, group);
      if (!replica.has_value()) continue;
      const raft::RaftStatus& raft = replica->raft;
      if (replica->failed || raft.configuration.IsJoint() || !raft.configuration_committed ||
          !raft.configuration.returning.empty()) {
        return false;
      }
      if (settled.value_or(raft.configuration) != raft.configuration) return false;
      settled = raft.configuration;
      if (raft.configuration.IsVoter(raft.self.replica)) ++voters;
    }
    if (!settled.has_value()) return false;
    const size_t all = settled->voters.size();
    const size_t spared = std::count_if(
        machines.begin(), machines.end(),
        [&settled](NodeIndex node) { return HasMemberOn(settled->voters, NodeOf(node)); });
    if (voters + spared != all || 2 * voters <= all) return false;
    // The balancer aims at as many replicas as there were initial nodes. It may still move one of
    // these few to a spared machine, or remove another.
    if (run_.options.node.balance && std::min<size_t>(all, run_.options.nodes) < 3) return false;
  }
  return true;
}

}  // namespace flotilla::simulation
