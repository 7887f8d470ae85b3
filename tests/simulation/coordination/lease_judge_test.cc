#include "tests/simulation/coordination/lease_judge.h"

#include <chrono>
#include <optional>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

using std::chrono::milliseconds;
using ::testing::StartsWith;

// Leases "a" and "b" are granted at time 0, for a second.
class LeaseChecker : public ::testing::Test {
 protected:
  using Kind = AppliedCommand::Kind;

  LeaseChecker() {
    for (const char* id : {"a", "b"}) {
      EXPECT_EQ(Apply({.kind = Kind::kGrant, .succeeded = true, .lease = id, .ttl_ms = 1'000}), "");
    }
  }
  std::string Apply(AppliedCommand command) {
    command.time = milliseconds(now_ms_);
    command.clock_ms = now_ms_ + gained_ms_;
    return judge_.OnApplied(command, allowed_gain_);
  }
  static KeyChange Written(uint64_t version, bool is_leased) {
    return {.key = "k", .version = version, .created_version = version, .is_leased = is_leased};
  }
  std::string Renew(const std::string& id) {
    return Apply({.kind = Kind::kRenew, .succeeded = true, .lease = id});
  }
  std::string Lock(const std::string& id, uint64_t token) {
    return Apply({.kind = Kind::kLock,
                  .changes = {Written(token, true)},
                  .succeeded = true,
                  .lease = id,
                  .key = "k",
                  .token = token});
  }
  std::string Fence(uint64_t token, bool held) {
    return Apply({.kind = Kind::kFencedWrite, .succeeded = held, .key = "k", .token = token});
  }
  std::string Reap(const std::string& id, bool takes_key) {
    AppliedCommand reap{.kind = Kind::kReap, .ended_leases = {id}};
    if (takes_key) reap.changes = {{.type = KeyChange::Type::kExpire, .key = "k"}};
    return Apply(reap);
  }

  LeaseJudge judge_;
  uint64_t now_ms_ = 0;
  uint64_t gained_ms_ = 0;
  std::optional<Duration> allowed_gain_ = Duration::zero();
};

TEST_F(LeaseChecker, AcceptsAHandOver) {
  EXPECT_EQ(Lock("a", 5), "");
  EXPECT_EQ(judge_.OnAcquired("a", "k", 5), "");
  EXPECT_EQ(Fence(5, true), "");
  now_ms_ = 1'001;
  EXPECT_EQ(Renew("b"), "");
  EXPECT_EQ(Reap("a", true), "");
  EXPECT_EQ(Lock("b", 7), "");
  EXPECT_EQ(Fence(5, false), "");
  EXPECT_EQ(judge_.OnNotFound("a"), "");
  EXPECT_EQ(judge_.living(), 1);
}

TEST_F(LeaseChecker, FindsTwoHolders) {
  ASSERT_EQ(Lock("a", 5), "");
  EXPECT_THAT(Lock("b", 6), StartsWith("lock"));
}

TEST_F(LeaseChecker, FindsATokenThatDoesNotRise) {
  ASSERT_EQ(Lock("a", 5), "");
  now_ms_ = 1'001;
  ASSERT_EQ(Reap("a", true), "");
  EXPECT_THAT(Lock("b", 5), StartsWith("token"));
}

TEST_F(LeaseChecker, FindsAFencedWriteOfAnEarlierHolder) {
  ASSERT_EQ(Lock("a", 5), "");
  EXPECT_THAT(Fence(5, false), StartsWith("fence"));
  now_ms_ = 1'001;
  ASSERT_EQ(Reap("a", true), "");
  EXPECT_THAT(Fence(5, true), StartsWith("fence"));
  ASSERT_EQ(Lock("b", 7), "");
  EXPECT_THAT(Fence(5, true), StartsWith("fence"));
}

TEST_F(LeaseChecker, FindsAKeyThatOutlivesItsLease) {
  ASSERT_EQ(Lock("a", 5), "");
  now_ms_ = 1'001;
  EXPECT_THAT(Reap("a", false), StartsWith("outlives"));
}

TEST_F(LeaseChecker, FindsADetachedKeyThatGoesWithTheLease) {
  ASSERT_EQ(Lock("a", 5), "");
  ASSERT_EQ(Apply({.changes = {Written(6, false)}}), "");
  now_ms_ = 1'001;
  EXPECT_THAT(Reap("a", true), StartsWith("attachment"));
}

TEST_F(LeaseChecker, FindsAPutThatKeepsTheLease) {
  ASSERT_EQ(Lock("a", 5), "");
  EXPECT_THAT(Apply({.changes = {Written(6, true)}}), StartsWith("attachment"));
}

TEST_F(LeaseChecker, FindsTheUseOfAnEndedLease) {
  now_ms_ = 1'001;
  ASSERT_EQ(Reap("a", false), "");
  EXPECT_THAT(Renew("a"), StartsWith("ended lease"));
  EXPECT_THAT(Lock("a", 5), StartsWith("ended lease"));
  EXPECT_THAT(judge_.OnTrusted("a"), StartsWith("loss unnoticed"));
}

TEST_F(LeaseChecker, FindsAnEndThatIgnoresARenewal) {
  now_ms_ = 900;
  ASSERT_EQ(Renew("a"), "");
  now_ms_ = 1'001;
  EXPECT_THAT(judge_.OnNotFound("a"), StartsWith("ends early"));
  EXPECT_THAT(Reap("a", false), StartsWith("ends early"));
}

TEST_F(LeaseChecker, FastShardClockIsAFaultOnlyWithSoundClocks) {
  ASSERT_EQ(judge_.OnRenewed("a", {}), "");
  ASSERT_EQ(judge_.OnRenewed("b", {}), "");
  now_ms_ = gained_ms_ = 600;
  EXPECT_THAT(Reap("a", false), StartsWith("ends early"));
  allowed_gain_.reset();
  EXPECT_EQ(Reap("b", false), "");
}

TEST_F(LeaseChecker, FindsAnswersWithoutACommand) {
  EXPECT_THAT(judge_.OnRenewed("a", milliseconds(1)), StartsWith("not applied"));
  ASSERT_EQ(Lock("a", 5), "");
  EXPECT_THAT(judge_.OnAcquired("b", "k", 5), StartsWith("not applied"));
}

TEST_F(LeaseChecker, FindsAnAbandonedLeaseThatStays) {
  EXPECT_EQ(judge_.Overdue(milliseconds(1'000), {}), "");
  EXPECT_EQ(judge_.Overdue(milliseconds(1'500), milliseconds(500)), "");
  EXPECT_THAT(judge_.Overdue(milliseconds(1'001), {}), StartsWith("ends late"));
}

}  // namespace
}  // namespace flotilla::simulation
