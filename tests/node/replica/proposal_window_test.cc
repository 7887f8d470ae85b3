#include "node/replica/serving/proposal_window.h"

#include <chrono>
#include <cstdint>

#include "tests/node/shorthand.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

constexpr uint64_t kLeastWindow = 4 << 10;

class ProposalWindowTest : public testing::Test {
 protected:
  void Apply(uint64_t bytes, int milliseconds) {
    window_.OnProposed(LogIndex(++index_), bytes, {.now = At(now_ms_)});
    window_.OnApplied(LogIndex(index_), At(now_ms_ += milliseconds));
  }
  double Earned(ProposalWindow::Conditions conditions = {}) const {
    conditions.now = At(now_ms_);
    return static_cast<double>(window_.Room(conditions) - kLeastWindow);
  }

  ProposalWindow window_{std::chrono::milliseconds(500)};
  uint64_t index_ = 0;
  int now_ms_ = 0;
};

TEST_F(ProposalWindowTest, HoldsAFifthOfAnElectionTimeoutOrAQuarterOfTheCallersTime) {
  Apply(100'000, 10);
  EXPECT_NEAR(Earned(), 1'000'000, 1);
  EXPECT_NEAR(Earned({.deadline = At(now_ms_ + 200)}), 500'000, 1);
  window_.OnProposed(LogIndex(2), 1 << 20, {.now = At(now_ms_)});
  EXPECT_EQ(window_.Room({.now = At(now_ms_)}), 0U);
}

TEST_F(ProposalWindowTest, CountsWhatOtherShardsHaveQueuedForTheDisk) {
  Apply(100'000, 10);
  EXPECT_NEAR(Earned({.log = {.queued_bytes = 900'000}}), 100'000, 1);
  EXPECT_EQ(Earned({.log = {.queued_bytes = 9'000'000}}), 0);
}

TEST_F(ProposalWindowTest, OnlyAHighLatencyLowersTheRate) {
  Apply(100'000, 10);
  Apply(100, 10);
  EXPECT_NEAR(Earned(), 1'000'000, 1);
  Apply(100'000, 200);
  EXPECT_NEAR(Earned(), 50'000, 1);
}

TEST_F(ProposalWindowTest, HoldsThreeSyncsOfSlowDisks) {
  Apply(100'000, 10);
  EXPECT_NEAR(Earned({.sync_time = std::chrono::milliseconds(200)}), 6'000'000, 1);
}

TEST_F(ProposalWindowTest, GrowsAlthoughTheMajorityIsFarAway) {
  Apply(100'000, 140);
  EXPECT_NEAR(Earned({.round_trip = std::chrono::milliseconds(140)}), 200'000, 1);
}

TEST_F(ProposalWindowTest, OnePauseMakesWritesLateOnlyForAWhile) {
  Apply(100, 4000);
  EXPECT_EQ(window_.LateBefore(At(now_ms_)), At(now_ms_ + 8000));
  for (int round = 0; round < 200; ++round) Apply(100, 10);
  EXPECT_EQ(window_.LateBefore(At(now_ms_)), At(now_ms_ + 20));
}

}  // namespace
}  // namespace flotilla::node
