// A dry run of the balancer: its steps in order, their cost, and the goals that they leave unmet.
#ifndef FLOTILLA_NODE_API_PLAN_PREVIEW_H_
#define FLOTILLA_NODE_API_PLAN_PREVIEW_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "base/ids.h"
#include "sharding/node_record.h"
#include "sharding/planner/movement.h"
#include "sharding/planner/planner.h"

namespace flotilla::node {

// A hypothetical change of a node's duty.
struct DutyChange {
  NodeId node;
  sharding::NodeDuty duty = sharding::NodeDuty::kServe;
};

struct PlanPreview {
  struct Step {
    sharding::PlannedStep planned;
    uint64_t bytes = 0;    // of the shard; 0 where no replica is copied
    std::string reason{};  // for a split, the figures behind its cause
  };
  // Replicas on a node, the metadata shard's among them.
  struct NodeTotal {
    NodeId node;
    uint64_t replicas = 0;
    uint64_t planned_replicas = 0;  // when all steps are done
  };

  std::vector<Step> steps;
  std::vector<sharding::BlockedWork> shortfalls;
  sharding::Movement movement;
  std::vector<NodeTotal> nodes;  // by node
  // The number of running steps that the plan treats as done.
  size_t under_way = 0;
  // Shards with a running change whose outcome the planner cannot predict: a split, a rollback or
  // an operator's change. Ascending.
  std::vector<ShardId> unsettled;
  // False: the balancer is off and will not start the plan.
  bool begins = true;
  // Whether these steps are the whole plan. False: further planning has to wait for splits to
  // finish, or some shards are unsettled.
  bool complete = true;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_PLAN_PREVIEW_H_
