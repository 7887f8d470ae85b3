// This node's part in the metadata of nodes and shards. It reports to the metadata leader and
// obeys it. While it leads the metadata shard itself, it runs the balancer and answers for the
// cluster.
#ifndef FLOTILLA_NODE_CLUSTER_METADATA_H_
#define FLOTILLA_NODE_CLUSTER_METADATA_H_

#include <functional>
#include <optional>
#include <vector>

#include "node/api/plan_preview.h"
#include "node/api/status.h"
#include "node/peer_table.h"
#include "node/placement/balancer.h"
#include "node/placement/metadata_keeper.h"
#include "node/placement/metadata_reporter.h"
#include "node/replica_table.h"

namespace flotilla::node {

class ClusterMetadata {
 public:
  // Plans that are only shown are made on `preview`, which must end before this object does.
  ClusterMetadata(ReplicaContext& context, const ReplicaTable& replicas, const PeerTable& peers,
                  MetadataReporter& reporter, Sequence& preview);

  void Tick();
  void SendReport(NodeId to, const MetadataReport& report);
  void OnReport(NodeId from, MetadataReport report);
  void OnUpdate(NodeId from, const MetadataUpdate& update);
  void Obey(const ShardOrder& order);

  // Shows the nodes in this node's replica of the metadata shard, if any. It needs no leader.
  void ReadStoredNodes(std::function<void(const sharding::NodeRecord&)> visit);

  MetadataStatus Status() const;
  // Whether this node has ever heard of a shard with this id.
  bool IsTaken(ShardId shard) const;

  // The settings as they apply on this node: the stored ones as far as it knows them, completed by
  // those of the bootstrap and overridden by its own options (cluster_metadata_settings.cc).
  sharding::ClusterSettings Settings() const;
  void ChangeSettings(const sharding::SettingsChange& change, SettingsDone done);

  // Operators ask for these; node.h has the contracts (cluster_metadata_operations.cc).
  void SetNodeDuty(NodeId node, sharding::NodeDuty duty,
                   absl::AnyInvocable<void(absl::Status)> done);
  absl::StatusOr<std::vector<OperationStatus>> Operations() const;
  void BeginOperation(const sharding::Step& step,
                      absl::AnyInvocable<void(absl::StatusOr<kv::OperationId>)> done);
  void CancelOperation(kv::OperationId operation, absl::AnyInvocable<void(absl::Status)> done);
  void PlanChanges(const std::vector<DutyChange>& changes,
                   absl::AnyInvocable<void(absl::StatusOr<PlanPreview>)> done);

 private:
  // Returns null unless a working replica of the metadata shard is here.
  Replica* MetadataReplica() const;
  NodeId MetadataLeader() const;
  absl::Status NotTheDirectorysLeader() const;
  uint32_t ReplicasWanted() const;
  // The same for the metadata shard itself.
  uint32_t OwnReplicasWanted() const;
  const sharding::ClusterSettings& StoredSettings() const;
  std::optional<sharding::ClusterSettings> InitialSettings() const;
  absl::Status CheckChange(const sharding::SettingsChange& change,
                           const kv::Metadata& metadata) const;
  MetadataReport MakeReport() const;

  void TickBalancer();
  // `metadata` is the one that this node leads, or a variant of it for a preview.
  ClusterReports Reports(const kv::Metadata& metadata) const;
  // Adds the metadata shard itself, and requires a MetadataReplica.
  ClusterReports ReportsForBalancer(const kv::Metadata& metadata) const;

  // The keeper's port.
  void ReadMetadata(kv::ScanPage page, ReadDone done);
  void WriteMetadata(kv::Operation operation, WriteDone done);
  void Tell(NodeId to, const MetadataUpdate& update);

  // The balancer's port.
  void SendOrder(NodeId leader, const ShardOrder& order);
  void RecordOperations(kv::OperationNews news, std::function<void(bool ok)> done);
  void ForgetNode(NodeId node);

  ReplicaContext& context_;
  const ReplicaTable& replicas_;
  const PeerTable& peers_;
  MetadataReporter& reporter_;
  // These two are at work only while this node leads the metadata shard.
  MetadataKeeper keeper_;
  Balancer balancer_;
  Sequence& preview_;
  // A plan is being made on `preview_`.
  bool previewing_ = false;
  // The number of manual steps that `keeper_` has not yet recorded.
  size_t unrecorded_steps_ = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_CLUSTER_METADATA_H_
