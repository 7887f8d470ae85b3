#include "node/state/space_watch.h"

#include <chrono>
#include <cstdint>
#include <optional>

#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

class SpaceWatchTest : public ::testing::Test {
 protected:
  // Lets one interval pass. A pass that is due ends at once.
  std::optional<GarbageLimit> Wait(ReclaimResult::Kind end = ReclaimResult::Kind::kWithinLimit) {
    now_ += options_.reclaim_interval;
    const std::optional<GarbageLimit> limit =
        watch_.BeginPass(now_, state_bytes_, disk_low_, view_);
    if (limit.has_value()) watch_.EndPass(now_, {.kind = end});
    return limit;
  }

  const NodeOptions options_{};
  MonoTime now_{};
  SpaceWatch watch_{options_, now_};
  uint64_t state_bytes_ = 100 << 20;
  bool disk_low_ = false;
  std::optional<uint64_t> view_;
};

TEST_F(SpaceWatchTest, AStateIsRewrittenOnceUnderAViewAndAgainAsSoonAsThatCloses) {
  for (const uint64_t view : {7, 8, 9}) {
    view_ = view;
    EXPECT_FALSE(Wait(ReclaimResult::Kind::kInVain).value().is_held);
  }
  for (int i = 0; i < 10; ++i) EXPECT_TRUE(Wait(ReclaimResult::Kind::kPutOff).value().is_held);
  view_.reset();
  EXPECT_FALSE(Wait().value().is_held);
}

TEST_F(SpaceWatchTest, AStateIsMeasuredOnceAfterItIsOpenedOrItsTablesChange) {
  EXPECT_TRUE(Wait().has_value());
  EXPECT_FALSE(Wait().has_value());
  watch_.OnTablesChanged();
  EXPECT_TRUE(Wait().has_value());
  EXPECT_FALSE(Wait().has_value());
}

TEST_F(SpaceWatchTest, WritesEarnAnAllowanceThatEndsWithThem) {
  for (int i = 0; i < 3; ++i) {
    watch_.OnWritten(1'000);
    EXPECT_EQ(Wait().value().for_writes_bytes, 4'000u);
  }
  EXPECT_EQ(Wait().value().for_writes_bytes, 0u);
  EXPECT_FALSE(Wait().has_value());
}

TEST_F(SpaceWatchTest, ASmallStateUnderAHeavyLoadIsSeldomMeasured) {
  int passes = 0;
  for (int i = 0; i < 24; ++i) {
    watch_.OnWritten(state_bytes_);
    if (Wait().has_value()) ++passes;
  }
  EXPECT_EQ(passes, 2);
}

TEST_F(SpaceWatchTest, AFullDiskBringsAnUrgentPassWithoutAWrite) {
  Wait();
  disk_low_ = true;
  EXPECT_TRUE(Wait().value().is_urgent);
  EXPECT_FALSE(Wait().has_value());
}

TEST_F(SpaceWatchTest, APassThatWasPutOffIsRepeated) {
  for (int i = 0; i < 10; ++i) EXPECT_TRUE(Wait(ReclaimResult::Kind::kPutOff).has_value());
}

TEST_F(SpaceWatchTest, PassesInVainBecomeRare) {
  int passes = 0;
  for (int i = 0; i < 100; ++i) {
    if (Wait(ReclaimResult::Kind::kInVain).has_value()) ++passes;
  }
  EXPECT_EQ(passes, 8);
}

TEST_F(SpaceWatchTest, OnePassRunsAtATime) {
  ASSERT_TRUE(watch_.BeginPass(now_ + std::chrono::minutes(1), state_bytes_, false).has_value());
  watch_.OnWritten(1);
  EXPECT_FALSE(watch_.BeginPass(now_ + std::chrono::hours(1), state_bytes_, false).has_value());
}

}  // namespace
}  // namespace flotilla::node
