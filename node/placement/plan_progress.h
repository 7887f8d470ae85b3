// Executes a step of the planner. The next order follows from the shard's current report, with no
// memory of earlier orders. So orders may get lost, and any leader of the metadata shard can
// continue where another stopped.
#ifndef FLOTILLA_NODE_PLACEMENT_PLAN_PROGRESS_H_
#define FLOTILLA_NODE_PLACEMENT_PLAN_PROGRESS_H_

#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "kv/metadata/operation_record.h"
#include "node/api/transfer_meter.h"
#include "node/peer/metadata_messages.h"
#include "node/peer/shard_order.h"
#include "sharding/plan_step.h"

namespace flotilla::node {

// When this leader of the metadata shard began to undo a step, and the shard's configuration at
// that time. Orders still in flight are for that configuration or an earlier one.
struct Cancelled {
  MonoTime at;
  LogIndex configuration;
};

// A step that has begun.
struct StepUnderWay {
  sharding::Step step;
  MonoTime begun;              // or taken up, by this leader of the metadata shard
  MonoTime advanced_at;        // when it last made progress
  uint64_t shard_version = 0;  // at the step's start, like the next two
  LogIndex configuration;
  size_t voters = 0;
  ShardId child;      // of a split
  std::string cause;  // as in its record
  // The step's record in the metadata shard. None for a leadership transfer, or until the record is
  // durable.
  kv::OperationId operation;
  std::optional<Cancelled> cancelled;
  // Its end is being recorded.
  bool ending = false;
  TransferMeter meter;
  uint64_t shard_bytes = 0;  // as its leader said last
};

enum class Standing { kNone, kLearner, kVoter };
Standing StandingOf(NodeId node, const sharding::ShardClaim& shard);

// Whether the leader reports the voter as caught up, or nearly. While the leader lists no voter as
// caught up, all count as such.
bool KeepsUp(NodeId voter, const ShardReport& shard);

// Orders may be sent only after the metadata shard has recorded the step and before the step ends.
bool MayOrder(const StepUnderWay& under_way);

bool IsDone(const StepUnderWay& under_way, const sharding::ShardClaim& shard);
// Whether the step is fully rolled back, whatever orders are still in flight. Precondition: it is
// cancelled.
bool IsUndone(const StepUnderWay& under_way, const sharding::ShardClaim& shard);

// Returns the new replica's progress. Before its snapshot starts, the total is the expected size.
TransferMeter::Reading ProgressOf(const StepUnderWay& under_way);

// Whether the shard has changed otherwise since the step was planned, so that going on might cost
// it its quorum.
bool IsOvertaken(const StepUnderWay& under_way, const sharding::ShardClaim& shard);

// Returns the order that advances the step, or undoes it once it is cancelled; nullopt if the
// balancer can only wait. Leadership goes only to nodes that are up.
std::optional<ShardOrder> NextOrder(const StepUnderWay& under_way, const ShardReport& shard,
                                    absl::FunctionRef<bool(NodeId)> is_up);

size_t CountVoters(const sharding::ShardClaim& shard);

// The node that a step puts a replica on; none where it does not.
NodeId TargetOf(const sharding::Step& step);
// The node that a step removes a replica from.
NodeId SourceOf(const sharding::Step& step);
// The node that gains from a step, if any.
NodeId BeneficiaryOf(const sharding::Step& step);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PLACEMENT_PLAN_PROGRESS_H_
