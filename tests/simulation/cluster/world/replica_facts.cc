#include "tests/simulation/cluster/world/replica_facts.h"

#include <algorithm>

namespace flotilla::simulation {

bool HasMemberOn(const std::vector<raft::Member>& members, NodeId node) {
  return std::any_of(members.begin(), members.end(),
                     [node](const raft::Member& member) { return member.node == node; });
}

bool HasFailedReplica(const ClusterHost& host, NodeIndex node, const std::vector<ShardId>& groups) {
  return std::ranges::any_of(groups, [&](ShardId group) {
    const auto replica = host.ReplicaOf(node, group);
    return replica.has_value() && replica->failed;
  });
}

// A failed flush explains only this message. A state that is missing or disagrees with the log is a
// bug.
bool IsEngineFault(const std::string& failure) {
  return failure.find("the engine must be opened again") != std::string::npos;
}

}  // namespace flotilla::simulation
