#include "node/requests/retry_queue.h"

#include <memory>
#include <string>
#include <vector>

#include "node/api/errors.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_executor.h"
#include "tests/simulation/machine/sim_world.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class RetryQueueTest : public testing::Test {
 protected:
  // A write that was refused: whether it was kept from its caller.
  bool Refuse(const Error& refusal, Duration timeout = seconds(1), Target target = {}) {
    PendingWrite write;
    write.request.context.deadline = clock_.Now() + timeout;
    write.request.target = target;
    write.done = [this](const WriteReply& reply) { answers_.push_back(reply.error); };
    write.retry.queue = &queue_;
    const size_t before = answers_.size();
    write.Answer({.error = refusal, .result = {}});
    return answers_.size() == before;
  }
  Error Refused(Reason reason, Outcome outcome = Outcome::kNotApplied) {
    Error error = NoLeader();
    error.reason = reason;
    error.outcome = outcome;
    return error;
  }

  simulation::SimWorld world_{1};
  simulation::SimClock clock_{world_};
  simulation::SimExecutor executor_{world_, clock_, 0, {}, Random(1)};
  std::vector<MonoTime> tries_;
  std::vector<PendingWrite> tried_;
  // What becomes of the next tries; kNone: the caller is served.
  Reason next_ = Reason::kNoLeader;
  std::vector<Error> answers_;
  RetryQueue queue_{clock_,
                    executor_,
                    {.write =
                         [this](PendingWrite write) {
                           tries_.push_back(clock_.Now());
                           const bool served = next_ == Reason::kNone;
                           write.Answer({.error = served ? Error() : Refused(next_)});
                         },
                     .read = {}}};
};

TEST_F(RetryQueueTest, TriesAgainUntilSomebodyServes) {
  ASSERT_TRUE(Refuse(NoLeader()));
  world_.RunFor(milliseconds(100));
  EXPECT_TRUE(answers_.empty());
  EXPECT_GE(tries_.size(), 3u);
  next_ = Reason::kNone;
  world_.RunFor(milliseconds(200));
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_TRUE(answers_[0].ok());
  EXPECT_EQ(queue_.size(), 0u);
}

TEST_F(RetryQueueTest, PausesGrowAndEndAtTheDeadline) {
  const MonoTime begin = clock_.Now();
  ASSERT_TRUE(Refuse(NoLeader(), seconds(2)));
  world_.RunFor(seconds(3));
  ASSERT_GE(tries_.size(), 10u);
  EXPECT_LE(tries_.size(), 40u);
  EXPECT_LT(tries_[1] - tries_[0], milliseconds(10));
  EXPECT_GE(tries_[9] - tries_[8], milliseconds(90));
  EXPECT_LT(tries_.back(), begin + seconds(2));
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].reason, Reason::kDeadlineExceeded);
  EXPECT_EQ(answers_[0].outcome, Outcome::kNotApplied);
  EXPECT_NE(answers_[0].message.find("majority"), std::string::npos) << answers_[0].message;
}

TEST_F(RetryQueueTest, NewsEndThePauseOfAllOnce) {
  for (int i = 0; i < 3; ++i) ASSERT_TRUE(Refuse(NoLeader(), seconds(10)));
  world_.RunFor(seconds(1));
  tries_.clear();
  next_ = Reason::kNone;
  for (int i = 0; i < 5; ++i) queue_.Wake();
  world_.RunFor(milliseconds(1));
  EXPECT_EQ(tries_.size(), 3u);
  EXPECT_EQ(answers_.size(), 3u);
}

TEST_F(RetryQueueTest, WhatMayHaveHappenedIsNotTriedAgain) {
  EXPECT_FALSE(Refuse(Refused(Reason::kNoLeader, Outcome::kUnknown)));
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].outcome, Outcome::kUnknown);
  // Of leaders and shards the caller knows nothing.
  EXPECT_EQ(answers_[0].reason, Reason::kLeadershipLost);
  EXPECT_FALSE(answers_[0].route.has_value());
}

TEST_F(RetryQueueTest, WhatAnotherTryCannotCureIsTheCallers) {
  for (const Reason reason : {Reason::kInvalidRequest, Reason::kOverloaded, Reason::kDiskFull,
                              Reason::kSessionUnknown, Reason::kDeadlineExceeded}) {
    EXPECT_FALSE(Refuse(Refused(reason))) << ToString(reason);
    EXPECT_EQ(answers_.back().reason, reason);
  }
  for (const Reason reason :
       {Reason::kNotLeader, Reason::kNoLeader, Reason::kWrongShard, Reason::kShuttingDown,
        Reason::kReplicaFailed, Reason::kNotReady, Reason::kLeadershipLost}) {
    EXPECT_TRUE(Refuse(Refused(reason))) << ToString(reason);
  }
}

TEST_F(RetryQueueTest, WhoNamesAShardHearsOfIt) {
  const Target named{.shard = ShardId(1)};
  EXPECT_FALSE(Refuse(WrongShard({.shard = ShardId(2)}), seconds(1), named));
  EXPECT_EQ(answers_.back().reason, Reason::kWrongShard);
  EXPECT_TRUE(answers_.back().route.has_value());
  // Found by this node, it is looked for again.
  EXPECT_TRUE(Refuse(WrongShard({}), seconds(1), {.shard = ShardId(1), .found = true}));
}

TEST_F(RetryQueueTest, AnswersAllWhenTheNodeStopsAndKeepsNothingMore) {
  ASSERT_TRUE(Refuse(NoLeader()));
  queue_.Close(ShuttingDown());
  ASSERT_EQ(answers_.size(), 1u);
  EXPECT_EQ(answers_[0].reason, Reason::kShuttingDown);
  EXPECT_FALSE(Refuse(ShuttingDown()));
  world_.RunFor(seconds(1));
  EXPECT_TRUE(tries_.empty());
}

TEST_F(RetryQueueTest, HoweverManyWaitTriesAreBounded) {
  for (int i = 0; i < 20'000; ++i) ASSERT_TRUE(Refuse(NoLeader(), seconds(60)));
  world_.RunFor(seconds(5));
  tries_.clear();
  world_.RunFor(seconds(10));
  EXPECT_LE(tries_.size(), 600'000u);
  EXPECT_GE(tries_.size(), 20'000u);
}

}  // namespace
}  // namespace flotilla::node
