#include "tests/simulation/scenarios/scenario_inspector.h"

#include <algorithm>

#include "tests/simulation/scenarios/scenario.h"
#include <gtest/gtest.h>

namespace flotilla::simulation {

absl::Status ScenarioInspector::StoppedBy(NodeIndex node) const {
  const auto it = stopped_.find(node);
  return it == stopped_.end() ? absl::OkStatus() : it->second;
}

size_t ScenarioInspector::leaders_seen() const {
  return static_cast<size_t>(
      std::count_if(leaders_.begin(), leaders_.end(),
                    [](const auto& office) { return office.first.first == kShard; }));
}

void ScenarioInspector::Inspect() {
  for (NodeIndex node = 0; node < host_.size(); ++node) {
    if (host_.node(node) == nullptr) continue;
    const node::NodeStatus status = host_.node(node)->Status();
    for (const node::ReplicaStatus& replica : status.replicas) InspectReplica(node, replica);
    if (status.metadata.replica.has_value()) InspectReplica(node, *status.metadata.replica);
  }
}

// A process whose node stopped itself ends.
void ScenarioInspector::OnStopped(NodeIndex node, const absl::Status& why) {
  SimMachine& machine = host_.machine(node);
  if (!excused_.contains(node) && !machine.disk().dead()) {
    ADD_FAILURE() << "node " << node << " stopped itself: " << why;
  }
  stopped_[node] = why;
  world_.AtEndOfEvent([this, node, life = machine.life()] {
    if (host_.machine(node).life() == life) host_.machine(node).Kill();
  });
}

void ScenarioInspector::InspectReplica(NodeIndex node, const node::ReplicaStatus& replica) {
  const raft::RaftStatus& raft = replica.raft;
  const bool excused = excused_.contains(node) || host_.machine(node).disk().dead();
  EXPECT_TRUE(!replica.failed || excused)
      << "the replica of node " << node << " stopped itself: " << replica.failure;
  EXPECT_LE(raft.applied, raft.commit) << "node " << node << " applies what is not committed";
  EXPECT_TRUE(replica.failed || raft.applied <= raft.durable)
      << "node " << node << " applies what is not durable";
  if (raft.role != raft::Role::kLeader) return;
  const auto office = std::pair(replica.shard, raft.term);
  const NodeIndex leader = leaders_.try_emplace(office, node).first->second;
  EXPECT_EQ(leader, node) << "two leaders of shard " << replica.shard << " in term " << raft.term;
}

}  // namespace flotilla::simulation
