#include "node/placement/step_end.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "base/limit.h"

namespace flotilla::node {

namespace {

using kv::OperationState;

// A leadership transfer completes within an election timeout, or fails because the target lags.
FLOTILLA_LIMIT(Duration, kHandOverLimit, 10s, 2s);
// The timeout for a majority to flush and for the leader to report the split.
FLOTILLA_LIMIT(Duration, kSplitLimit, 2min, 5s);
// The timeout for removing a replica, including the leader's search for a successor.
FLOTILLA_LIMIT(Duration, kRemovalLimit, 10min, 10s);
// The timeout for a new replica to make any progress.
FLOTILLA_LIMIT(Duration, kMoveLimit, 1h, 30s);
// The timeout for a rollback.
FLOTILLA_LIMIT(Duration, kUndoLimit, 10min, 10s);

Duration LimitOf(const sharding::Step& step) {
  if (std::holds_alternative<sharding::TransferLeader>(step)) return kHandOverLimit;
  if (std::holds_alternative<sharding::SplitShard>(step)) return kSplitLimit;
  if (std::holds_alternative<sharding::RemoveReplica>(step)) return kRemovalLimit;
  return kMoveLimit;
}

std::optional<StepEnd> EndOfCancelled(const StepUnderWay& under_way,
                                      const sharding::ShardClaim& shard, MonoTime now) {
  if (IsDone(under_way, shard)) {
    return StepEnd{OperationState::kSucceeded, "it was done before it could be cancelled"};
  }
  if (IsUndone(under_way, shard)) return StepEnd{OperationState::kCancelled, ""};
  if (IsOvertaken(under_way, shard)) {
    return StepEnd{OperationState::kCancelled,
                   "the shard was changed otherwise meanwhile, and is left as it is"};
  }
  if (now - under_way.cancelled->at <= kUndoLimit) return std::nullopt;
  return StepEnd{OperationState::kFailed, "it could not be undone in time"};
}

// Whether a step only improves the placement, unlike a repair, a drain or an operator's request.
bool IsOptional(std::string_view cause) {
  using sharding::Cause;
  return std::ranges::any_of(
      std::array{Cause::kRule, Cause::kReplicaBalance, Cause::kByteBalance, Cause::kLoadBalance},
      [cause](Cause optional) { return cause == ToString(optional); });
}

// The planner moves no divergent shard, because the replica that leaves may be the only sound one.
// But the alarm can arrive after the plan. A move can be given up until its new replica votes.
bool MustYieldToAlarm(const StepUnderWay& under_way, const ShardReport& shard) {
  const auto* const move = std::get_if<sharding::MoveReplica>(&under_way.step);
  return move != nullptr && shard.divergent && IsOptional(under_way.cause) &&
         StandingOf(move->to, shard.claim) != Standing::kVoter;
}

}  // namespace

std::optional<StepEnd> EndOf(const StepUnderWay& under_way, const ShardReport* shard, MonoTime now,
                             absl::FunctionRef<bool(NodeId)> is_up) {
  if (shard == nullptr) return StepEnd{OperationState::kFailed, "nobody knows of the shard"};
  if (under_way.cancelled.has_value()) return EndOfCancelled(under_way, shard->claim, now);
  if (IsDone(under_way, shard->claim)) return StepEnd{OperationState::kSucceeded, ""};
  if (IsOvertaken(under_way, shard->claim)) {
    return StepEnd{OperationState::kFailed, "the shard was changed otherwise meanwhile"};
  }
  if (MustYieldToAlarm(under_way, *shard)) {
    return StepEnd{OperationState::kFailed, "the shard's replicas differ"};
  }
  const NodeId to = BeneficiaryOf(under_way.step);
  if (!to.is_none() && !is_up(to)) {
    return StepEnd{OperationState::kFailed, "node " + ToString(to) + " is down"};
  }
  if (now - under_way.advanced_at <= LimitOf(under_way.step)) return std::nullopt;
  return StepEnd{OperationState::kFailed, "it came no further for too long"};
}

bool IsAbandonedLearner(ShardId shard, NodeId node,
                        const std::map<kv::OperationId, kv::OperationRecord>& operations) {
  bool is_abandoned = false;
  for (const auto& [id, record] : operations) {
    if (ShardOf(record.step) != shard || !record.has_ended()) continue;
    if (TargetOf(record.step) == node) {
      is_abandoned = record.state == OperationState::kFailed && IsOptional(record.cause);
    } else if (SourceOf(record.step) == node && record.state == OperationState::kSucceeded) {
      is_abandoned = false;
    }
  }
  return is_abandoned;
}

}  // namespace flotilla::node
