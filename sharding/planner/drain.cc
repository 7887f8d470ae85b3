// Drain: empties a node while every shard keeps its number of replicas. A node whose disk is nearly
// full or slow, or that is outside the leader zone, gives up only its leaderships.
#include <optional>
#include <vector>

#include "sharding/planner/fair_share.h"
#include "sharding/planner/planner_phases.h"
#include "sharding/planner/relocation.h"

namespace flotilla::sharding {

namespace {

bool IsDraining(const Placement& placement, NodeIndex node) {
  return node != kNobody && placement.nodes()[node].state == NodeState::kDraining;
}

bool MustNotLead(const Placement& placement, NodeIndex node) {
  return IsDraining(placement, node) || (node != kNobody && placement.nodes()[node].disk_low);
}

// The voter that leads the least of its share, of those that `may_lead`; kNobody if there is none.
NodeIndex BestHeir(const Placement& placement, const PlacedShard& shard,
                   bool (Placement::*may_lead)(const PlacedShard&, NodeIndex) const) {
  const auto share = [&](NodeIndex node) {
    return WeightedCount{placement.nodes()[node].leaders, placement.nodes()[node].weight};
  };
  NodeIndex best = kNobody;
  for (const PlacedReplica& replica : shard.replicas) {
    if (!(placement.*may_lead)(shard, replica.node)) continue;
    if (best == kNobody || IsNextBefore(share(replica.node), share(best))) best = replica.node;
  }
  return best;
}

// Returns kNobody if the leader stays. A slow disk is still better than one that must not lead.
NodeIndex HeirOfUnfitLeader(const Placement& placement, const PlacedShard& shard) {
  if (shard.leader == kNobody) return kNobody;
  const bool must_go = MustNotLead(placement, shard.leader);
  // New replicas are copies of the leader, so speed is no reason to change that of a divergent
  // shard.
  const bool should_go = placement.nodes()[shard.leader].disk_slow && !shard.view->divergent;
  if (!must_go && !should_go) return kNobody;
  const NodeIndex heir = BestHeir(placement, shard, &Placement::MayLeadAtFullSpeed);
  return heir == kNobody && must_go ? BestHeir(placement, shard, &Placement::MayLead) : heir;
}

uint32_t ReplicasOf(const PlacedShard& shard) {
  return static_cast<uint32_t>(shard.replicas.size());
}

}  // namespace

StepGroup NextDrain(const Placement& placement) {
  std::vector<Vacancy> vacancies;
  for (ShardIndex i = 0; i < placement.shards().size(); ++i) {
    const PlacedShard& shard = placement.shards()[i];
    if (!placement.CanChange(shard)) continue;
    // Move leaders first: a transfer is cheap, and clients notice when a leader's node stops.
    if (const NodeIndex heir = HeirOfUnfitLeader(placement, shard); heir != kNobody) {
      const NodeId from = placement.nodes()[shard.leader].id;
      return {TransferLeader{shard.id, from, placement.nodes()[heir].id}};
    }
    for (const PlacedReplica& replica : shard.replicas) {
      if (!IsDraining(placement, replica.node)) continue;
      const bool is_spare = ReplicasOf(shard) > placement.Wanted(shard) && !replica.kept;
      if (is_spare && placement.MayRemove(shard, replica)) {
        return {RemoveReplica{shard.id, placement.nodes()[replica.node].id}};
      }
      vacancies.push_back({.shard = i, .leaving = replica.node});
    }
  }
  if (const std::optional<Step> step = BestRelocation(placement, vacancies)) return {*step};
  return {};
}

StepGroup NextLeaderZoneFix(const Placement& placement) {
  for (const PlacedShard& shard : placement.shards()) {
    if (shard.leader == kNobody || placement.ShouldLead(shard.leader)) continue;
    if (!placement.CanChange(shard)) continue;
    const NodeIndex heir = BestHeir(placement, shard, &Placement::MayLeadForBalance);
    const NodeId from = placement.nodes()[shard.leader].id;
    if (heir != kNobody) return {TransferLeader{shard.id, from, placement.nodes()[heir].id}};
  }
  return {};
}

}  // namespace flotilla::sharding
