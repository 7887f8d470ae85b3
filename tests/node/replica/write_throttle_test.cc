#include "node/replica/serving/write_throttle.h"

#include <chrono>
#include <cstdint>

#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_executor.h"
#include "tests/simulation/machine/sim_world.h"
#include <gtest/gtest.h>

namespace flotilla::node {

namespace {

class WriteThrottleTest : public ::testing::Test {
 protected:
  // Offers a proposal each millisecond. Returns how many of the last second's have passed.
  int Offer(int whole_seconds, uint64_t limit, uint64_t bytes = 10'000) {
    int passed = 0;
    for (int ms = 0; ms < whole_seconds * 1000; ++ms) {
      if (ms % 1000 == 0) passed = 0;
      for (uint64_t node = 1; node <= slow_followers_; ++node)
        throttle_.OnFollowerLimit(NodeId(node), 1'000'000);
      if (ms % 50 == 0) throttle_.Tick(limit, /*voters=*/3);
      if (throttle_.MayPropose()) {
        throttle_.OnProposed(bytes);
        ++passed;
      }
      world_.RunFor(std::chrono::milliseconds(1));
    }
    return passed;
  }

  simulation::SimWorld world_{1};
  simulation::SimClock clock_{world_};
  simulation::SimExecutor executor_{world_, clock_, 0, {}, world_.Stream("executor")};
  int openings_ = 0;
  uint64_t slow_followers_ = 0;
  WriteThrottle throttle_{clock_, executor_, [this] { ++openings_; }};
};

TEST_F(WriteThrottleTest, LeavesAnEngineThatKeepsUpAlone) {
  EXPECT_EQ(Offer(5, 0), 1000);
  EXPECT_EQ(openings_, 0);
}

TEST_F(WriteThrottleTest, SlowsDownGraduallyWithTheBacklogAndRecovers) {
  Offer(10, 0);
  EXPECT_NEAR(Offer(1, 2'000'000), 870, 50);
  EXPECT_NEAR(Offer(8, 2'000'000), 200, 20);
  EXPECT_NEAR(Offer(7, 7'000'000), 700, 20);
  EXPECT_NEAR(Offer(1, 0), 830, 50);
  EXPECT_EQ(Offer(2, 0), 1000);
}

TEST_F(WriteThrottleTest, ANewLeaderWritesAsMuchAsItsEngineAllows) {
  EXPECT_NEAR(Offer(1, 5'000'000), 500, 20);
}

TEST_F(WriteThrottleTest, OnlyAMajorityOfFollowersTakesMoreThanHalfOfTheSpeed) {
  Offer(10, 0);
  slow_followers_ = 1;
  EXPECT_NEAR(Offer(20, 0), 500, 20);
  slow_followers_ = 2;
  EXPECT_NEAR(Offer(10, 0), 100, 10);
  slow_followers_ = 0;
  EXPECT_EQ(Offer(12, 0), 1000);
}

TEST_F(WriteThrottleTest, ALightLoadPassesWhateverTheBacklog) {
  EXPECT_EQ(Offer(10, 11, 200), 1000);
}

TEST_F(WriteThrottleTest, AHugeProposalPausesBrieflyAndTheEndIsAnnounced) {
  Offer(5, 11, 0);
  throttle_.OnProposed(100 << 20);
  EXPECT_FALSE(throttle_.MayPropose());
  EXPECT_FALSE(throttle_.MayPropose());
  world_.RunFor(WriteThrottle::kLongestPause + std::chrono::milliseconds(1));
  EXPECT_EQ(openings_, 1);
  EXPECT_TRUE(throttle_.MayPropose());
}

}  // namespace

}  // namespace flotilla::node
