// The planner's input: the nodes, their shards and the rules at one moment. These are plain values
// without a clock, so the caller supplies how long a node has been down.
#ifndef FLOTILLA_SHARDING_PLANNER_CLUSTER_VIEW_H_
#define FLOTILLA_SHARDING_PLANNER_CLUSTER_VIEW_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/ids.h"
#include "sharding/shard_claim.h"
#include "sharding/slot.h"

namespace flotilla::sharding {

enum class NodeState : uint8_t {
  kUp,
  kDraining,  // serves what it has, and is to be emptied
  kDown,
};

struct NodeView {
  NodeId node;
  // Nodes of one zone fail together. Empty: not labelled, and a zone of its own.
  std::string zone;
  // Capacity, relative to other nodes; with 0 a node is given nothing.
  uint32_t weight = 1;
  NodeState state = NodeState::kUp;
  Duration down_for{0};  // of a node that is down
  // The node has just joined or restarted and is catching up. Balancing gives it no leadership.
  bool settling = false;
  // The node refuses writes because its disk is nearly full. It gives up its leaderships and is
  // excluded as a target.
  bool disk_low = false;
  // The node's disk is much slower than its peers' disks. It gives up its leaderships, but still
  // takes replicas: a majority can do without a slow follower.
  bool disk_slow = false;
  // No two replicas of a shard are placed on one host. Empty: a host of its own.
  std::string host{};
};

struct ReplicaView {
  NodeId node;  // one that the view does not list has been removed, and counts as dead
  ReplicaRole role = ReplicaRole::kVoter;
  // Will not work again where it is: its log is suspect, or its engine failed for good.
  bool failed = false;
  // The replica stays for now, because its removal was cancelled.
  bool kept = false;
};

// What part of a shard's bytes and load was seen at a slot, in any unit.
struct SlotSample {
  Slot slot;
  uint64_t bytes = 0;
  uint64_t load = 0;
};

// A running change and the nodes involved in it. Either may be none.
struct PendingChange {
  NodeId from;
  NodeId to;
};

struct ShardView {
  ShardId shard;
  SlotRange slot_range;
  // Smoothed estimates; 0 while the slot range was not measured as it is now.
  uint64_t bytes = 0;
  uint64_t load = 0;
  // Single-slot requests per second, the load that a split divides. Scans are excluded, because
  // they would reach both halves.
  uint64_t divisible_load = 0;
  // How many replicas it is to have; none: as many as the rules say.
  std::optional<uint32_t> wanted;
  // One per node. While a change is pending: as they will be when it is done, so that the planner
  // counts a replica where it goes.
  std::vector<ReplicaView> replicas;
  NodeId leader;  // none: not known
  // An operation on this shard, a joint configuration, a replica that its group is replacing.
  std::optional<PendingChange> pending;
  // By ascending slot, inside the slot range. Empty: taken to be spread evenly.
  std::vector<SlotSample> samples;
  // Nodes that for now get no replica or leadership of this shard, because an attempt failed or was
  // cancelled. Filtering the plan afterwards would be wrong: later steps depend on earlier ones.
  std::vector<NodeId> avoided;
  // The shard stays whole for now, because its split was cancelled.
  bool kept_whole = false;
  // Load balancing leaves the leader in place, because it moved it recently.
  bool leader_settled = false;
  // The rows of the replicas differ. Any one may be the only sound one, and a new replica is a copy
  // of the leader. So the shard changes only for a repair or a drain.
  bool divergent = false;
  // The pending change is a split.
  bool splitting = false;
  // The shard is half of a split, and has yet to delete the rows of the other half.
  bool sweeping = false;

  bool Avoids(NodeId node) const {
    return std::find(avoided.begin(), avoided.end(), node) != avoided.end();
  }
};

struct PlacementRules {
  uint32_t replicas = 3;
  // Every shard has a replica in this zone, and is led from there. Empty: no such zone.
  std::string leader_zone{};
};

struct ClusterView {
  PlacementRules rules;
  std::vector<NodeView> nodes;    // any order, ids are unique
  std::vector<ShardView> shards;  // any order, ids are unique
};

}  // namespace flotilla::sharding

#endif  // FLOTILLA_SHARDING_PLANNER_CLUSTER_VIEW_H_
