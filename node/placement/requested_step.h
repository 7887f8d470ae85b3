// A change of a shard's replicas, or a split, that a person asks for. Once it is an operation the
// balancer carries it out as it does its own.
#ifndef FLOTILLA_NODE_PLACEMENT_REQUESTED_STEP_H_
#define FLOTILLA_NODE_PLACEMENT_REQUESTED_STEP_H_

#include <string_view>

#include "absl/functional/function_ref.h"
#include "absl/status/status.h"
#include "base/ids.h"
#include "kv/metadata/metadata.h"
#include "node/peer/metadata_messages.h"
#include "sharding/plan_step.h"

namespace flotilla::node {

// kv::OperationRecord.cause of such an operation.
inline constexpr std::string_view kAskedFor = "asked for";

// Checks the step against the current shard and nodes. kInvalidArgument: operators cannot request
// this kind of step, or the slot fails to cut the shard. kNotFound: a node is missing.
// kFailedPrecondition: the step would be a no-op, remove an absent replica, add one to a draining
// node, or cost the shard its majority. kUnavailable: another change of the shard is in progress.
absl::Status CheckRequestedStep(const sharding::Step& step, const ShardReport& shard,
                                const kv::Metadata& metadata,
                                absl::FunctionRef<bool(NodeId)> is_up);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PLACEMENT_REQUESTED_STEP_H_
