#include "node/state/size_meter.h"

#include <cstdint>

#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

constexpr uint64_t kLimit = 1'000;

class SizeMeterTest : public ::testing::Test {
 protected:
  kv::AppliedState applied_;
  storage::EngineStats stats_;
  SizeMeter meter_{applied_, stats_};
};

TEST_F(SizeMeterTest, GarbageIsNotReportedAsASizeAboveTheLimit) {
  stats_.bytes = 1'500;
  EXPECT_EQ(meter_.Bytes(kLimit), kLimit);
  EXPECT_TRUE(meter_.AwaitsMeasurement(kLimit));
  EXPECT_TRUE(meter_.MayBeFarAbove(kLimit));
  meter_.OnMeasured(meter_.SweptVersion(), {.bytes = 1'500, .garbage_bytes = 600});
  EXPECT_EQ(meter_.Bytes(kLimit), 900u);
  EXPECT_FALSE(meter_.AwaitsMeasurement(kLimit));
}

// It may wait minutes for its turn, and each further measurement would ask for a flush.
TEST_F(SizeMeterTest, AShardThatIsKnownToBeTooLargeNeedsNoMeasurementAsItGrows) {
  stats_.bytes = 1'100;
  EXPECT_FALSE(meter_.MayBeFarAbove(kLimit));
  meter_.OnMeasured(meter_.SweptVersion(), {.bytes = 1'100});
  stats_.bytes = 1'400;
  EXPECT_EQ(meter_.Bytes(kLimit), 1'100u);
  EXPECT_FALSE(meter_.AwaitsMeasurement(kLimit));
}

}  // namespace
}  // namespace flotilla::node
