#include "node/placement/removal_check.h"

#include <string>
#include <utility>
#include <variant>

#include "node/placement/requested_step.h"

namespace flotilla::node {

namespace {

RemovalVerdict Abandoned(std::string reason) {
  return {.end = StepEnd{kv::OperationState::kFailed, std::move(reason)}};
}

}  // namespace

RemovalVerdict CheckRemoval(const StepUnderWay& under_way, const ShardReport& shard,
                            const ClusterReports& reports, uint32_t replicas, Duration down_after) {
  const auto* const removal = std::get_if<sharding::RemoveReplica>(&under_way.step);
  if (removal == nullptr || under_way.cause == kAskedFor || under_way.cancelled.has_value()) {
    return {.is_safe = true};
  }
  const sharding::ConfigurationClaim& members = shard.claim.configuration;
  const sharding::ReplicaPlace* const removed = members.On(removal->from);
  if (members.joint || removed == nullptr || removed->role != sharding::ReplicaRole::kVoter) {
    return {.is_safe = true};
  }
  const bool is_metadata = removal->shard == kv::kMetadataShard;
  if (CountVoters(shard.claim) <= (is_metadata ? reports.metadata_replicas : replicas)) {
    return Abandoned("the shard needs all its voters now");
  }
  const auto is_down = [&](NodeId node) {
    return !reports.metadata.nodes().contains(node) ||
           DowntimeOf(node, reports, down_after).has_value();
  };
  if (is_down(removal->from)) return {.is_safe = true};
  bool is_safe = true;
  for (const sharding::ReplicaPlace& place : members.replicas) {
    if (place.node == removal->from || place.role != sharding::ReplicaRole::kVoter) continue;
    if (is_down(place.node)) {
      return Abandoned("node " + ToString(place.node) + " is down, so its replica goes first");
    }
    // Only a report that is newer than the plan shows that the node was alive at the time.
    is_safe &= SilenceOf(place.node, reports) < reports.now - under_way.begun;
    is_safe &= KeepsUp(place.node, shard) || !KeepsUp(removal->from, shard);
  }
  return {.is_safe = is_safe};
}

}  // namespace flotilla::node
