#include "tests/simulation/cluster/world/member_changer.h"

#include <algorithm>
#include <optional>
#include <set>

#include "absl/status/status.h"
#include "tests/simulation/cluster/world/replica_facts.h"

namespace flotilla::simulation {

void MemberChanger::OneTransfer() {
  const ShardId shard = run_.random.Pick(shards_.Groups());
  const NodeId target(run_.random.Between(1, run_.options.machines()));
  for (NodeIndex node = 0; node < run_.host->size(); ++node) {
    if (run_.host->node(node) == nullptr) continue;
    run_.host->node(node)->TransferLeadership(shard, target, [this](const absl::Status& status) {
      if (status.ok()) run_.record.Mark("cluster.transferred");
    });
  }
}

void MemberChanger::ChangeSomeMembership() {
  const ShardId shard = run_.random.Pick(shards_.Groups());
  for (NodeIndex node = 0; node < run_.options.machines(); ++node) {
    const std::optional<node::ReplicaStatus> replica = run_.host->ReplicaOf(node, shard);
    if (replica.has_value() && replica->raft.role == raft::Role::kLeader) {
      ChangeMembership(*run_.host->node(node), *replica);
    }
  }
}

// One node at a time is told to drain or leave. The node chosen before returns to service.
void MemberChanger::ChangeSomeDuty() {
  node::Node* const leader = shards_.MetadataLeader();
  if (leader == nullptr) return;
  // A paused leader does not notice its successor, who takes the next change.
  if (run_.random.Chance(1, 8)) {
    SimMachine& machine = run_.host->machine(MachineOf(leader->Status().self.node));
    return run_.faults.Inject([&](Random&) {
      if (run_.faults.Begin("pause of the metadata leader"))
        machine.executor().Stall(run_.world.now() + std::chrono::seconds(4));
    });
  }
  const NodeId chosen = NodeOf(static_cast<NodeIndex>(run_.random.Below(run_.options.machines())));
  const auto duty =
      run_.random.Chance(1, 2) ? sharding::NodeDuty::kDrain : sharding::NodeDuty::kLeave;
  const std::vector<sharding::NodeRecord> nodes = leader->Status().metadata.nodes;
  RetireWhoLeft(nodes);
  const bool leaves = std::any_of(nodes.begin(), nodes.end(), [this](const auto& node) {
    return node.duty == sharding::NodeDuty::kLeave &&
           !supervisor_.retired().contains(MachineOf(node.node));
  });
  // Most operators wait for what they have asked for.
  if (leaves && run_.random.Chance(3, 4)) return;
  for (const sharding::NodeRecord& node : nodes) {
    if (supervisor_.retired().contains(MachineOf(node.node))) continue;
    const auto wanted = node.node == chosen ? duty : sharding::NodeDuty::kServe;
    if (node.duty == wanted) continue;
    leader->SetNodeDuty(node.node, wanted, [this](const absl::Status& status) {
      if (!status.ok()) return;
      run_.record.Mark("cluster.duty_changed");
      run_.After({}, [this] { AskDeposedLeaders(); });
    });
  }
}

// A node that still takes itself for the metadata leader must not confirm an outdated duty.
void MemberChanger::AskDeposedLeaders() {
  for (NodeIndex index = 0; index < run_.host->size(); ++index) {
    node::Node* const deposed = run_.host->node(index);
    if (deposed == nullptr || deposed == shards_.MetadataLeader() || !deposed->Operations().ok())
      continue;
    run_.record.Mark("cluster.deposed_leader_asked");
    for (const sharding::NodeRecord& node : deposed->Status().metadata.nodes)
      deposed->SetNodeDuty(node.node, node.duty, [](const absl::Status&) {});
  }
}

// Takes a random step that an operator could take. The step keeps at least half of the bootstrap
// number of voters, and uses only machines that still exist.
void MemberChanger::ChangeMembership(node::Node& leader, const node::ReplicaStatus& replica) {
  const raft::Configuration& now = replica.raft.configuration;
  const NodeId node = NodeOf(static_cast<NodeIndex>(run_.random.Below(run_.options.machines())));
  std::set<NodeIndex> gone = run_.atlas->wiped();
  gone.insert(supervisor_.lost().begin(), supervisor_.lost().end());
  const auto lost = std::find_if(gone.begin(), gone.end(), [&now](NodeIndex machine) {
    return HasMemberOn(now.voters, NodeOf(machine)) || HasMemberOn(now.learners, NodeOf(machine));
  });
  // If disks may fail, each voter needs two others that can replace it.
  const bool disks_fail =
      run_.options.HasDiskFaults() || run_.options.atlas.damage > Duration::zero();
  const size_t fewest = disks_fail ? 3 : run_.options.nodes / 2 + 1;
  raft::ConfigurationChange change;
  if (lost != gone.end()) {
    change.remove = {NodeOf(*lost)};
  } else if (HasMemberOn(now.learners, node)) {
    // A learner with a damaged disk is never promoted, because its group would rely on it.
    const bool promote = run_.random.Chance(3, 4) && !run_.atlas->damaged(MachineOf(node));
    (promote ? change.add_voters : change.remove) = {node};
    // The learner may replace a voter, so that the old and new quorums can be disjoint.
    if (promote && run_.random.Chance(1, 2)) change.remove = {run_.random.Pick(now.voters).node};
  } else if (!HasMemberOn(now.voters, node)) {
    if (!gone.contains(MachineOf(node))) change.add_learners = {node};
  } else if (now.voters.size() > fewest) {
    (run_.random.Chance(3, 4) ? change.remove : change.demote) = {node};
  }
  leader.ChangeMembership(replica.shard, change, [this](const absl::Status& status) {
    if (status.ok()) run_.record.Mark("cluster.membership_changed");
  });
}

// An operator switches off each machine that was told to leave and is now empty.
void MemberChanger::RetireWhoLeft(const std::vector<sharding::NodeRecord>& nodes) {
  for (const sharding::NodeRecord& record : nodes) {
    if (record.duty != sharding::NodeDuty::kLeave) continue;
    const NodeIndex machine = MachineOf(record.node);
    const node::Node* const node = run_.host->node(machine);
    if (node == nullptr) continue;
    const node::NodeStatus status = node->Status();
    if (!status.replicas.empty() || status.metadata.replica.has_value()) continue;
    run_.record.Mark("cluster.node_retired");
    supervisor_.NoteRetired(machine);
    run_.host->machine(machine).Kill();
  }
}

}  // namespace flotilla::simulation
