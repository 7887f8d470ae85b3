// Renewing a lease and acquiring a lock, against a store whose answers each test gives by hand.
#include "client/coordination/lease_keeper.h"

#include <algorithm>
#include <deque>
#include <optional>
#include <utility>
#include <vector>

#include "client/coordination/lock_acquisition.h"
#include "tests/client/virtual_time.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::client {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class ScriptedStore : public ::testing::Test {
 protected:
  CallRunner Runner() {
    return [this](Call call) { calls_.push_back(std::move(call)); };
  }
  template <typename Kind>
  size_t Pending() const {
    return std::ranges::count_if(calls_, IsOf<Kind>);
  }
  // Answers the oldest call of this kind, and returns its operation.
  template <typename Kind>
  Kind Answer(StatusOr<Result> result) {
    const auto found = std::ranges::find_if(calls_, IsOf<Kind>);
    if (found == calls_.end()) {
      ADD_FAILURE() << "there is no such call";
      return {};
    }
    Call call = std::move(*found);
    calls_.erase(found);
    call.done(std::move(result));
    return std::get<Kind>(call.operation);
  }
  static Result Renewed() { return RenewResult{true, seconds(3)}; }
  static Status Ended() { return Status(StatusCode::kNotFound, "ended", reason::kLeaseNotFound); }
  static Status NoLeader() {
    return Status(StatusCode::kUnavailable, "no leader", reason::kNoLeader);
  }

  VirtualTime time_;
  const MonoTime start_ = time_.Now();
  std::deque<Call> calls_;

 private:
  template <typename Kind>
  static bool IsOf(const Call& call) {
    return std::holds_alternative<Kind>(call.operation);
  }
};

class LeaseKeeperTest : public ScriptedStore {
 protected:
  LeaseKeeperTest() {
    keeper_.emplace(time_, time_, Runner(), GrantedLease{"id", seconds(3), start_},
                    [this](const Status& why) { losses_.push_back(why); });
  }

  std::optional<LeaseKeeper> keeper_;
  std::vector<Status> losses_;
};

TEST_F(LeaseKeeperTest, RenewsEveryThirdOfTheTtl) {
  for (int i = 0; i < 5; ++i) {
    time_.RunFor(milliseconds(999));
    ASSERT_EQ(Pending<RenewLease>(), 0);
    time_.RunFor(milliseconds(1));
    EXPECT_EQ(Answer<RenewLease>(Renewed()).lease_id, "id");
  }
  EXPECT_FALSE(keeper_->Lost());
}

TEST_F(LeaseKeeperTest, LossIsCountedFromSendingTheLastSuccessfulRenewal) {
  time_.RunFor(milliseconds(2500));
  Answer<RenewLease>(Renewed());
  ASSERT_TRUE(time_.RunUntil([&] { return !losses_.empty(); }));
  EXPECT_EQ(time_.Now() - start_, milliseconds(1000 + 2700));
  EXPECT_EQ(losses_.at(0).reason(), reason::kLeaseLost);
}

TEST_F(LeaseKeeperTest, ALossShowsBeforeAnyTimerAndALateSuccessDoesNotUndoIt) {
  time_.RunFor(seconds(1));
  time_.Skip(milliseconds(1700));
  EXPECT_TRUE(keeper_->Lost());
  Answer<RenewLease>(Renewed());
  EXPECT_TRUE(keeper_->Lost());
  time_.RunFor(seconds(10));
  EXPECT_EQ(losses_.size(), 1);
  EXPECT_TRUE(calls_.empty());
}

TEST_F(LeaseKeeperTest, AnErrorIsRetriedWhileTimeIsLeft) {
  time_.RunFor(seconds(1));
  Answer<RenewLease>(Status(StatusCode::kPermissionDenied, "no right"));
  time_.RunFor(milliseconds(150));
  Answer<RenewLease>(Renewed());
  EXPECT_EQ(keeper_->valid_until() - start_, milliseconds(1150 + 2700));
}

TEST_F(LeaseKeeperTest, AFailedFenceLosesTheLockAtOnce) {
  keeper_->SetFence(Condition::CreatedVersionIs("lock", 7));
  time_.RunFor(seconds(1));
  EXPECT_EQ(Answer<RenewLease>(Result(RenewResult{})).condition.value_or(Condition()).version, 7);
  EXPECT_EQ(losses_.at(0).reason(), reason::kLockLost);
}

