// These functions answer questions about the status that a replica reports.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_REPLICA_FACTS_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_REPLICA_FACTS_H_

#include <string>
#include <vector>

#include "raft/configuration.h"
#include "tests/simulation/cluster/cluster_host.h"

namespace flotilla::simulation {

// Returns whether one of the members is on `node`.
bool HasMemberOn(const std::vector<raft::Member>& members, NodeId node);

bool HasFailedReplica(const ClusterHost& host, NodeIndex node, const std::vector<ShardId>& groups);

// Returns whether an injected engine fault explains the failure of a replica.
bool IsEngineFault(const std::string& failure);
// Takes the replicas of one shard. Returns whether none has sound tables, or the damaged ones have
// compacted entries that the sound ones lack.
bool LacksSoundTables(const std::vector<node::ReplicaStatus>& replicas);
// Returns whether they report a loss that only an operator can deal with (decision 56).
bool MayStayDown(const std::vector<node::ReplicaStatus>& replicas);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_REPLICA_FACTS_H_
