// Whole nodes count an outage towards the expiry of keys (decision 25).
#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include "tests/node/node_rig.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

class Outage : public testing::Test {
 protected:
  static constexpr Duration kHour = std::chrono::hours(1);
  static constexpr Duration kSecond = std::chrono::seconds(1);

  void Found(uint32_t nodes = 3) {
    nodes_ = nodes;
    rig_ = std::make_unique<NodeRig>(5, nodes, nodes, [this](NodeOptions& options) {
      options.expiry_outage_max = outage_max_;
      options.supported_version = version_;
    });
    rig_->StartAll();
    ASSERT_TRUE(rig_->AwaitLeader());
    rig_->world().RunFor(kSecond);
  }
  void Put(const std::string& key, Duration ttl) {
    const auto ttl_ms = static_cast<uint64_t>(ttl / std::chrono::milliseconds(1));
    ASSERT_TRUE(rig_->Write(1, {.operation = kv::Put{key, "v", ttl_ms}}).error.ok());
  }
  void Jump(uint64_t id, Duration by) { rig_->machine(id).clock().JumpWall(by); }
  // One key ends shortly before `counted` has passed, and one shortly after.
  void GoDown(Duration outage, Duration counted) {
    Put("ends", std::max(counted - kSecond, Duration(std::chrono::milliseconds(1))));
    Put("stays", counted + 20 * kSecond);
    for (uint64_t id = 1; id <= nodes_; ++id) rig_->PowerOff(id);
    rig_->world().RunFor(outage);
  }
  void ComeBackWithTwoClocksThatDiffer() {
    Found();
    GoDown(kHour, kHour);
    Jump(2, 5 * kHour);
    rig_->Start(1);
    rig_->Start(2);
    ASSERT_TRUE(rig_->AwaitLeader());
    rig_->world().RunFor(kSecond);
  }
  bool Has(uint64_t id, const std::string& key) {
    const ReadReply reply =
        rig_->Read(id, {.operation = kv::Get{key}}, ReadLevel::kLinearizable, 10 * kSecond);
    EXPECT_TRUE(reply.error.ok()) << reply.error.message;
    return !reply.result.rows.empty() && reply.result.rows[0].has_value();
  }
  void ExpectCounted(uint64_t id = 1) {
    EXPECT_FALSE(Has(id, "ends"));
    EXPECT_TRUE(Has(id, "stays"));
  }

  std::optional<Duration> outage_max_;
  uint32_t version_ = kv::kNewestClusterVersion;
  uint32_t nodes_ = 0;
  std::unique_ptr<NodeRig> rig_;
};

TEST_F(Outage, ASingleReplicaIsItsOwnMajority) {
  Found(1);
  GoDown(kHour, kHour);
  rig_->StartAll();
  ExpectCounted();
}

TEST_F(Outage, CountsOnceWhicheverClockIsWrongAtEitherEnd) {
  for (uint64_t wrong = 1; wrong <= 3; ++wrong) {
    for (const Duration error : {5 * kHour, -5 * kHour}) {
      Found();
      Jump(wrong, error);
      rig_->world().RunFor(2 * kSecond);
      GoDown(kHour, kHour);
      Jump(wrong, -2 * error);
      for (const uint64_t id : {3, 1, 2}) {
        rig_->Start(id);
        rig_->world().RunFor(2 * kSecond);
      }
      ExpectCounted();
      for (uint64_t id = 1; id <= 3; ++id) rig_->PowerOff(id);
      rig_->StartAll();
      ExpectCounted();
    }
  }
}

TEST_F(Outage, NoReadSeesAKeyThatHasEndedWhileTheLeaderWaitsForAThirdClock) {
  ASSERT_NO_FATAL_FAILURE(ComeBackWithTwoClocksThatDiffer());
  for (const uint64_t id : {1, 2}) {
    EXPECT_FALSE(
        rig_->Read(id, {.operation = kv::Get{"ends"}}, ReadLevel::kStale, kSecond / 2).error.ok());
  }
  ExpectCounted(3 - rig_->LeaderOf());
}

TEST_F(Outage, CountsAlthoughAPausedFollowerHasJustReceivedAnOldEntry) {
  Found();
  Put("ends", kHour - kSecond);
  Put("stays", kHour + 30 * kSecond);
  const uint64_t leader = rig_->LeaderOf();
  const uint64_t paused = leader % 3 + 1;
  const uint64_t third = paused % 3 + 1;
  rig_->PowerOff(third);
  rig_->machine(paused).executor().Stall(rig_->world().now() + kHour);
  (void)rig_->Write(leader, {.operation = kv::Put{"late", "v"}}, kSecond / 10);
  rig_->PowerOff(leader);
  rig_->world().RunFor(kHour + kSecond);
  // Only the paused node has the last entry, so it leads.
  rig_->Start(third);
  ExpectCounted(paused);
}

TEST_F(Outage, AStaleReadNeedsNoMajority) {
  ASSERT_NO_FATAL_FAILURE(ComeBackWithTwoClocksThatDiffer());
  rig_->PowerOff(2);
  const ReadReply reply = rig_->Read(1, {.operation = kv::Get{"ends"}}, ReadLevel::kStale);
  EXPECT_TRUE(reply.error.ok()) << reply.error.message;
  EXPECT_GT(reply.lag, kHour);
}

TEST_F(Outage, AShardWithoutDeadlinesWaitsForNoClock) {
  Found();
  for (uint64_t id = 1; id <= 3; ++id) rig_->PowerOff(id);
  Jump(2, 5 * kHour);
  rig_->Start(1);
  rig_->Start(2);
  ASSERT_TRUE(rig_->AwaitLeader());
  EXPECT_TRUE(rig_->Write(1, PutCommand("k", "v"), kSecond).error.ok());
}

TEST_F(Outage, AJumpOfAllClocksEndsNothingAndIsForgottenOnceCorrected) {
  for (const std::optional<Duration> most : {std::optional<Duration>(), std::optional(2 * kHour)}) {
    outage_max_ = most;
    Found();
    Put("k", kHour);
    for (const Duration by : {1000 * kHour, -1000 * kHour}) {
      for (uint64_t id = 1; id <= 3; ++id) Jump(id, by);
      rig_->world().RunFor(2 * kSecond);
      EXPECT_TRUE(Has(1, "k"));
    }
    GoDown(kHour, kHour);
    rig_->StartAll();
    ExpectCounted();
  }
}

TEST_F(Outage, AGivenLimitHolds) {
  for (const Duration most : {Duration::zero(), 300 * kSecond}) {
    outage_max_ = most;
    Found();
    GoDown(kHour, most);
    rig_->StartAll();
    ASSERT_TRUE(rig_->AwaitLeader());
    ExpectCounted();
  }
}

TEST_F(Outage, ClusterVersionTwoCountsAMinute) {
  version_ = 2;
  Found();
  GoDown(kHour, 60 * kSecond);
  rig_->StartAll();
  ASSERT_TRUE(rig_->AwaitLeader());
  rig_->world().RunFor(kSecond);
  ExpectCounted();
}

}  // namespace
}  // namespace flotilla::node
