// Cluster administration: drain and remove nodes, split shards, and move replicas and leaders.
//
//   auto admin = flotilla::Admin::Connect("localhost:6170");
//   if (!admin.ok()) return Fail(admin.status());
//   auto split = (*admin)->SplitShard(1);
//   auto moved = (*admin)->MoveReplica(1, /*from=*/2, /*to=*/4);
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_ADMIN_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_ADMIN_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "flotilla/cluster_plan.h"
#include "flotilla/cluster_settings.h"
#include "flotilla/cluster_status.h"
#include "flotilla/credentials.h"
#include "flotilla/export.h"
#include "flotilla/status.h"

namespace flotilla {
inline namespace client_v1 {

// The current progress of an operation.
struct AdminProgress {
  uint64_t shard_id = 0;  // 0 for an operation on a node
  std::string what;       // a sentence: "node 4 is 1200 entries behind"
};

struct AdminOptions {
  // A call fails after this long without progress, for example because a shard has no leader or a
  // node is unreachable. A replica transfer that makes progress has no time limit.
  std::chrono::milliseconds timeout{30000};
  // The timeout of one round of requests to all nodes.
  std::chrono::milliseconds attempt_timeout{2000};
  // Called by the thread that called the operation, about five times a second. May be empty.
  std::function<void(const AdminProgress&)> on_progress{};
  Credentials credentials{};
};

struct SplitOptions {
  // The new shard gets this slot and all after it. If unset, the shard is split in half.
  std::optional<uint32_t> at{};
};

// The slots that a shard owns.
struct ShardArc {
  uint64_t shard_id = 0;
  uint64_t shard_version = 0;
  uint32_t first_slot = 0;  // both ends inclusive
  uint32_t last_slot = 0;
};
struct SplitResult {
  ShardArc shard;
  ShardArc child;
};

// If neither flag is set, some replicas did not respond, and the others are equal.
struct ScrubResult {
  uint64_t pages = 0;
  bool divergent = false;
  bool all_equal = false;
};

// Every call finds the leader of the shard or the metadata shard and follows leader changes. It
// reads the current state and does only the missing steps. You can therefore retry a call that was
// interrupted at any point, and a call with nothing left to do succeeds at once.
//
// Calls block. Thread-safe, but two operations on one shard interfere with each other.
//
// Any call can fail with NOT_FOUND (unknown shard or node), or with UNAVAILABLE or
// DEADLINE_EXCEEDED (the leader is missing, or `timeout` passed without progress; the message names
// the obstacle). Each method lists its other errors. After any failure the cluster keeps serving,
// with either the old members or the requested ones.
class FLOTILLA_EXPORT Admin {
 public:
  // Takes the same `endpoints` as Client::Connect and returns without waiting for a connection.
  // INVALID_ARGUMENT: an endpoint or option is malformed.
  static StatusOr<std::unique_ptr<Admin>> Connect(std::string_view endpoints,
                                                  AdminOptions options = {});
  virtual ~Admin() = default;
  Admin(const Admin&) = delete;
  Admin& operator=(const Admin&) = delete;

  // Requests the status of every node in parallel.
  virtual ClusterStatus DescribeCluster() = 0;

  // Returns once the node leads the shard. FAILED_PRECONDITION: the node is not one of its voters.
  virtual Status TransferLeadership(uint64_t shard, uint64_t node) = 0;

  // The next four calls succeed at once if nothing is left to do. Otherwise they begin an operation
  // and wait for it to end. The cluster carries it out even if the caller dies, and a repeated call
  // waits for the same operation.
  // DEADLINE_EXCEEDED: the operation made no progress for `timeout` and is still running.
  // ABORTED: the operation failed; the message says why.
  // CANCELLED: someone cancelled the operation.
  // UNAVAILABLE: another operation was changing the shard for the whole timeout.

  // Splits a shard in two and returns once the new shard has a leader. The new shard has the same
  // members and gets its id from the metadata shard. If `at` is already the first slot of another
  // shard, nothing is left to do. Without `at`, retrying an interrupted call may split the
  // remainder again. INVALID_ARGUMENT: the slot does not divide the shard.
  virtual StatusOr<SplitResult> SplitShard(uint64_t shard, SplitOptions options) = 0;
  StatusOr<SplitResult> SplitShard(uint64_t shard) { return SplitShard(shard, SplitOptions()); }

  // Adds a voter: the replica starts as a learner and is promoted once it has caught up.
  // NOT_FOUND: the node does not answer. FAILED_PRECONDITION: the node is draining or leaving.
  virtual Status AddReplica(uint64_t shard, uint64_t node) = 0;

  // Removes the node's replica. If that replica leads, another one takes over first.
  // FAILED_PRECONDITION: too few of the remaining voters are up.
  virtual Status RemoveReplica(uint64_t shard, uint64_t node) = 0;

  // Adds a replica on `to` and swaps it with the one on `from` in one step, so the number of voters
  // never drops. If `from` leads, `to` first becomes an extra voter and takes over the leadership.
  // FAILED_PRECONDITION: `from` has no replica, or `to` has one already or is draining or leaving.
  // NOT_FOUND: `to` does not answer. INVALID_ARGUMENT: `from` equals `to`.
  virtual Status MoveReplica(uint64_t shard, uint64_t from, uint64_t to) = 0;

  // Returns once the duty is durable in the metadata shard; the balancer then acts on it.
  // FAILED_PRECONDITION: the duty would drain the last serving node.
  virtual Status SetNodeDuty(uint64_t node, NodeDuty duty) = 0;
  // Like SetNodeDuty, but succeeds even if no other node could take this node's replicas.
  virtual Status ForceNodeDuty(uint64_t node, NodeDuty duty) { return SetNodeDuty(node, duty); }

  // Returns once a draining or leaving node, alive or dead, holds no replicas. Returns at once for
  // an unknown node.
  // FAILED_PRECONDITION: the node's duty is to serve.
  // DEADLINE_EXCEEDED: replicas remain and have stopped moving.
  virtual Status AwaitEmptyNode(uint64_t node) = 0;

  // Lists the running and recently ended operations, ordered by id.
  virtual StatusOr<std::vector<ClusterOperation>> ListOperations() = 0;

  // Tells the cluster to undo an operation, and returns once the cancellation is durable. The
  // balancer waits ten minutes before it begins the same step again.
  // NOT_FOUND: the operation is unknown or ended long ago.
  // FAILED_PRECONDITION: the operation has ended, or is a split that has already happened.
  virtual Status CancelOperation(uint64_t operation) = 0;

  // Previews every step that the balancer would take if these nodes had the given duties and all
  // else stayed the same. Empty `changes` preview the current plan. The call is read-only, and
  // succeeds even if the plan has shortfalls. Right after the metadata shard changes its leader,
  // the call waits a few seconds for the new leader to collect reports. INVALID_ARGUMENT: a node is
  // named twice.
  virtual StatusOr<ClusterPlan> PlanChanges(const std::vector<NodeDutyChange>& changes) = 0;

  // Returns the settings that are in effect.
  virtual StatusOr<ClusterSettings> GetSettings() { return NoSettings(); }
  // Changes all the settings that are given, or none, and returns the settings afterwards. The
  // balancer then adds, removes and moves replicas as needed.
  // INVALID_ARGUMENT: a value is out of range, or would lower a size limit.
  // NOT_FOUND: no node is in the leader zone.
  // FAILED_PRECONDITION: a flag of the nodes overrides the setting.
  // UNIMPLEMENTED: the cluster version is below 3.
  virtual StatusOr<ClusterSettings> UpdateSettings(const ClusterSettings& /*changed*/) {
    return NoSettings();
  }

  // Compares all rows of the shard's replicas, and returns when that is done. Shard 0 is the
  // metadata shard. The cluster replaces a replica that a majority outvotes.
  // UNIMPLEMENTED: the shard's leader runs a release before 0.4.0.
  virtual StatusOr<ScrubResult> ScrubShard(uint64_t /*shard*/) {
    return Status(StatusCode::kUnimplemented, "this Admin cannot scrub");
  }

 protected:
  Admin() = default;

 private:
  // For subclasses that are older than the settings.
  static Status NoSettings() {
    return Status(StatusCode::kUnimplemented, "this Admin has no settings");
  }
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_ADMIN_H_
