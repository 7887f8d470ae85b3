#include "tests/simulation/large/large_world.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

TEST(LargeWorld, ASmallClusterKeepsTheBounds) {
  const LargeWorldResult result = RunLargeWorld({.sizes = {6, 18}, .shards_per_node = 6});
  EXPECT_THAT(ComplaintsAbout(result), testing::IsEmpty());
  EXPECT_EQ(result.nodes, 18);
  EXPECT_EQ(result.shards, 108);
  // A meter that missed what it measures would keep the bounds too.
  EXPECT_GT(result.idle_bytes_per_node_growth, 1);
  EXPECT_GT(result.zone_loss_recovery_s, 0.2);
  EXPECT_GT(result.moved_over_ideal, 0.95);
}

TEST(LargeWorld, EveryMissedBoundIsAComplaint) {
  LargeWorldResult result;
  result.failed = 1;
  result.failure = "a write failed";
  result.idle_bytes_per_node_growth = 3.01;
  result.zone_loss_recovery_s = 2.01;
  result.moved_over_ideal = 1.101;
  EXPECT_EQ(ComplaintsAbout(result).size(), 4);
}

}  // namespace
}  // namespace flotilla::simulation
