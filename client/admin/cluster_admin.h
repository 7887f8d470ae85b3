// ClusterAdmin runs an operator's operations on shards and nodes over a channel to the cluster.
// Each operation reads the cluster's state, takes one step, and repeats until it reaches its goal.
// The cluster carries out long operations itself; ClusterAdmin only polls them.
#ifndef FLOTILLA_CLIENT_ADMIN_CLUSTER_ADMIN_H_
#define FLOTILLA_CLIENT_ADMIN_CLUSTER_ADMIN_H_

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "client/admin/admin_channel.h"
#include "flotilla/admin.h"

namespace flotilla::client {

// Whether the error is transient, so that a retry may succeed without an operator's help.
bool IsTransient(const Status& status);
// nullopt: as far as the nodes that answered know, the cluster has no such node.
std::optional<ClusterNode> FindMember(const ClusterStatus& cluster, uint64_t node);

// As thread-safe as its channel is.
class ClusterAdmin final : public Admin {
 public:
  ClusterAdmin(AdminOptions options, std::unique_ptr<AdminChannel> channel);

  using Admin::SplitShard;
  ClusterStatus DescribeCluster() override { return channel_->Describe(); }
  StatusOr<SplitResult> SplitShard(uint64_t shard, SplitOptions options) override;
  Status TransferLeadership(uint64_t shard, uint64_t node) override;
  StatusOr<ScrubResult> ScrubShard(uint64_t shard) override;
  Status AddReplica(uint64_t shard, uint64_t node) override;
  Status RemoveReplica(uint64_t shard, uint64_t node) override;
  Status MoveReplica(uint64_t shard, uint64_t from, uint64_t to) override;
  Status SetNodeDuty(uint64_t node, NodeDuty duty) override {
    return ChangeDuty({.node = node, .duty = duty});
  }
  Status ForceNodeDuty(uint64_t node, NodeDuty duty) override {
    return ChangeDuty({.node = node, .duty = duty, .force = true});
  }
  Status AwaitEmptyNode(uint64_t node) override;
  StatusOr<std::vector<ClusterOperation>> ListOperations() override;
  Status CancelOperation(uint64_t operation) override;
  StatusOr<ClusterPlan> PlanChanges(const std::vector<NodeDutyChange>& changes) override;
  StatusOr<ClusterSettings> GetSettings() override;
  StatusOr<ClusterSettings> UpdateSettings(const ClusterSettings& changed) override;

 private:
  using LeaderRpc = std::function<AdminReply(const NodeAddress& to)>;

  // The timeout for an operation that makes no progress, and the reason for the stall.
  struct StallTimer {
    MonoTime until;
    Status last_error;  // the latest error that blocked the operation
  };

  StallTimer NewStallTimer() { return {channel_->Now() + options_.timeout, Status()}; }
  void Renew(StallTimer& timer) { timer.until = channel_->Now() + options_.timeout; }
  // Sleeps before the next poll. Returns an error once `timer` has expired.
  Status WaitBeforePoll(const StallTimer& timer, uint64_t shard, const std::string& what);

  // Begins the operation, unless there is nothing left to do, and waits for its end.
  Status RunOperation(const ReplicaChange& change);
  Status AwaitOperation(uint64_t operation, uint64_t shard);
  // Calls the leader and follows redirects.
  AdminReply CallLeader(const ClusterStatus& cluster, uint64_t leader, const LeaderRpc& call);
  Status ChangeDuty(const DutyRequest& order);
  // Calls the metadata leader and retries on transient errors. It also retries NOT_FOUND for a few
  // seconds while the metadata shard lacks a node that answers.
  AdminReply AskMetadata(const LeaderRpc& call);

  StatusOr<SplitRequest> PlanSplit(uint64_t shard, const SplitOptions& options);
  StatusOr<SplitResult> AwaitHalves(const SplitRequest& cut);

  const AdminOptions options_;
  const std::unique_ptr<AdminChannel> channel_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_ADMIN_CLUSTER_ADMIN_H_
