// Describes the problems that a node reports about itself. ClusterStatus::problems and
// ClusterStatus::health share these sentences. `name` is what the sentence calls the node.
#ifndef FLOTILLA_HEALTH_NODE_PROBLEMS_H_
#define FLOTILLA_HEALTH_NODE_PROBLEMS_H_

#include <string>
#include <vector>

#include "flotilla/cluster_status.h"

namespace flotilla::health {

// Includes the replica of the metadata shard, as shard 0.
std::vector<ReplicaStatus> AllReplicasOf(const NodeStatus& node);

// Whether the node has joined its cluster but refuses every request for a key.
bool RefusesKeys(const NodeStatus& node);
// The cause and the remedy of such a refusal.
std::string WhyKeysAreRefused(const NodeStatus& node);
// Whether the node refuses keys only because it has never read the users.
bool HasYetToReadUsers(const NodeStatus& node);

// Precondition: the node is not ready.
std::string DescribeNotReady(const std::string& name, const NodeStatus& node);
std::string DescribeRollback(const std::string& name);
std::string DescribeUnknownSlots(const std::string& name, const NodeStatus& node);

}  // namespace flotilla::health

#endif  // FLOTILLA_HEALTH_NODE_PROBLEMS_H_
