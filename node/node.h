// What a node *is*: it hosts any number of Raft groups over one log, one transport and one tick,
// joins or forms a cluster, and serves reads and writes. Every dependency is injected, so that the
// server hosts it on threads, gRPC and a real disk, and the simulator hosts the same code on a
// seed.
//
// Everything happens on one executor. All methods are to be called on it; all callbacks run on it.
#ifndef FLOTILLA_NODE_NODE_H_
#define FLOTILLA_NODE_NODE_H_

#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "node/api/environment.h"
#include "node/api/options.h"
#include "node/api/peer_transport.h"
#include "node/api/plan_preview.h"
#include "node/api/request.h"
#include "node/api/status.h"
#include "node/api/upgrade_report.h"

namespace flotilla::node {

class BackupSource;

class Node : public PeerEvents {
 public:
  // Locks and reads the data folder (blocking), then forms, joins or serves by itself. An error
  // leaves the folder unchanged: kFailedPrecondition (another node's folder, or one in use),
  // kUnimplemented (a newer format), kDataLoss, or the disk's own.
  static absl::StatusOr<std::unique_ptr<Node>> Start(NodeOptions options, NodeEnvironment env);
  // Forgets everything at once, as a crash would; see Stop.
  ~Node() override = default;

  // `done` runs exactly once, unless the node dies first. It runs by the deadline, or one tick
  // later if the request went to another node.
  virtual void Write(WriteRequest request, WriteDone done) = 0;
  virtual void Read(ReadRequest request, ReadDone done) = 0;

  // Only the shard's leader accepts these two; another member answers kFailedPrecondition and names
  // the leader. `done` runs when the change is committed or given up, or the transfer has begun.
  virtual void ChangeMembership(ShardId shard, const raft::ConfigurationChange& change,
                                absl::AnyInvocable<void(absl::Status)> done) = 0;
  virtual void TransferLeadership(ShardId shard, NodeId target,
                                  absl::AnyInvocable<void(absl::Status)> done) = 0;

  // Cuts a shard's arc in two without a record in the directory; see kv::SplitShard. The caller
  // chooses an unused id, and only the shard's leader accepts. `done` runs once the split is
  // applied here, or with an error. kFailedPrecondition, kInvalidArgument and kUnavailable mean
  // that the shard is unchanged; kAborted leaves the outcome open.
  virtual void SplitShard(ShardId shard, const kv::SplitShard& split,
                          absl::AnyInvocable<void(absl::Status)> done) = 0;

  // The result is for one call. kNotFound: this node has no replica of the shard.
  virtual absl::StatusOr<BackupSource*> BackupSourceOf(ShardId shard) = 0;

  // Only the directory's leader accepts the next five calls. Another node answers
  // kFailedPrecondition and names the leader.

  // Says whether a node is to serve, to be emptied, or to be emptied and leave. `done` runs once
  // the duty is durable, or with kNotFound or kUnavailable.
  virtual void SetNodeDuty(NodeId node, sharding::NodeDuty duty,
                           absl::AnyInvocable<void(absl::Status)> done) = 0;

  // Returns the running operations and the last ended ones, ordered by id.
  virtual absl::StatusOr<std::vector<OperationStatus>> Operations() const = 0;

  // Has a shard split or its replica moved, added or removed, even while the balancer is off.
  // `done` gets the operation's id once it is durable; from then on it survives any crash. A step
  // that runs already gets its existing id. The errors are those of CheckRequestedStep, and
  // kUnavailable while the shard is being changed otherwise or this node has only just begun to
  // lead.
  virtual void BeginOperation(const sharding::Step& step,
                              absl::AnyInvocable<void(absl::StatusOr<kv::OperationId>)> done) = 0;

  // Has an operation undone. `done` runs once the cancellation is durable; the undoing follows. The
  // errors are kNotFound, kUnavailable, and kFailedPrecondition when the operation has ended or has
  // taken effect.
  virtual void CancelOperation(kv::OperationId operation,
                               absl::AnyInvocable<void(absl::Status)> done) = 0;

  // Shows all that the balancer would do if the nodes had these duties, and changes nothing. `done`
  // runs within seconds, unless the node dies first. kNotFound: a node is unknown.
  // kInvalidArgument: a node is named twice. kUnavailable: this node has only just begun to lead.
  // kResourceExhausted: it is making another plan.
  virtual void PlanChanges(const std::vector<DutyChange>& changes,
                           absl::AnyInvocable<void(absl::StatusOr<PlanPreview>)> done) = 0;

  // Asks all members for their versions. With kRaise it then raises the cluster version to the
  // newest that this node supports, and reports the state afterwards. Any node accepts the call,
  // and `done` runs within seconds. kFailedPrecondition: a member is in the way of kRaise.
  // kUnavailable: the members are unknown. kResourceExhausted: too many such calls are running.
  virtual void UpgradeCluster(UpgradeMode mode, UpgradeDone done) = 0;

  // Stops in order: refuses new requests, hands leadership over, answers pending requests, closes
  // the log, then runs `done`. It waits at most `limit` for the hand-overs and requests.
  virtual void Stop(Duration limit, Task done) = 0;

  virtual NodeStatus Status() const = 0;
  // Which shard and leader this node would route a key to.
  virtual Route RouteOf(std::string_view key) const = 0;
  // All shards this node knows of, for clients' maps.
  virtual std::vector<std::pair<sharding::ShardDescriptor, Route>> ShardMap() const = 0;
  // Whether a linearizable read would be served here or by a reachable leader, for /readyz.
  virtual bool Ready() const = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_NODE_H_
