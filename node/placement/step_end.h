// Decides whether a running step has ended, and how. Every step ends: it completes, is rolled back,
// stops fitting the shard, or times out without progress.
#ifndef FLOTILLA_NODE_PLACEMENT_STEP_END_H_
#define FLOTILLA_NODE_PLACEMENT_STEP_END_H_

#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "kv/metadata/operation_record.h"
#include "node/placement/plan_progress.h"

namespace flotilla::node {

// The reason of a move that was given up because of a scrub alarm.
inline constexpr char kReplicasDiffer[] = "the shard's replicas differ";

struct StepEnd {
  kv::OperationState state = kv::OperationState::kSucceeded;
  std::string reason;
};

// Returns nullopt while the step is running. `shard` is null if the shard is unknown.
std::optional<StepEnd> EndOf(const StepUnderWay& under_way, const ShardReport* shard, MonoTime now,
                             absl::FunctionRef<bool(NodeId)> is_up);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PLACEMENT_STEP_END_H_
