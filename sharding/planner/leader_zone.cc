// Leader zone: leadership goes to a replica in the zone that the operator prefers.
#include "sharding/planner/fair_share.h"
#include "sharding/planner/planner_phases.h"

namespace flotilla::sharding {

StepGroup NextLeaderZoneFix(const Placement& placement) {
  const auto share = [&](NodeIndex node) {
    return WeightedCount{placement.nodes()[node].leaders, placement.nodes()[node].weight};
  };
  for (const PlacedShard& shard : placement.shards()) {
    if (shard.leader == kNobody || placement.ShouldLead(shard.leader)) continue;
    if (!placement.CanChange(shard)) continue;
    NodeIndex best = kNobody;
    for (const PlacedReplica& replica : shard.replicas) {
      if (!placement.MayLeadForBalance(shard, replica.node)) continue;
      if (best == kNobody || IsNextBefore(share(replica.node), share(best))) best = replica.node;
    }
    if (best == kNobody) continue;
    const NodeId from = placement.nodes()[shard.leader].id;
    return {TransferLeader{shard.id, from, placement.nodes()[best].id}};
  }
  return {};
}

}  // namespace flotilla::sharding
