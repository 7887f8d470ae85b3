// The planner's concerns, the most urgent first, one source file each. Every function looks for the
// next steps that serve its concern in a placement, and returns none when the concern is met as far
// as it can be.
//
// Planning terminates because each step strictly improves its own concern and preserves the earlier
// ones. The comments below name the quantity that each phase reduces.
#ifndef FLOTILLA_SHARDING_PLANNER_PLANNER_PHASES_H_
#define FLOTILLA_SHARDING_PLANNER_PLANNER_PHASES_H_

#include "sharding/plan_step.h"
#include "sharding/planner/placement.h"
#include "sharding/planner/planner.h"
#include "sharding/planner/shard_split.h"

namespace flotilla::sharding {

// Lost replicas, and replicas that are missing. Shards that can afford the least come first.
StepGroup NextRepair(const Placement& placement);

// Leaders, then replicas, on nodes that are being drained; leaders on nodes without space.
StepGroup NextDrain(const Placement& placement);

// Leaders outside the leader zone.
StepGroup NextLeaderZoneFix(const Placement& placement);

// Replicas beyond the rules' number, learners that nobody waits for; then Placement::Conflicts.
StepGroup NextRuleFix(const Placement& placement);

// Shards that are too large, or too hot, the worst first.
StepGroup NextSplit(const Placement& placement, const PlannerOptions& options, SplitBy by);

// The shards that are missing for the number of nodes. The widest is split first.
StepGroup NextSplitForNodes(const Placement& placement, const PlannerOptions& options);

// The sum over nodes of replicas squared over weight: it is lowest when each node has its share.
StepGroup NextReplicaBalance(const Placement& placement);

// The same of leaders. Replicas stay where they are.
StepGroup NextLeaderBalance(const Placement& placement);

// The bytes of nodes, sorted, the fullest first. Numbers of replicas and leaders stay as they are.
StepGroup NextByteBalance(const Placement& placement, const PlannerOptions& options);

// The load of the shards that nodes lead, likewise. Replicas stay where they are.
StepGroup NextLoadBalance(const Placement& placement, const PlannerOptions& options);

}  // namespace flotilla::sharding

#endif  // FLOTILLA_SHARDING_PLANNER_PLANNER_PHASES_H_
