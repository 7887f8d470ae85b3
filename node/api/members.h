// The nodes that must agree to a change of the whole cluster, such as a new cluster version.
#ifndef FLOTILLA_NODE_API_MEMBERS_H_
#define FLOTILLA_NODE_API_MEMBERS_H_

#include <set>

#include "node/api/status.h"

namespace flotilla::node {

// Returns none while the metadata shard is unknown. A node that has just joined, or an initial node
// that has never reported, counts although the metadata shard lacks it.
inline std::set<NodeId> MembersOf(const NodeStatus& status) {
  if (status.metadata.nodes.empty()) return {};
  std::set<NodeId> members(status.connected.begin(), status.connected.end());
  members.insert(status.self.node);
  for (const sharding::NodeRecord& record : status.metadata.nodes) members.insert(record.node);
  for (const ReplicaStatus& replica : status.replicas) {
    for (const raft::Member& voter : replica.raft.configuration.voters) members.insert(voter.node);
  }
  return members;
}

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_MEMBERS_H_
