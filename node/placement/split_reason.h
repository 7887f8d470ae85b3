// Explains a planned split to operators, with the figures that led to it.
#ifndef FLOTILLA_NODE_PLACEMENT_SPLIT_REASON_H_
#define FLOTILLA_NODE_PLACEMENT_SPLIT_REASON_H_

#include <string>

#include "sharding/plan_step.h"
#include "sharding/planner/cluster_view.h"
#include "sharding/planner/planner.h"

namespace flotilla::node {

// Returns "261 MiB, above the limit of 256 MiB", for example, and nothing for any other step.
std::string SplitReason(const sharding::PlannedStep& planned, const sharding::ClusterView& view,
                        const sharding::PlannerOptions& options);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PLACEMENT_SPLIT_REASON_H_
