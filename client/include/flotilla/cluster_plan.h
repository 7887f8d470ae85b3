// A preview of the balancer's plan.
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CLUSTER_PLAN_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CLUSTER_PLAN_H_

#include <cstdint>
#include <string>
#include <vector>

namespace flotilla {
inline namespace client_v1 {

// What a node is meant to do.
enum class NodeDuty {
  kServe,
  kDrain,  // the node serves while its replicas move away, and stays in the cluster
  kLeave,  // like kDrain, but the cluster forgets the node once it is empty and stopped
};

// A duty that a node might be given.
struct NodeDutyChange {
  uint64_t node_id = 0;
  NodeDuty duty = NodeDuty::kServe;
};

// A move, addition or removal of a replica, a leadership transfer, or a split.
struct PlannedStep {
  std::string what;       // "move shard 3 from node 1 to node 4"
  std::string cause;      // "repair", "drain", "placement rule", "size", "load", ...
  uint64_t shard_id = 0;  // 0: the metadata shard itself
  uint64_t bytes = 0;     // the shard's size if the step copies a replica, else 0
  std::string reason{};   // for a split, the figures behind its cause
};

// A change that a shard needs and the balancer cannot make.
struct PlanShortfall {
  uint64_t shard_id = 0;  // 0: the metadata shard itself
  // "no_quorum": too few voters are alive to commit a change.
  // "no_target": no node may take the replica. This includes a recently failed or cancelled step,
  // which the balancer retries only after some minutes.
  std::string obstacle;
};

// The number of replicas on a node, including the metadata shard's.
struct PlannedNode {
  uint64_t node_id = 0;
  uint64_t replicas = 0;
  uint64_t planned_replicas = 0;  // when all steps are done
};

// Every step that the balancer would take from the cluster's current state. Later events may change
// what it actually does.
struct ClusterPlan {
  // The steps, in the order in which they may begin. Several run at a time.
  std::vector<PlannedStep> steps;
  // The changes still missing after all steps, ordered by shard.
  std::vector<PlanShortfall> shortfalls;
  // What the steps copy.
  uint64_t replicas_to_copy = 0;
  uint64_t bytes_to_copy = 0;
  // The minimum that gives every node its share by weight, assuming freely divisible bytes and no
  // placement rules. Either figure may exceed the plan's, which tolerates a small imbalance.
  uint64_t ideal_replicas_to_copy = 0;
  uint64_t ideal_bytes_to_copy = 0;
  // Whether these steps are the whole plan. False if splits must finish before planning can
  // continue, or if some shards are unsettled.
  bool complete = true;
  // Shards with a change in progress whose result the planner cannot predict: a split, a
  // cancellation or a manual change. Shard 0 is the metadata shard.
  std::vector<uint64_t> unsettled_shards;
  uint64_t steps_under_way = 0;  // running steps, which the plan treats as done
  // The balancer is off (--balance=false) and will begin none of these steps.
  bool balancer_off = false;
  std::vector<PlannedNode> nodes;  // by node id
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CLUSTER_PLAN_H_
