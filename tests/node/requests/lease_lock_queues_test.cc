#include "node/requests/lease_lock_queues.h"

#include <chrono>
#include <deque>
#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kv/command.h"
#include "node/api/errors.h"
#include "tests/node/fake_transport.h"

namespace flotilla::node {
namespace {

// The test plays the log and the state machine, for one key and leases 1 to 9.
class LeaseLockQueuesTest : public testing::Test, public Authorizer {
 protected:
  static constexpr uint64_t kOrdinaryKey = 10;  // as the holder

  // Each lease has a user, who is named after it.
  absl::Status Authorize(std::string_view user, Action, const KeyRange&) override {
    return user == removed_user_ ? absl::PermissionDeniedError("removed") : absl::OkStatus();
  }
  bool AllowsAllKeys(std::string_view) override { return false; }

  void Ask(uint64_t lease, uint32_t wait_ms = 1000) {
    PendingWrite write{.permit = budget_.Take(1).value_or(RequestBudget::Permit())};
    write.request.context.deadline = MonoTime::max();
    write.request.context.principal = std::to_string(lease);
    write.done = [this, lease](const WriteReply& reply) {
      const std::string what = reply.error.ok() ? std::string(kv::ToString(reply.result.code))
                                                : std::string(ToString(reply.error.outcome));
      answers_.push_back(std::to_string(lease) + " " + what);
      last_ = reply.result;
    };
    const kv::Lock lock{.lease = {.number = lease}, .key = "k", .wait_ms = wait_ms};
    write.request.command = MakeBytes(kv::EncodeCommand({.operation = lock}));
    queues_.Add(std::move(write), lock);
  }
  void ApplyAll() {
    for (; !proposed_.empty(); proposed_.pop_front()) {
      const auto lock =
          std::get<kv::Lock>(kv::DecodeCommand(View(proposed_.front().request.command))->operation);
      kv::CommandResult result{.code = kv::ResultCode::kLeaseNotFound};
      if (lock.lease.number != ended_) {
        if (holder_ == 0 && !lock.yields) holder_ = lock.lease.number;
        const bool holds = holder_ == lock.lease.number;
        result = {holds ? kv::ResultCode::kOk : kv::ResultCode::kCompareFailed, holder_};
        if (!holds && holder_ != 0)
          result.rows = {{.created_version = holder_, .is_leased = holder_ != kOrdinaryKey}};
      }
      proposed_.front().Answer({.result = result});
    }
  }
  void Unlock() {
    holder_ = 0;
    queues_.OnDeleted("k");
  }
  void Pass(int ms) {
    clock_.Advance(std::chrono::milliseconds(ms));
    queues_.Expire(clock_.Now());
  }
  // Returns the answers since the last call.
  std::vector<std::string> Answers() {
    ApplyAll();
    return std::exchange(answers_, {});
  }

