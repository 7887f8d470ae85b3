// The input of a preview, as plain values and pure functions. A plan for thousands of shards takes
// seconds, so the node captures the basis on its executor and computes the plan elsewhere.
#ifndef FLOTILLA_NODE_PLACEMENT_PLAN_BASIS_H_
#define FLOTILLA_NODE_PLACEMENT_PLAN_BASIS_H_

#include <cstddef>
#include <map>
#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "base/ids.h"
#include "kv/metadata/metadata.h"
#include "node/api/plan_preview.h"
#include "node/placement/plan_progress.h"
#include "sharding/planner/cluster_view.h"
#include "sharding/planner/planner.h"

namespace flotilla::node {

// Returns the metadata as if an operator had changed these duties. kNotFound: the cluster has
// no such node. kInvalidArgument: a node is named twice.
absl::StatusOr<kv::Metadata> WithDuties(kv::Metadata metadata, std::span<const DutyChange> changes);

struct PlanBasis {
  sharding::ClusterView view;
  sharding::PlannerOptions planner;
  // See PlanPreview for these fields.
  size_t under_way = 0;
  std::vector<ShardId> unsettled;
  bool begins = true;
};

// The balancer leaves a shard alone while it has a running step. The basis describes the cluster
// after those steps, so that the preview shows what follows them.
PlanBasis BasisOf(sharding::ClusterView view, const std::map<ShardId, StepUnderWay>& under_way);

PlanPreview PreviewOf(const PlanBasis& basis);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PLACEMENT_PLAN_BASIS_H_
