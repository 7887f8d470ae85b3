// What the metadata leader sees of the cluster, as the planner wants it: the durable metadata
// shard, and what the nodes have said since this node leads it.
#ifndef FLOTILLA_NODE_PLACEMENT_CLUSTER_WATCH_H_
#define FLOTILLA_NODE_PLACEMENT_CLUSTER_WATCH_H_

#include <map>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "base/clock.h"
#include "kv/metadata/metadata.h"
#include "node/placement/metadata_keeper.h"
#include "node/placement/plan_progress.h"
#include "sharding/planner/cluster_view.h"

namespace flotilla::node {

// The reports at one moment. The referenced objects must outlive this.
struct ClusterReports {
  const kv::Metadata& metadata;
  const std::map<NodeId, MetadataKeeper::Heard>& heard;
  MonoTime leading_since;
  MonoTime now;
  // The metadata shard's own group, which no map lists.
  std::optional<ShardReport> directory_shard;
  // For the records of operations.
  WallTime wall_now{};
  // Since when this node has been connected to each other one. One that it is not connected to
  // counts as connected just now.
  std::map<NodeId, MonoTime> connected_since{};
  // How many replicas the metadata shard is to have.
  uint32_t metadata_replicas = kv::kMetadataReplicas;
  // Whether an operator has requested a step that `metadata` does not show yet.
  bool has_unrecorded_steps = false;
};

// All shards, the metadata shard's among them: what the metadata shard knows of each, with the
// counters and the learners' progress that its leader reported last.
std::map<ShardId, ShardReport> ShardsIn(const ClusterReports& reports);

// For how long a node has been silent.
Duration SilenceOf(NodeId node, const ClusterReports& reports);
// For how long a node has been down; nullopt if it is up. A node is down if it has been silent for
// longer than `down_after`, or if its disk is hung.
std::optional<Duration> DowntimeOf(NodeId node, const ClusterReports& reports, Duration down_after);

// For each node, the size of the copies of shards that its last report may not include.
using CopyBytes = std::map<NodeId, uint64_t>;
// Counts the operations that are running, or have succeeded since that report.
CopyBytes UnreportedCopies(const ClusterReports& reports,
                           const std::map<ShardId, ShardReport>& shards);
void AddCopies(const sharding::Step& step, const ShardReport& shard, CopyBytes& copies);

// Fails if the node has reported too little free space for `copies` and one more of the shard.
absl::Status CheckRoom(NodeId node, const ShardReport& shard, const ClusterReports& reports,
                       const CopyBytes& copies);
// Checks every node that is up and would write such a copy in the step.
absl::Status CheckRoom(const sharding::Step& step, const ShardReport& shard,
                       const ClusterReports& reports, const CopyBytes& copies, Duration down_after);

// Builds the view without load, which LoadWatch supplies. A shard with a running step appears as it
// will be after that step.
sharding::ClusterView ViewOf(const ClusterReports& reports,
                             const std::map<ShardId, ShardReport>& shards,
                             const std::map<ShardId, StepUnderWay>& under_way, uint32_t replicas,
                             Duration down_after);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PLACEMENT_CLUSTER_WATCH_H_
