// Checks the planner's removal of a voter again before each order. The plan rests on a view in
// which a node counts as up for seconds after its death, and the settings may have changed since.
#ifndef FLOTILLA_NODE_PLACEMENT_REMOVAL_CHECK_H_
#define FLOTILLA_NODE_PLACEMENT_REMOVAL_CHECK_H_

#include <cstdint>
#include <optional>

#include "node/placement/cluster_watch.h"
#include "node/placement/step_end.h"

namespace flotilla::node {

// A step that is not safe either ends, so that the planner chooses again, or waits for reports.
struct RemovalVerdict {
  bool is_safe = false;
  std::optional<StepEnd> end{};
};

// Every other kind of step is safe. `replicas` is the replication factor.
RemovalVerdict CheckRemoval(const StepUnderWay& under_way, const ShardReport& shard,
                            const ClusterReports& reports, uint32_t replicas, Duration down_after);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PLACEMENT_REMOVAL_CHECK_H_
