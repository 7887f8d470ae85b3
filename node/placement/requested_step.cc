#include "node/placement/requested_step.h"

#include <string>

#include "base/status_macros.h"
#include "node/placement/plan_progress.h"

namespace flotilla::node {

namespace {

using sharding::ReplicaRole;
using sharding::ShardClaim;

std::string Name(NodeId node) { return "node " + ToString(node); }

// Precondition: the node has a replica.
bool IsLearner(NodeId node, const ShardClaim& shard) {
  return shard.configuration.On(node)->role == ReplicaRole::kLearner;
}

absl::Status CheckHost(const sharding::NodeRecord& to, NodeId from, const ShardClaim& shard,
                       const kv::Metadata& metadata) {
  if (to.host.empty()) return absl::OkStatus();
  for (const sharding::ReplicaPlace& place : shard.configuration.replicas) {
    const auto other = metadata.nodes().find(place.node);
    if (place.node == from || place.node == to.node || other == metadata.nodes().end()) continue;
    if (other->second.host != to.host) continue;
    return absl::FailedPreconditionError(Name(to.node) + " shares its host with " +
                                         Name(place.node) + ", which has a replica of the shard");
  }
  return absl::OkStatus();
}

// `from` is none unless the new replica replaces another.
absl::Status CheckTarget(NodeId to, NodeId from, const ShardClaim& shard,
                         const kv::Metadata& metadata, absl::FunctionRef<bool(NodeId)> is_up) {
  const auto known = metadata.nodes().find(to);
  if (known == metadata.nodes().end() || !is_up(to)) {
    return absl::NotFoundError(Name(to) + " does not answer, or is not of this cluster");
  }
  if (known->second.duty != sharding::NodeDuty::kServe) {
    return absl::FailedPreconditionError(Name(to) + " is to be emptied");
  }
  FLOTILLA_RETURN_IF_ERROR(CheckHost(known->second, from, shard, metadata));
  const sharding::ReplicaPlace* const there = shard.configuration.On(to);
  if (there == nullptr || there->role == ReplicaRole::kLearner) return absl::OkStatus();
  return absl::FailedPreconditionError(Name(to) + " has a replica of the shard already");
}

absl::Status CheckSource(NodeId from, const ShardClaim& shard) {
  if (shard.configuration.On(from) != nullptr) return absl::OkStatus();
  return absl::FailedPreconditionError(Name(from) + " has no replica of the shard");
}

// A majority of the remaining voters must be up, or the shard would stall. The leader enforces this
// too (raft/roles/leader_membership.cc), but there the operation would wait instead of failing.
absl::Status CheckRest(NodeId from, const ShardReport& shard,
                       absl::FunctionRef<bool(NodeId)> is_up) {
  if (IsLearner(from, shard.claim)) return absl::OkStatus();
  size_t voters = 0;
  size_t up = 0;
  for (const sharding::ReplicaPlace& place : shard.claim.configuration.replicas) {
    if (place.role != ReplicaRole::kVoter || place.node == from) continue;
    ++voters;
    if (is_up(place.node) && KeepsUp(place.node, shard)) ++up;
  }
  if (voters == 0) {
    return absl::FailedPreconditionError(Name(from) + " has the shard's only voter");
  }
  if (2 * up > voters) return absl::OkStatus();
  return absl::FailedPreconditionError("without " + Name(from) + ", too few of the shard's " +
                                       "voters would be up, and have caught up");
}

struct Check {
  const ShardReport& report;
  const ShardClaim& shard;
  const kv::Metadata& metadata;
  absl::FunctionRef<bool(NodeId)> is_up;

  absl::Status operator()(const sharding::MoveReplica& move) const {
    if (move.from == move.to) {
      return absl::InvalidArgumentError("a replica cannot be moved to where it is");
    }
    FLOTILLA_RETURN_IF_ERROR(CheckSource(move.from, shard));
    // Replacing a learner with a promoted replica would add a voter.
    if (IsLearner(move.from, shard)) {
      return absl::FailedPreconditionError(Name(move.from) + " has no vote in the shard yet");
    }
    return CheckTarget(move.to, move.from, shard, metadata, is_up);
  }
  absl::Status operator()(const sharding::AddReplica& add) const {
    return CheckTarget(add.to, NodeId(), shard, metadata, is_up);
  }
  absl::Status operator()(const sharding::RemoveReplica& remove) const {
    FLOTILLA_RETURN_IF_ERROR(CheckSource(remove.from, shard));
    return CheckRest(remove.from, report, is_up);
  }
  absl::Status operator()(const sharding::TransferLeader&) const {
    return absl::InvalidArgumentError("a hand-over of leadership is no operation");
  }
  absl::Status operator()(const sharding::SplitShard& split) const {
    if (split.shard == kv::kMetadataShard) {
      return absl::InvalidArgumentError("the metadata shard cannot be split");
    }
    const sharding::SlotRange& slot_range = shard.descriptor.slot_range;
    if (slot_range.IsCutBy(split.at)) return absl::OkStatus();
    return absl::InvalidArgumentError(
        "slot " + std::to_string(split.at.value) + " does not cut slots " +
        std::to_string(slot_range.first.value) + " to " + std::to_string(slot_range.last.value));
  }
};

}  // namespace

absl::Status CheckRequestedStep(const sharding::Step& step, const ShardReport& shard,
                                const kv::Metadata& metadata,
                                absl::FunctionRef<bool(NodeId)> is_up) {
  if (shard.claim.configuration.joint) {
    return absl::UnavailableError("the shard's members are being changed");
  }
  return std::visit(Check{shard, shard.claim, metadata, is_up}, step);
}

}  // namespace flotilla::node
