// The planner's scratch copy of a cluster: a view by index, with tallies per node, on which steps
// are tried out.
#ifndef FLOTILLA_SHARDING_PLANNER_PLACEMENT_H_
#define FLOTILLA_SHARDING_PLANNER_PLACEMENT_H_

#include <cstddef>
#include <cstdint>
#include <limits>
#include <map>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/ids.h"
#include "sharding/plan_step.h"
#include "sharding/planner/cluster_view.h"

namespace flotilla::sharding {

using NodeIndex = uint32_t;   // in the order of node ids
using ShardIndex = uint32_t;  // in the order of slot ranges
inline constexpr uint32_t kNobody = std::numeric_limits<uint32_t>::max();

struct PlacedNode {
  NodeId id;
  // Nodes that share a zone or a host have the same number: the index of the first of them.
  NodeIndex zone = kNobody;
  NodeIndex host = kNobody;
  uint64_t weight = 0;
  NodeState state = NodeState::kDown;
  bool dead = true;
  bool settling = false;
  bool disk_low = false;
  bool disk_slow = false;

  // Of all replicas on the node, of whatever role; load is that of the shards it leads.
  uint64_t replicas = 0;
  uint64_t leaders = 0;
  uint64_t bytes = 0;
  uint64_t load = 0;
  std::vector<ShardIndex> shards;  // ascending

  bool IsLive() const { return state != NodeState::kDown; }
  // Whether replicas and leaders may be put here.
  bool Accepts() const { return state == NodeState::kUp && weight > 0 && !disk_low; }
};

struct PlacedReplica {
  NodeIndex node = kNobody;
  ReplicaRole role = ReplicaRole::kVoter;
  bool failed = false;
  bool kept = false;

  bool IsVoter() const { return role == ReplicaRole::kVoter; }
};

struct PlacedShard {
  ShardId id;
  SlotRange slot_range;
  uint64_t bytes = 0;
  uint64_t load = 0;
  std::vector<PlacedReplica> replicas;
  NodeIndex leader = kNobody;
  bool pending = false;
  bool splitting = false;           // the pending change is a split
  const ShardView* view = nullptr;  // what it was made of

  const PlacedReplica* On(NodeIndex node) const;
};

class Placement {
 public:
  // The view must outlive it.
  Placement(const ClusterView& view, Duration dead_after);

  const std::vector<PlacedNode>& nodes() const { return nodes_; }
  const std::vector<PlacedShard>& shards() const { return shards_; }
  // How many shards have been split by steps.
  uint32_t splits() const { return splits_; }
  NodeIndex NodeOf(NodeId node) const;
  ShardIndex ShardAt(ShardId shard) const;

  bool IsLive(const PlacedReplica& replica) const;
  // Whether the replica must be replaced: it failed, its node is dead, or its node is away and the
  // shard cannot afford to wait, because another of its voters is away too.
  bool IsLost(const PlacedShard& shard, const PlacedReplica& replica) const;
  // Voters that live, and by how many that is more than a majority needs. Negative: no quorum.
  int Margin(const PlacedShard& shard) const;

  // Whether steps may be planned on the shard: no change is pending, and one could be committed.
  bool CanChange(const PlacedShard& shard) const;
  // Whether it may be changed for mere balance: it has only live voters, and is not divergent.
  bool IsHealthy(const PlacedShard& shard) const;
  // Whether a surplus replica may be removed: a majority of the remaining voters is live, and all
  // of them are if the replica is a live voter itself.
  bool MayRemove(const PlacedShard& shard, const PlacedReplica& removed) const;
  // Whether a replica of the shard may be put on the node, in place of the one on `from` if that is
  // given.
  bool Fits(const PlacedShard& shard, NodeIndex to, NodeIndex from = kNobody) const;
  // How many replicas the shard is to have.
  uint32_t Wanted(const PlacedShard& shard) const;
  // How many replicas the shard could have: those that may stay where they are, and one for each
  // host that may take another one.
  uint32_t PlacesFor(const PlacedShard& shard) const;
  // Whether leadership of the shard may be handed to the node.
  bool MayLead(const PlacedShard& shard, NodeIndex to) const;
  bool MayLeadAtFullSpeed(const PlacedShard& shard, NodeIndex to) const {
    return MayLead(shard, to) && !nodes_[to].disk_slow;
  }
  // Like MayLead, for a transfer whose only purpose is balance.
  bool MayLeadForBalance(const PlacedShard& shard, NodeIndex to) const {
    return MayLeadAtFullSpeed(shard, to) && ShouldLead(to) && !nodes_[to].settling &&
           !shard.view->divergent;
  }
  // False for a node outside the leader zone, unless no node in that zone can lead.
  bool ShouldLead(NodeIndex node) const {
    return leader_zone_ == kNobody || nodes_[node].zone == leader_zone_;
  }

  // How far the shard would be from the rules if its replica on `from` went to `to`. Either may be
  // kNobody. Each pair of replicas in one zone counts once, and so does the lack of a replica in
  // the leader zone. A pair on one host outweighs all of those.
  uint32_t Conflicts(const PlacedShard& shard, NodeIndex from = kNobody,
                     NodeIndex to = kNobody) const;

  // Applies a step. A moved replica keeps its leadership. A split shard becomes pending, because
  // its own log determines the child.
  void Apply(const Step& step);

 private:
  void NumberFailureDomains(const ClusterView& view);
  int MarginWithout(const PlacedShard& shard, NodeIndex removed) const;
  void Tally(ShardIndex shard, const PlacedReplica& replica);
  void Add(ShardId shard, NodeId node);
  void Remove(ShardId shard, NodeId node);
  void Lead(ShardId shard, NodeIndex node);

  PlacementRules rules_;
  NodeIndex leader_zone_ = kNobody;
  uint32_t splits_ = 0;
  std::vector<PlacedNode> nodes_;
  std::vector<PlacedShard> shards_;
  std::map<NodeId, NodeIndex> node_of_;
  std::map<ShardId, ShardIndex> shard_of_;
};

// Rendezvous hashing: how much a shard is drawn to a node when all else is equal. Depends on the
// slot range's first slot, so that it is the same whatever id a split has given the shard.
uint64_t Affinity(const PlacedShard& shard, const PlacedNode& node);

}  // namespace flotilla::sharding

#endif  // FLOTILLA_SHARDING_PLANNER_PLACEMENT_H_
