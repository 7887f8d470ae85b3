// The planner: which replicas, leaders and slot ranges should change, given the cluster as it is. A
// pure function of its input: no clock, no memory, no randomness; the order in which nodes and
// shards are listed does not matter.
//
// It takes one step after the other, each the most urgent one of the cluster as it will be after
// the steps before: repair; drain; leader zone; rules; splits; even numbers of replicas; of
// leaders; bytes; load. No step undoes what a more urgent concern has reached, and each strictly
// improves its own, so there is an end. A limit on moves or transfers cuts this sequence off and
// never chooses from it: whatever these limits are, carrying out plans until none is left leads to
// the same placement.
#ifndef FLOTILLA_SHARDING_PLANNER_PLANNER_H_
#define FLOTILLA_SHARDING_PLANNER_PLANNER_H_

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/ids.h"
#include "sharding/plan_step.h"
#include "sharding/planner/cluster_view.h"

namespace flotilla::sharding {

struct PlannerOptions {
  // A node that is down for less than this is expected back. Its replicas stay, except in shards
  // that have already lost another voter.
  Duration dead_after = std::chrono::minutes(10);

  // How much may be under way at a time, what is pending included. A group of steps that belong
  // together is begun whole when nothing else is under way, even if a limit is smaller.
  uint32_t max_moves = 8;
  uint32_t max_moves_per_node = 2;  // at either end
  uint32_t max_transfers = 64;
  uint32_t max_splits = 4;
  // A split counts until both halves have deleted each other's rows, which is most of its cost.
  // Under an even load, all shards reach the size limit at the same time.
  uint32_t max_splits_per_node = 4;
  // Splits by size slow clients down the most, so they have a lower limit on each node. The limit
  // doubles for a shard of twice `split_bytes`, and so on up to `max_splits_per_node`.
  uint32_t max_size_splits_per_node = 1;

  // A node is relieved of bytes or load when it exceeds its share by this much. Noise of up to half
  // this much in the estimates never reverses a step: see level_balance.h.
  uint32_t tolerance_percent = 20;
  // A node is relieved of load only if it also exceeds its share by this many requests per second.
  // Even on a nearly idle cluster, some node serves more than the others.
  uint64_t least_load = 50;

  // A shard above either is split; 0: never. There is no way back, so no gap between two
  // thresholds is needed; both are far above what a half that was just split off holds.
  uint64_t split_bytes = uint64_t{4} << 30;
  // That size grows up to this one with the replicas on a node (SplitSizeFor).
  uint64_t max_split_bytes = 0;
  uint64_t split_load = 20'000;
  // Shards are split until there are this many for each node, so that every node leads some.
  uint64_t min_shards_per_node = 0;
  // Load splits no shard once there are this many for each node; 0: no such limit.
  uint64_t max_shards_per_node = 0;
  uint32_t max_shards = 4096;
};

// Why something that should be done cannot be.
enum class Obstacle : uint8_t {
  kNoQuorum,  // too few voters live: no change can be committed
  kNoTarget,  // no node may take the replica that should be added or moved
};

struct BlockedWork {
  ShardId shard;
  Obstacle obstacle;
  friend bool operator==(const BlockedWork&, const BlockedWork&) = default;
};

struct Plan {
  // In the order in which they may begin.
  std::vector<PlannedStep> steps;
  // How many of the first steps may run concurrently: those before the group that changes a shard
  // for the second time. Later steps depend on these, and are planned again once these have begun.
  size_t at_once = 0;
  // What stays undone when all steps are carried out, by shard.
  std::vector<BlockedWork> shortfalls;
  // Whether these steps are the whole plan. False: a limit cut the plan off, or further planning
  // has to wait for splits to finish.
  bool complete = true;
};

Plan MakePlan(const ClusterView& view, const PlannerOptions& options);

// Plans without concurrency limits, for previews and estimates. The plan ends at the first splits,
// whose children are still unknown.
Plan MakeWholePlan(const ClusterView& view, PlannerOptions options);

}  // namespace flotilla::sharding

#endif  // FLOTILLA_SHARDING_PLANNER_PLANNER_H_
