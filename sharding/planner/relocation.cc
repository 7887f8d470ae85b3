#include "sharding/planner/relocation.h"

#include <algorithm>
#include <utility>

#include "sharding/planner/fair_share.h"

namespace flotilla::sharding {

namespace {

// A plan ends at the first node with too many moves, so draining nodes take turns. With fewer
// targets than this, the order must follow the room instead, or some replicas would move twice.
constexpr size_t kTargetsForTakingTurns = 16;

struct Target {
  Vacancy vacancy;
  NodeIndex node = kNobody;
  uint32_t conflicts = 0;
  WeightedCount share;
  // The replicas on the draining node that it relieves, and then that node.
  std::pair<uint64_t, NodeIndex> backlog;
  double room = 0;
  uint64_t affinity = 0;
};

// Compares all that is cheap to know.
bool IsClearlyBetter(const Target& a, const Target& b) {
  if (a.conflicts != b.conflicts) return a.conflicts < b.conflicts;
  if (IsNextBefore(a.share, b.share)) return true;
  if (IsNextBefore(b.share, a.share)) return false;
  return a.backlog > b.backlog;
}

bool IsBetter(const Target& a, const Target& b) {
  if (IsClearlyBetter(a, b) || IsClearlyBetter(b, a)) return IsClearlyBetter(a, b);
  if (a.room != b.room) return a.room < b.room;
  return a.affinity > b.affinity;
}

WeightedCount CountOn(const PlacedNode& node) { return {node.replicas, node.weight}; }

std::vector<NodeIndex> EmptiestFirst(const Placement& placement) {
  const std::vector<PlacedNode>& nodes = placement.nodes();
  std::vector<NodeIndex> order;
  for (NodeIndex i = 0; i < nodes.size(); ++i) {
    if (nodes[i].Accepts()) order.push_back(i);
  }
  std::ranges::stable_sort(order, [&](NodeIndex a, NodeIndex b) {
    return IsNextBefore(CountOn(nodes[a]), CountOn(nodes[b]));
  });
  return order;
}

std::pair<uint64_t, NodeIndex> BacklogOf(const Placement& placement, NodeIndex leaving) {
  if (leaving == kNobody || placement.nodes()[leaving].state != NodeState::kDraining) return {};
  return {placement.nodes()[leaving].replicas, leaving};
}

// How many replicas the nodes that could take this one lack of their share. A replica that has
// little room elsewhere goes first, or in the end the nodes that lack something would be those that
// hold a replica of the same shard already, and others would have to make room for it.
double RoomFor(const Placement& placement, const PlacedShard& shard, double share_of_weight) {
  double room = 0;
  for (NodeIndex i = 0; i < placement.nodes().size(); ++i) {
    if (!placement.Fits(shard, i)) continue;
    const PlacedNode& node = placement.nodes()[i];
    const double share = share_of_weight * static_cast<double>(node.weight);
    room += std::max(0.0, share - static_cast<double>(node.replicas));
  }
  return room;
}

// The replicas for each unit of weight, when all are where they may be.
double ShareOfWeight(const Placement& placement) {
  double replicas = 0;
  double weight = 0;
  for (const PlacedNode& node : placement.nodes()) {
    replicas += static_cast<double>(node.replicas);
    if (node.Accepts()) weight += static_cast<double>(node.weight);
  }
  return weight == 0 ? 0 : replicas / weight;
}

Step StepTo(const Placement& placement, const Target& target) {
  const PlacedShard& shard = placement.shards()[target.vacancy.shard];
  const NodeId to = placement.nodes()[target.node].id;
  if (target.vacancy.leaving == kNobody) return AddReplica{shard.id, to};
  return MoveReplica{shard.id, placement.nodes()[target.vacancy.leaving].id, to};
}

}  // namespace

std::optional<Step> BestRelocation(const Placement& placement,
                                   const std::vector<Vacancy>& vacancies) {
  if (vacancies.empty()) return std::nullopt;
  const double share_of_weight = ShareOfWeight(placement);
  const std::vector<NodeIndex> nodes = EmptiestFirst(placement);
  const bool take_turns = nodes.size() >= kTargetsForTakingTurns;
  std::optional<Target> best;
  const auto is_beaten = [&](const Target& target) {
    return best.has_value() && IsClearlyBetter(*best, target);
  };
  for (const Vacancy& vacancy : vacancies) {
    const PlacedShard& shard = placement.shards()[vacancy.shard];
    const auto backlog = BacklogOf(placement, take_turns ? vacancy.leaving : kNobody);
    std::optional<double> room;
    for (const NodeIndex to : nodes) {
      const PlacedNode& node = placement.nodes()[to];
      Target target{.vacancy = vacancy, .node = to, .share = CountOn(node), .backlog = backlog};
      // If it loses even without conflicts, so do all fuller nodes.
      if (is_beaten(target)) break;
      if (!placement.Fits(shard, to, vacancy.leaving)) continue;
      target.conflicts = placement.Conflicts(shard, vacancy.leaving, to);
      if (target.conflicts > vacancy.max_conflicts || is_beaten(target)) continue;
      if (!room.has_value()) room = RoomFor(placement, shard, share_of_weight);
      target.room = *room;
      target.affinity = Affinity(shard, node);
      if (!best.has_value() || IsBetter(target, *best)) best = target;
    }
  }
  if (!best.has_value()) return std::nullopt;
  return StepTo(placement, *best);
}

}  // namespace flotilla::sharding
