// Which nodes must agree before a switch that concerns them all.
#ifndef FLOTILLA_SERVER_SYSTEM_MEMBERS_H_
#define FLOTILLA_SERVER_SYSTEM_MEMBERS_H_

#include <set>

#include "node/api/status.h"

namespace flotilla::server {

// Returns none while the directory is unknown. A node that has just joined, or a founder that has
// never reported, counts although the directory lacks it.
inline std::set<NodeId> MembersOf(const node::NodeStatus& status) {
  if (status.directory.nodes.empty()) return {};
  std::set<NodeId> members(status.connected.begin(), status.connected.end());
  members.insert(status.self.node);
  for (const sharding::NodeRecord& record : status.directory.nodes) members.insert(record.node);
  for (const node::ReplicaStatus& replica : status.replicas) {
    for (const raft::Member& voter : replica.raft.configuration.voters) members.insert(voter.node);
  }
  return members;
}

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_SYSTEM_MEMBERS_H_
