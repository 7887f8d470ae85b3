// Decides what becomes of every slot and of the metadata shard when only some nodes are left
// (decision 32). A pure function of the surveys, whatever their order.
#ifndef FLOTILLA_NODE_RECOVERY_RECOVERY_PLAN_H_
#define FLOTILLA_NODE_RECOVERY_RECOVERY_PLAN_H_

#include <cstdint>
#include <set>
#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "node/recovery/survey.h"

namespace flotilla::node {

// A recovered shard's log indexes and key versions go on this far ahead. The lost nodes would have
// needed months at full speed to get there, and JSON readers still hold the numbers exactly.
inline constexpr uint64_t kRecoveryLeap = 1'000'000'000'000;

struct ShardPlan {
  enum class Fate : uint8_t {
    kKept,     // it has a majority
    kRevived,  // from `from`, on `node`
    kEmptied,  // nothing is left of it; it begins empty on `node`
  };

  Fate fate = Fate::kKept;
  sharding::ShardDescriptor descriptor;
  // As last known. While the configuration is joint, the voters of both halves.
  std::set<NodeId> voters;
  std::set<NodeId> learners;
  NodeId node;
  // A state of the shard itself, or of the shard that it was split from.
  ReachableState from;
  bool lacks_nothing = false;  // the log of `from` is proven to hold every acknowledged write
};

struct RecoveryPlan {
  ClusterId former_cluster;
  ClusterId cluster;
  std::set<NodeId> survivors;
  std::set<NodeId> lost;          // the other members of any shard
  std::vector<ShardPlan> shards;  // by slot, then the metadata shard

  // Where every revived or emptied shard begins: beyond all that a lost node can have reached.
  ReplicaId replica;
  Term term;
  LogIndex index;

  size_t Count(ShardPlan::Fate fate) const;
  bool ChangesAnything() const { return Count(ShardPlan::Fate::kKept) < shards.size(); }
  // Whether a shard may have lost its part of a transaction that another shard still has.
  bool MayTearTxns() const;
};

// kInvalidArgument: there is no survey, two are of one node, or they are of different clusters.
absl::StatusOr<RecoveryPlan> PlanRecovery(std::span<const NodeSurvey> surveys);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_RECOVERY_RECOVERY_PLAN_H_
