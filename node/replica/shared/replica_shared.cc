#include "node/replica/shared/replica_shared.h"

#include "kv/cluster_version.h"
#include "node/api/errors.h"

namespace flotilla::node {

bool ReplicaShared::HasLeader() const {
  return applier.has_state() && !IsDamaged() && !core.leader().node.is_none();
}

Route ReplicaShared::CurrentRoute() const {
  Route route{.shard = shard, .version = applied.descriptor.version, .leader = core.leader().node};
  if (!route.leader.is_none()) route.leader_address = context.host.ClientAddressOf(route.leader);
  return route;
}

absl::Status ReplicaShared::NotTheLeader() const {
  const Route route = CurrentRoute();
  return NotForThisNode(route.leader.is_none()
                            ? "the shard has no leader now"
                            : "node " + ToString(route.leader) + " leads the shard, not this one");
}

// A leader's first entry has no command, and so leaves the shard's clock where it stood.
bool ReplicaShared::AwaitsFirstTick() const {
  return applied.expiry.HasDeadlines() && applied.expiry.last_tick.term < applied.term &&
         context.node.cluster_version >= kv::kVersionWithMajorityTime;
}

void ReplicaShared::SaveCopyHistory() const {
  context.log.Enqueue(shard, storage::CopyHistoryRecord{EncodeCopyHistory(copy_history)}, [] {});
  RequestTurn();
}

}  // namespace flotilla::node
