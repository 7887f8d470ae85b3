#include "node/state/disk_health.h"

#include <vector>

#include "gtest/gtest.h"

namespace flotilla::node {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class DiskHealthTest : public ::testing::Test {
 protected:
  // Returns the condition after `duration` seconds with these times.
  DiskCondition After(int duration, int sync_ms, const std::vector<int>& peers_ms,
                      int scheduling_ms = 0) {
    for (; duration > 0; --duration) {
      now_ += seconds(1);
      for (size_t i = 0; i < peers_ms.size(); ++i) {
        health_.OnReport(NodeId(i + 2), {.sync_time = milliseconds(peers_ms[i])}, now_);
      }
      health_.Tick(
          now_, seconds(1),
          {.sync_time = milliseconds(sync_ms), .scheduling_delay = milliseconds(scheduling_ms)});
    }
    return health_.status().condition;
  }

  DiskHealth health_;
  MonoTime now_;
};

TEST_F(DiskHealthTest, ADiskStaysSlowUntilItIsWellBelowTheLimit) {
  EXPECT_EQ(After(30, 15, {1, 1}), DiskCondition::kOk);
  EXPECT_EQ(After(12, 30, {1, 1}), DiskCondition::kSlow);
  EXPECT_EQ(After(30, 15, {1, 1}), DiskCondition::kSlow);
  EXPECT_EQ(After(8, 5, {1, 1}), DiskCondition::kOk);
}

TEST_F(DiskHealthTest, ABurstIsIgnored) {
  After(30, 1, {1, 1});
  EXPECT_EQ(After(7, 900, {1, 1}), DiskCondition::kOk);
  EXPECT_EQ(After(6, 1, {1, 1}), DiskCondition::kOk);
}

TEST_F(DiskHealthTest, DisksMaySlowDownSecondsApart) {
  After(30, 1, {1, 1});
  EXPECT_EQ(After(11, 200, {1, 1}), DiskCondition::kOk);
  EXPECT_EQ(After(30, 200, {150, 200}), DiskCondition::kOk);
}

TEST_F(DiskHealthTest, MostPeersMustBeKnownToBeFaster) {
  EXPECT_EQ(After(30, 200, {}), DiskCondition::kOk);
  EXPECT_EQ(After(30, 200, {0, 0}), DiskCondition::kOk);
  EXPECT_EQ(After(30, 200, {1, 200}), DiskCondition::kOk);
  EXPECT_EQ(After(30, 200, {1, 1, 1, 200}), DiskCondition::kSlow);
  EXPECT_EQ(After(7, 200, {}), DiskCondition::kOk);
}

TEST_F(DiskHealthTest, ABusyMachineIsNoSlowDisk) {
  EXPECT_EQ(After(30, 120, {1, 1}, 40), DiskCondition::kOk);
  EXPECT_EQ(After(30, 400, {1, 1}, 40), DiskCondition::kSlow);
}

TEST_F(DiskHealthTest, APauseOfTheProcessIsNoStall) {
  health_.Tick(now_ + seconds(60), milliseconds(50), {.waiting = seconds(60)});
  EXPECT_FALSE(health_.is_stalled());
}

}  // namespace
}  // namespace flotilla::node
