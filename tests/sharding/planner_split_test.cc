// When the planner cuts a shard in two, and when it stops.
#include <algorithm>
#include <string>

#include "base/random.h"
#include "sharding/cluster_settings.h"
#include "sharding/planner/planner.h"
#include "sharding/planner/shard_split.h"
#include "tests/sharding/cluster_model.h"
#include <gtest/gtest.h>

namespace flotilla::sharding {
namespace {

TEST(PlannerSplit, CutsWhatIsTooLargeUntilNothingIs) {
  ClusterModel cluster = Even(4, 4);
  PlannerOptions options;
  options.split_bytes = 10'000;
  cluster.shard(3).bytes = 75'000;
  const Settled settled = cluster.Settle(options);
  EXPECT_EQ(cluster.view().shards.size(), 4u + 7);
  for (const ShardView& shard : cluster.view().shards) EXPECT_LE(shard.bytes, 10'000u);
  EXPECT_EQ(settled.steps[0].step, Step(SplitShard{ShardId(3), Slot{10240}}));
  EXPECT_LE(Spread(cluster, &ClusterModel::ReplicasOn), 1u);
}

TEST(PlannerSplit, BeginsOnlyAFewSplitsOnANodeUntilEarlierOnesAreSwept) {
  ClusterModel cluster = Even(3, 16);
  PlannerOptions options;
  options.split_bytes = 10'000;
  for (uint64_t id = 7; id <= 16; ++id) cluster.shard(id).bytes = 90'000;
  for (uint64_t id = 1; id <= 6; ++id) cluster.shard(id).sweeping = true;
  EXPECT_EQ(MakePlan(cluster.view(), options).steps.size(), 1u);
  EXPECT_EQ(MakeWholePlan(cluster.view(), options).steps.size(), 10u);
}

TEST(PlannerSplit, SplitsBySizeOneAtATimeUnlessShardsAreFarAboveTheLimit) {
  ClusterModel cluster = Even(3, 16);
  PlannerOptions options;
  options.split_bytes = 10'000;
  for (uint64_t id = 3; id <= 16; ++id) cluster.shard(id).bytes = 19'000;
  EXPECT_EQ(MakePlan(cluster.view(), options).steps.size(), 1u);
  EXPECT_EQ(MakeWholePlan(cluster.view(), options).steps.size(), 14u);
  cluster.shard(1).sweeping = cluster.shard(2).sweeping = true;
  EXPECT_EQ(MakePlan(cluster.view(), options).steps.size(), 0u);
  cluster.shard(8).bytes = cluster.shard(9).bytes = 20'000;
  EXPECT_EQ(MakePlan(cluster.view(), options).steps.size(), 1u);
}

TEST(PlannerSplit, WaitsWhileAReplicaLacksDiskSpace) {
  ClusterModel cluster = Even(3, 3);
  cluster.shard(1).divisible_load = 30'000;
  cluster.node(2).disk_low = true;
  cluster.Settle({});
  EXPECT_EQ(cluster.view().shards.size(), 3u);
}

TEST(PlannerSplit, GivesEveryNodeOfAGrownClusterShardsToLead) {
  ClusterModel cluster = Even(3, 16);
  PlannerOptions options;
  options.min_shards_per_node = 2;
  while (cluster.view().nodes.size() < 20) cluster.AddNode();
  EXPECT_EQ(cluster.Settle(options).steps.at(0).cause, Cause::kNodeCountSplit);
  EXPECT_EQ(cluster.view().shards.size(), 40u);
  for (uint64_t id = 1; id <= 20; ++id) EXPECT_GE(cluster.LeadersOn(id), 1u) << id;
  for (const ShardView& shard : cluster.view().shards) {
    const int slots = shard.slot_range.last.value - shard.slot_range.first.value + 1;
    EXPECT_TRUE(slots == 512 || slots == 256) << slots;
  }
}

TEST(PlannerSplit, StopsCuttingForLoadAtACeilingByTheNumberOfNodes) {
  ClusterModel cluster = Even(3, 4);
  PlannerOptions options;
  options.max_shards_per_node = 5;
  for (ShardView& shard : cluster.view().shards) shard.divisible_load = 10'000'000;
  cluster.Settle(options);
  EXPECT_EQ(cluster.view().shards.size(), 15u);
  cluster.shard(1).bytes = options.split_bytes / 2 * 3;
  cluster.Settle(options);
  EXPECT_EQ(cluster.view().shards.size(), 16u) << "a size still splits";
}

TEST(PlannerSplit, ANodeThatGrowsToATerabyteHoldsAtMost256Replicas) {
  for (const uint64_t nodes : {3, 5}) {
    ClusterModel cluster = Even(nodes, 16);
    const ClusterSettings defaults = SettingsOfNewCluster(16, nodes);
    PlannerOptions options;
    options.split_bytes = defaults.split_bytes;
    options.max_split_bytes = defaults.max_split_bytes;
    for (const uint64_t gigabytes : {5, 10, 50, 100, 300, 1000}) {
      for (ShardView& shard : cluster.view().shards) {
        const uint64_t slots = shard.slot_range.last.value - shard.slot_range.first.value + 1;
        shard.bytes = gigabytes * 1'000'000'000 * nodes / 3 / kSlotCount * slots;
      }
      cluster.Settle(options);
    }
    for (uint64_t node = 1; node <= nodes; ++node) EXPECT_LE(cluster.ReplicasOn(node), 256U);
    for (const ShardView& shard : cluster.view().shards)
      EXPECT_LE(shard.bytes, defaults.max_split_bytes);
  }
}

TEST(PlannerSplit, AGivenSplitSizeStaysFixed) {
  const ClusterSettings defaults = SettingsOfNewCluster(16, 3);
  EXPECT_EQ(*DecodeClusterSettings(EncodeClusterSettings(defaults)), defaults);
  const ClusterSettings given = SettingsChange{.split_bytes = 1 << 30}.AppliedTo(defaults);
  EXPECT_EQ(SplitSizeFor(Even(3, 128).view(), {.split_bytes = given.split_bytes,
                                               .max_split_bytes = given.max_split_bytes}),
            1U << 30);
}

TEST(PlannerSplit, CutsWhatIsTooHot) {
  ClusterModel cluster = Even(4, 4);
  cluster.shard(2).divisible_load = 30'000;
  const Settled settled = cluster.Settle({});
  EXPECT_EQ(cluster.view().shards.size(), 5u);
  EXPECT_EQ(settled.steps.at(0).cause, Cause::kLoadSplit);
}

TEST(PlannerSplit, CutsWhatIsTooHotWhereTheLoadIs) {
  ClusterModel cluster = Even(4, 4);
  ShardView& hot = cluster.shard(1);
  hot.divisible_load = 30'000;
  hot.samples = {{.slot = Slot{10}, .load = 5}, {.slot = Slot{20}, .load = 5}};
  const Settled settled = cluster.Settle({});
  ASSERT_EQ(settled.steps.size(), 1u);
  EXPECT_EQ(settled.steps[0].step, Step(SplitShard{ShardId(1), Slot{20}}));
}

// A scan of all keys would come to every shard that this one is cut into.
TEST(PlannerSplit, DoesNotCutForLoadThatASplitDoesNotDivide) {
  ClusterModel cluster = Even(4, 4);
  cluster.shard(2).load = 30'000;
  EXPECT_EQ(cluster.Settle({}).steps.size(), 0u);
  EXPECT_EQ(cluster.view().shards.size(), 4u);
}

TEST(PlannerSplit, LeavesOneHotSlotAlone) {
  ClusterModel cluster = Even(4, 4);
  ShardView& hot = cluster.shard(1);
  hot.divisible_load = 1'000'000;
  hot.samples = {{.slot = Slot{10}, .load = 2}, {.slot = Slot{20}, .load = 98}};
  cluster.Settle({});
  EXPECT_EQ(cluster.view().shards.size(), 4u);
  // It is too large all the same.
  PlannerOptions options;
  options.split_bytes = 900;
  options.max_shards = 5;
  EXPECT_EQ(cluster.Settle(options).steps.at(0).cause, Cause::kSplit);
}

// Half of the load is at one slot: the rest is spread, and then nothing more can be done.
TEST(PlannerSplit, EndsWhenOnlyHotSlotsAreLeft) {
  for (uint64_t seed = 0; seed < 100; ++seed) {
    SCOPED_TRACE("seed " + std::to_string(seed));
    Random random(seed);
    ClusterModel cluster = Even(4, 4);
    ShardView& hot = cluster.shard(2);
    uint64_t all = 0;
    uint64_t hottest = 0;
    for (uint16_t slot = hot.slot_range.first.value; slot <= hot.slot_range.last.value; ++slot) {
      if (!random.Chance(1, 50)) continue;
      const uint64_t load = random.Chance(1, 20) ? random.Below(50'000) : random.Below(500);
      hot.samples.push_back({.slot = Slot{slot}, .load = load});
      all += load;
      hottest = std::max(hottest, load);
    }
    hot.divisible_load = all;
    cluster.Settle({});
    // A cut takes away a tenth at least; where none can, a tenth at most is on either side of one.
    EXPECT_LE(cluster.view().shards.size(), 4 + 10 * (all / 20'000 + 1));
    for (const ShardView& shard : cluster.view().shards) {
      EXPECT_LE(shard.divisible_load, std::max<uint64_t>(20'000, hottest * 10 / 8 + 10));
    }
  }
}

TEST(PlannerSplit, StopsAtTheLargestNumberOfShards) {
  ClusterModel cluster = Even(4, 4);
  for (ShardView& shard : cluster.view().shards) shard.bytes = 1'000'000;
  PlannerOptions options;
  options.split_bytes = 10'000;
  options.max_shards = 7;
  cluster.Settle(options);
  EXPECT_EQ(cluster.view().shards.size(), 7u);
}

TEST(PlannerSplit, LeavesTheSameSlotRangesWhateverTheLimit) {
  for (uint64_t seed = 0; seed < 50; ++seed) {
    Random random(seed);
    ClusterModel cluster = Even(5, 8);
    for (ShardView& shard : cluster.view().shards) shard.bytes = random.Between(1000, 80'000);
    ClusterModel other = cluster;
    PlannerOptions options;
    options.split_bytes = 10'000;
    cluster.Settle(options);
    options.max_splits = 1;
    other.Settle(options);
    EXPECT_EQ(cluster.Text(), other.Text()) << seed;
  }
}

}  // namespace
}  // namespace flotilla::sharding
