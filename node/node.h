// A node hosts any number of Raft groups over one log, one transport and one tick. It joins or
// forms a cluster, and serves reads and writes. All its dependencies are injected, so the server
// runs it on threads, gRPC and a real disk, and the simulator runs the same code from a seed.
//
// A node lives on one executor. Call all methods there; all callbacks run there too.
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
class Broadcaster;

class Node : public PeerEvents {
 public:
  // Locks and reads the data directory, which blocks. The node then forms or joins its cluster and
  // begins to serve. An error leaves the directory unchanged: kFailedPrecondition (the directory is
  // in use, or is another node's), kUnimplemented (a newer format), kDataLoss, or an error of the
  // disk.
  static absl::StatusOr<std::unique_ptr<Node>> Start(NodeOptions options, NodeEnvironment env);
  // Drops all state in memory at once, as a crash would. Call Stop first for a graceful shutdown.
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

  // Has the shard's replicas compared, unless a pass that began after the entry `after` has done
  // so. An `after` of none stands for the commit index. Only the shard's leader accepts the call.
  virtual absl::StatusOr<ScrubProgress> Scrub(ShardId shard, LogIndex after) = 0;

  // Splits a shard without recording an operation in the metadata shard; see kv::SplitShard. The
  // caller chooses an unused id for the child, and only the shard's leader accepts the call. `done`
  // runs once the split is applied here, or with an error. After kFailedPrecondition,
  // kInvalidArgument or kUnavailable the shard is unchanged; after kAborted the outcome is unknown.
  virtual void SplitShard(ShardId shard, const kv::SplitShard& split,
                          absl::AnyInvocable<void(absl::Status)> done) = 0;

  // Use the result at once, and do not keep it. kNotFound: this node has no replica of the shard.
  virtual absl::StatusOr<BackupSource*> BackupSourceOf(ShardId shard) = 0;

  // Reaches the hosts of all other nodes. It lives as long as the node.
  virtual Broadcaster& broadcaster() = 0;

  // Only the metadata leader accepts the next six calls. Another node answers
  // kFailedPrecondition and names the leader.

  // Sets whether a node serves, is drained, or is drained and then leaves. `done` runs once the
  // duty is durable, or with kNotFound or kUnavailable.
  virtual void SetNodeDuty(NodeId node, sharding::NodeDuty duty,
                           absl::AnyInvocable<void(absl::Status)> done) = 0;

  // Returns the running operations and the last ended ones, ordered by id.
  virtual absl::StatusOr<std::vector<OperationStatus>> Operations() const = 0;

  // Begins to split a shard or to move, add or remove a replica, even while the balancer is off.
  // `done` gets the operation's id once its record is durable. If the same step is already running,
  // `done` gets that id. The errors are those of CheckRequestedStep, and kUnavailable while another
  // change of the shard runs or this node has only just become the leader.
  virtual void BeginOperation(const sharding::Step& step,
                              absl::AnyInvocable<void(absl::StatusOr<kv::OperationId>)> done) = 0;

  // Cancels an operation. `done` runs once the cancellation is durable, and the rollback follows.
  // The errors are kNotFound, kUnavailable, and kFailedPrecondition if the operation has ended or
  // has taken effect.
  virtual void CancelOperation(kv::OperationId operation,
                               absl::AnyInvocable<void(absl::Status)> done) = 0;

  // Shows all that the balancer would do if the nodes had these duties, and changes nothing. `done`
  // runs within seconds, unless the node dies first. kNotFound: a node is unknown.
  // kInvalidArgument: a node is named twice. kUnavailable: this node has only just begun to lead.
  // kResourceExhausted: it is making another plan.
  virtual void PlanChanges(const std::vector<DutyChange>& changes,
                           absl::AnyInvocable<void(absl::StatusOr<PlanPreview>)> done) = 0;

  // Changes the cluster's settings. `done` gets those in effect once the change is durable, so an
  // empty change only reads them. kInvalidArgument: see SettingsChange::Check. kNotFound: no node
  // is in the leader zone. kFailedPrecondition: this node's options override a changed setting.
  // kUnimplemented: the cluster version is too low. kUnavailable: the outcome is unknown.
  virtual void ChangeSettings(const sharding::SettingsChange& change, SettingsDone done) = 0;

  // Asks all members for their versions. With kRaise it then raises the cluster version to the
  // newest that this node supports, and reports the state afterwards. Any node accepts the call,
  // and `done` runs within seconds. kFailedPrecondition: a member prevents the raise.
  // kUnavailable: the members are unknown. kResourceExhausted: too many such calls are running.
  virtual void UpgradeCluster(UpgradeMode mode, UpgradeDone done) = 0;

  // Shuts down gracefully: refuses new requests, transfers leaderships, answers pending requests,
  // closes the log, and then runs `done`. It waits at most `limit` for the transfers and requests.
  virtual void Stop(Duration limit, Task done) = 0;

  virtual NodeStatus Status() const = 0;
  // The shard and the leader to which this node would route a slot.
  virtual Route RouteOf(sharding::Slot slot) const = 0;
  // All shards that this node knows, for the shard maps of clients.
  virtual std::vector<std::pair<sharding::ShardDescriptor, Route>> ShardMap() const = 0;
  // Whether a linearizable read would be served here or by a reachable leader, for /readyz.
  virtual bool Ready() const = 0;
  // The cluster version as far as this node knows. It never falls.
  virtual uint32_t cluster_version() const = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_NODE_H_
