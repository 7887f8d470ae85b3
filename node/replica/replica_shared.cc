#include "node/replica/replica_shared.h"

#include "node/api/errors.h"

namespace flotilla::node {

bool ReplicaShared::HasLeader() const {
  return !phase.has_failed() && applier.has_state() && !core.leader().node.is_none();
}

Route ReplicaShared::CurrentRoute() const {
  Route route{.shard = shard, .version = applied.descriptor.version};
  route.leader = core.leader().node;
  if (!route.leader.is_none()) route.leader_address = context.host.ClientAddressOf(route.leader);
  return route;
}

absl::Status ReplicaShared::NotTheLeader() const {
  const Route route = CurrentRoute();
  return NotForThisNode(route.leader.is_none()
                            ? "the shard has no leader now"
                            : "node " + ToString(route.leader) + " leads the shard, not this one");
}

}  // namespace flotilla::node
