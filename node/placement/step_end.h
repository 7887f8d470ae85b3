// Decides whether a running step has ended, and how. Every step ends: it completes, is rolled back,
// stops fitting the shard, or times out without progress.
#ifndef FLOTILLA_NODE_PLACEMENT_STEP_END_H_
#define FLOTILLA_NODE_PLACEMENT_STEP_END_H_

#include <map>
#include <optional>
#include <string>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "kv/metadata/operation_record.h"
#include "node/placement/plan_progress.h"

namespace flotilla::node {

struct StepEnd {
  kv::OperationState state = kv::OperationState::kSucceeded;
  std::string reason;
};

// Returns nullopt while the step is running. `shard` is null if the shard is unknown.
std::optional<StepEnd> EndOf(const StepUnderWay& under_way, const ShardReport* shard, MonoTime now,
                             absl::FunctionRef<bool(NodeId)> is_up);

// Whether the shard's learner on `node` is left over from an optional move that was given up. The
// records alone decide, so every metadata leader agrees, whatever its clock shows.
bool IsAbandonedLearner(ShardId shard, NodeId node,
                        const std::map<kv::OperationId, kv::OperationRecord>& operations);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PLACEMENT_STEP_END_H_