  FakeClock clock_;
  RequestBudget budget_{100, 100};
  std::deque<PendingWrite> proposed_;
  LeaseLockQueues queues_{clock_, *this,
                          [this](PendingWrite write) { proposed_.push_back(std::move(write)); }};
  uint64_t holder_ = 0;
  uint64_t ended_ = 0;
  std::string removed_user_;
  std::vector<std::string> answers_;
  kv::CommandResult last_;
};

TEST_F(LeaseLockQueuesTest, WaitersAreWokenOneAtATimeInTheirOrder) {
  for (const uint64_t lease : {1, 2, 3}) Ask(lease);
  EXPECT_THAT(Answers(), testing::ElementsAre("1 ok"));
  Unlock();
  EXPECT_EQ(proposed_.size(), 1U);
  EXPECT_THAT(Answers(), testing::ElementsAre("2 ok"));
  Unlock();
  EXPECT_THAT(Answers(), testing::ElementsAre("3 ok"));
  EXPECT_TRUE(queues_.empty());
}

TEST_F(LeaseLockQueuesTest, ANewcomerYieldsAFreeLockAndTheHolderGetsItsTokenAgain) {
  Ask(1);
  Ask(2);
  Answers();
  Ask(1);
  EXPECT_THAT(Answers(), testing::ElementsAre("1 ok"));
  Ask(3);
  Unlock();
  EXPECT_THAT(Answers(), testing::ElementsAre("2 ok"));
}

TEST_F(LeaseLockQueuesTest, AWaiterWhoseLeaseHasEndedPassesItsTurnOn) {
  for (const uint64_t lease : {1, 2, 3}) Ask(lease);
  Answers();
  ended_ = 2;
  Unlock();
  EXPECT_THAT(Answers(), testing::ElementsAre("2 lease not found", "3 ok"));
}

TEST_F(LeaseLockQueuesTest, ARemovedUserGetsNeitherTheLockNorItsHolder) {
  const std::string refused(ToString(Outcome::kNotApplied));
  for (const uint64_t lease : {1, 2, 3, 4}) Ask(lease);
  Answers();
  removed_user_ = "2";
  Unlock();
  Pass(0);
  EXPECT_THAT(Answers(), testing::ElementsAre("2 " + refused, "3 ok"));
  removed_user_ = "4";
  Pass(1000);
  EXPECT_THAT(Answers(), testing::ElementsAre("4 " + refused));
  EXPECT_TRUE(queues_.empty());
}

TEST_F(LeaseLockQueuesTest, AWaiterThatAsksAgainAtOnceKeepsItsPlace) {
  Ask(1);
  Ask(2, 100);
  Ask(3);
  Answers();
  Pass(100);
  Unlock();
  EXPECT_THAT(Answers(), testing::ElementsAre("2 compare failed"));
  Ask(2);
  EXPECT_THAT(Answers(), testing::ElementsAre("2 ok"));
}

TEST_F(LeaseLockQueuesTest, ARefusalHasThePresentHolderAndTheTimeInTheQueue) {
  for (const uint64_t lease : {1, 2, 3}) Ask(lease);
  Pass(100);
  Answers();
  Unlock();
  Answers();
  Pass(900);
  EXPECT_EQ(last_.rows.at(0).created_version, 2U);
  EXPECT_EQ(last_.deleted, 900'000U);
}

TEST_F(LeaseLockQueuesTest, AWaiterIsToldOnceOfAnOrdinaryKeyAndMayThenWait) {
  holder_ = kOrdinaryKey;
  Ask(1);
  EXPECT_THAT(Answers(), testing::ElementsAre("1 compare failed"));
  Ask(1);
  EXPECT_THAT(Answers(), testing::IsEmpty());
  Unlock();
  EXPECT_THAT(Answers(), testing::ElementsAre("1 ok"));
}

TEST_F(LeaseLockQueuesTest, AWaiterThatHasGoneLosesItsPlace) {
  Ask(1);
  Ask(2, 100);
  Ask(3);
  Answers();
  Pass(100);
  Unlock();
  Pass(200);
  EXPECT_THAT(Answers(), testing::ElementsAre("2 compare failed", "3 ok"));
}

TEST_F(LeaseLockQueuesTest, AReplacedRequestThatTakesTheLockIsToldSo) {
  Ask(1);
  Ask(1);
  EXPECT_THAT(Answers(), testing::ElementsAre("1 ok", "1 ok"));
}

TEST_F(LeaseLockQueuesTest, AReplacedRequestCountsUntilItsProposalIsAnswered) {
  Ask(1);
  for (int i = 0; i < 3; ++i) Ask(2);
  EXPECT_EQ(budget_.requests(), 4U);
  ApplyAll();
  EXPECT_EQ(budget_.requests(), 1U);
}

TEST_F(LeaseLockQueuesTest, OnlyAProposedRequestFailsWithAnUnknownOutcome) {
  Ask(1);
  Ask(2);
  Answers();
  Ask(3);
  queues_.Fail(LeadershipLost(Outcome::kNotApplied));
  EXPECT_THAT(Answers(), testing::ElementsAre("2 " + std::string(ToString(Outcome::kNotApplied)),
                                              "3 " + std::string(ToString(Outcome::kUnknown))));
  EXPECT_FALSE(queues_.EarliestDeadline().has_value());
}

}  // namespace
}  // namespace flotilla::node
