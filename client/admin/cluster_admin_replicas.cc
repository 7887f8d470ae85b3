// Moves, adds and removes replicas. The metadata shard records these operations, and the cluster
// completes them even if the caller goes away.
#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "client/admin/cluster_admin.h"

namespace flotilla::client {

namespace {

std::string OperationName(const ClusterOperation& operation) {
  return "operation " + std::to_string(operation.operation_id) + ", " + operation.what;
}

// "operation 7, move shard 3 from node 1 to node 4: 34 of 100 bytes"
std::string DescribeOperation(const ClusterOperation& operation) {
  const TransferProgress& progress = operation.progress;
  std::string text = OperationName(operation) + ": ";
  if (operation.state != "running") return text + operation.state;
  if (progress.bytes_done < progress.bytes_total) {
    return text + std::to_string(progress.bytes_done) + " of " +
           std::to_string(progress.bytes_total) + " bytes";
  }
  if (progress.entries_behind == 0) return text + "running";
  return text + std::to_string(progress.entries_behind) + " entries behind";
}

Status ResultOf(const ClusterOperation& operation) {
  if (operation.state == "succeeded") return Status();
  const bool cancelled = operation.state == "cancelled";
  const std::string why = operation.reason.empty() ? "" : ": " + operation.reason;
  return Status(cancelled ? StatusCode::kCancelled : StatusCode::kAborted,
                OperationName(operation) + (cancelled ? ", was cancelled" : ", has failed") + why);
}

Status NoNodeZero() {
  return Status(StatusCode::kInvalidArgument, "there is no node 0", reason::kInvalidRequest);
}

// Whether the change is complete according to the shard's leader.
bool IsReached(const ReplicaChange& change, const ShardStatus& shard) {
  bool comes = change.to == 0;
  bool gone = true;
  for (const ShardReplica& replica : shard.replicas) {
    if (replica.node_id == change.to) comes = replica.role != "learner";
    if (replica.node_id == change.from) gone = false;
  }
  return comes && gone;
}

bool IsReached(const ReplicaChange& change, const ClusterStatus& cluster) {
  // A mistyped node id must not count as a replica that is already removed.
  if (change.from != 0 && !FindMember(cluster, change.from).has_value()) return false;
  const std::vector<ShardStatus> shards = cluster.shards();
  return std::any_of(shards.begin(), shards.end(), [&](const ShardStatus& shard) {
    return shard.shard_id == change.shard && shard.leader_node_id != 0 && IsReached(change, shard);
  });
}

// Whether the node belongs to the cluster but is not yet listed in the metadata shard.
bool IsJoining(uint64_t node, const ClusterStatus& cluster) {
  const std::optional<ClusterNode> member = FindMember(cluster, node);
  return member.has_value() && member->duty.empty();
}

}  // namespace

Status ClusterAdmin::AddReplica(uint64_t shard, uint64_t node) {
  if (node == 0) return NoNodeZero();
  return RunOperation({.shard = shard, .from = 0, .to = node});
}

Status ClusterAdmin::RemoveReplica(uint64_t shard, uint64_t node) {
  if (node == 0) return NoNodeZero();
  return RunOperation({.shard = shard, .from = node, .to = 0});
}

Status ClusterAdmin::MoveReplica(uint64_t shard, uint64_t from, uint64_t to) {
  if (from == 0 || to == 0) return NoNodeZero();
  return RunOperation({.shard = shard, .from = from, .to = to});
}

Status ClusterAdmin::RunOperation(const ReplicaChange& change) {
  if (IsReached(change, channel_->Describe())) return Status();
  const AdminReply begun = AskMetadata([&](const NodeAddress& to) {
    AdminReply reply = channel_->BeginOperation(to, change);
    const bool unknown = reply.status.code() == StatusCode::kNotFound;
    if (unknown && IsJoining(change.to, channel_->Describe())) {
      reply.status = Status(StatusCode::kUnavailable, reply.status.message());
    }
    return reply;
  });
  if (!begun.status.ok()) {
    // An earlier attempt may have begun the operation and lost only its reply.
    return IsReached(change, channel_->Describe()) ? Status() : begun.status;
  }
  return AwaitOperation(begun.operation_id, change.shard);
}

Status ClusterAdmin::AwaitOperation(uint64_t id, uint64_t shard) {
  StallTimer timer = NewStallTimer();
  std::string last;
  while (true) {
    const auto operations = ListOperations();
    if (!operations.ok()) return operations.status();
    const auto found =
        std::find_if(operations->begin(), operations->end(),
                     [id](const ClusterOperation& each) { return each.operation_id == id; });
    if (found == operations->end()) {
      return Status(StatusCode::kNotFound, "operation " + std::to_string(id) +
                                               " has ended, and its result is no longer recorded");
    }
    if (found->has_ended()) return ResultOf(*found);
    std::string now = DescribeOperation(*found);
    if (now != last) Renew(timer);
    last = std::move(now);
    if (WaitBeforePoll(timer, shard, last).ok()) continue;
    return Status(StatusCode::kDeadlineExceeded, "gave up waiting, the operation goes on: " + last);
  }
}

}  // namespace flotilla::client
