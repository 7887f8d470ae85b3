#include "tests/simulation/cluster/world/replica_facts.h"

#include <algorithm>

#include "raft/quorum.h"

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

bool LacksSoundTables(const std::vector<node::ReplicaStatus>& replicas) {
  LogIndex reach;
  std::vector<raft::RaftStatus> damaged;
  for (const node::ReplicaStatus& replica : replicas) {
    if (replica.still_votes) damaged.push_back(replica.raft);
    if (!replica.failed) reach = std::max(reach, replica.raft.commit);
  }
  std::ranges::sort(damaged, {}, &raft::RaftStatus::first_index);
  for (const raft::RaftStatus& log : damaged) {
    if (log.first_index > reach.next()) return true;
    reach = std::max(reach, log.commit);
  }
  return false;
}

bool MayStayDown(const std::vector<node::ReplicaStatus>& replicas) {
  const auto votes = [&](ReplicaId id) {
    return std::ranges::any_of(replicas, [id](const node::ReplicaStatus& replica) {
      return replica.raft.self.replica == id && (!replica.failed || replica.still_votes);
    });
  };
  const auto is_stuck = [&](const node::ReplicaStatus& replica) {
    const raft::Configuration& members = replica.raft.configuration;
    return (!members.voters.empty() && !raft::IsQuorum(members, votes)) ||
           replica.failure.starts_with("the log has lost entries");
  };
  const auto is_sound = [](const node::ReplicaStatus& replica) {
    return !replica.failed && !replica.raft.applied.is_none();
  };
  return std::ranges::none_of(replicas, is_sound) || std::ranges::any_of(replicas, is_stuck) ||
         LacksSoundTables(replicas);
}

}  // namespace flotilla::simulation