TEST_F(LeaseKeeperTest, AnAnswerMayOutliveTheKeeper) {
  time_.RunFor(seconds(1));
  keeper_.reset();
  Answer<RenewLease>(Ended());
  EXPECT_TRUE(losses_.empty() && time_.idle());
}

class LockAcquisitionTest : public ScriptedStore {
 protected:
  void Start(MonoTime wait_until = MonoTime::max()) {
    const LockAcquisition::Options options{.key = "k", .ttl = seconds(3), .wait_until = wait_until};
    acquisition_.emplace(time_, time_, Runner(), options, [this](StatusOr<AcquiredLock> lock) {
      acquisition_.reset();
      results_.push_back(std::move(lock));
    });
    acquisition_->Start();
  }
  void Grant(const char* id) { Answer<GrantLease>(Result(GrantResult{id})); }
  std::string Revoked() { return Answer<RevokeLease>(Result(RevokeResult{})).lease_id; }

  std::optional<LockAcquisition> acquisition_;
  std::vector<StatusOr<AcquiredLock>> results_;
};

TEST_F(LockAcquisitionTest, RenewsWhileWaitingAndHandsOverTheLastRenewal) {
  Start();
  Grant("first");
  time_.RunFor(seconds(1));
  Answer<RenewLease>(Renewed());
  Answer<AcquireLock>(Result(LockResult{}));
  Answer<AcquireLock>(Result(LockResult{true, 9}));
  EXPECT_EQ(results_.at(0)->token, 9);
  EXPECT_EQ(results_.at(0)->lease.granted_at, start_ + seconds(1));
  EXPECT_TRUE(calls_.empty() && time_.idle());
}

TEST_F(LockAcquisitionTest, ASlowGrantIsRenewedBeforeItIsUsed) {
  Start();
  time_.RunFor(seconds(4));
  Grant("slow");
  EXPECT_EQ(Pending<AcquireLock>(), 0);
  Answer<RenewLease>(Renewed());
  Answer<AcquireLock>(Result(LockResult{true, 9}));
  EXPECT_EQ(results_.at(0)->lease.granted_at, start_ + seconds(4));
}

TEST_F(LockAcquisitionTest, ALockThatArrivesAfterAPauseIsGivenUpForANewOne) {
  Start();
  Grant("first");
  time_.Skip(seconds(5));
  Answer<AcquireLock>(Result(LockResult{true, 9}));
  EXPECT_TRUE(results_.empty());
  EXPECT_EQ(Revoked(), "first");
  Grant("second");
  EXPECT_EQ(Answer<AcquireLock>(Result(LockResult{true, 11})).lease_id, "second");
  EXPECT_EQ(results_.at(0)->token, 11);
}

TEST_F(LockAcquisitionTest, AWaitOutlastsAnOutageAndIgnoresTheAnswerUnderItsOldLease) {
  Start();
  Grant("first");
  time_.RunFor(seconds(3));
  Answer<GrantLease>(NoLeader());
  time_.RunFor(milliseconds(50));
  Grant("second");
  EXPECT_EQ(Answer<AcquireLock>(Result(LockResult{true, 9})).lease_id, "first");
  EXPECT_TRUE(results_.empty());
  Answer<AcquireLock>(Result(LockResult{true, 11}));
  EXPECT_EQ(results_.at(0)->lease.lease_id, "second");
}

TEST_F(LockAcquisitionTest, AnUnreachableClusterFailsTheFirstGrant) {
  Start();
  Answer<GrantLease>(NoLeader());
  EXPECT_EQ(results_.at(0).status().reason(), reason::kNoLeader);
}

TEST_F(LockAcquisitionTest, GivingUpAfterAnUnknownOutcomeRevokesTheLease) {
  Start(time_.Now());
  Grant("first");
  Answer<AcquireLock>(Status(StatusCode::kDeadlineExceeded, "no answer"));
  EXPECT_EQ(results_.at(0).status().code(), StatusCode::kDeadlineExceeded);
  EXPECT_EQ(Revoked(), "first");
}

}  // namespace
}  // namespace flotilla::client
