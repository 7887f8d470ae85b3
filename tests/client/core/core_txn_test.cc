// How the core routes and retries transactions and snapshot reads, and calls that wait at locks.
#include <chrono>
#include <string>

#include "tests/client/core/core_fixture.h"

namespace flotilla::client {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// Key "b" is in slot 3300, and "a" in slot 15495.
class CoreTxnTest : public CoreTest {
 protected:
  CoreTxnTest() { cluster_.Split(ShardId(1), sharding::Slot{8192}, ShardId(2)); }

  ShardId ShardOf(Operation operation) {
    EXPECT_TRUE(Run(std::move(operation))->ok());
    return cluster_.received().back().shard;
  }
  static ServerError Conflict() {
    return {StatusCode::kAborted, Reason::kTxnConflict, Outcome::kNotApplied, "locked"};
  }
};

TEST_F(CoreTxnTest, ATransactionGoesToItsLowestSlotInASessionOfThatShard) {
  ASSERT_EQ(ShardOf(Put{"b", "v"}), ShardId(1));
  const std::string session = cluster_.received().back().token;
  EXPECT_EQ(ShardOf(Batch{{Mutation::Delete("a"), Mutation::Delete("b")}}), ShardId(1));
  EXPECT_EQ(cluster_.received().back().token, session);
  EXPECT_EQ(ShardOf(Txn{Transaction().If(Condition::Absent("a")).Then(Mutation::Delete("b"))}),
            ShardId(1));
}

TEST_F(CoreTxnTest, ARangeHasAllSlotsUnlessItHasAHashTag) {
  const auto counting = [](const char* prefix) {
    return Txn{Transaction()
                   .If(Condition::RangeCount(KeyRange::Prefix(prefix), 0))
                   .Then(Mutation::Delete("a"))};
  };
  EXPECT_EQ(ShardOf(counting("a")), ShardId(1));
  EXPECT_EQ(ShardOf(counting("{a}")), ShardId(2));
}

TEST_F(CoreTxnTest, AConflictIsRetriedAsTheSameWrite) {
  WarmUp();
  for (int i = 0; i < 2; ++i) cluster_.RefuseNext(Conflict());
  ASSERT_TRUE(Run(Batch{{Mutation::Delete("a"), Mutation::Delete("b")}})->ok());
  const Received& first = cluster_.received().end()[-3];
  const Received& last = cluster_.received().back();
  EXPECT_EQ(last.token, first.token);
  EXPECT_EQ(last.sequence, first.sequence);
  EXPECT_TRUE(last.first_try);
  EXPECT_GE(last.at - first.at, options_.backoff.min);
}

TEST_F(CoreTxnTest, ConflictsUntilTheTimeoutApplyNothing) {
  ASSERT_TRUE(Run(Put{"a", "v"})->ok());
  cluster_.refuse = [](const Received&) { return Conflict(); };
  const auto batch = Run(Batch{{Mutation::Delete("a")}});
  EXPECT_EQ(batch->status().reason(), reason::kTxnConflict);
  EXPECT_EQ(batch->status().outcome(), Outcome::kNotApplied);
}

TEST_F(CoreTxnTest, AConflictIsNotTheReasonOnceALaterTryMayHaveBeenApplied) {
  ASSERT_TRUE(Run(Put{"a", "v"})->ok());
  cluster_.RefuseNext(Conflict());
  cluster_.before_execute = [&](const Received&) { cluster_.LoseNextReply(); };
  const auto batch = Run(Batch{{Mutation::Delete("a")}}, milliseconds(80));
  EXPECT_EQ(batch->status().outcome(), Outcome::kUnknown);
  EXPECT_EQ(batch->status().reason(), "DEADLINE_EXCEEDED");
}

TEST_F(CoreTxnTest, ACallThatWaitsAtALockIsNotSilence) {
  ASSERT_TRUE(Run(Put{"a", "v"})->ok());
  const size_t map_requests = cluster_.map_requests();
  cluster_.lock_wait = milliseconds(1800);
  const MonoTime start = time_.Now();
  ASSERT_TRUE(Run(Put{"a", "v"})->ok());
  EXPECT_EQ(time_.Now() - start, cluster_.lock_wait + 2 * kHop);
  EXPECT_EQ(cluster_.connects("a"), 1);
  EXPECT_EQ(cluster_.map_requests(), map_requests);
}

TEST_F(CoreTxnTest, ANodeThatFallsSilentDuringTheWaitIsLeft) {
  ASSERT_TRUE(Run(Put{"a", "v"})->ok());
  cluster_.lock_wait = seconds(10);
  const auto put = Begin(Put{"a", "v"});
  time_.RunFor(seconds(1));
  cluster_.Isolate("a");
  cluster_.leader = "b";
  cluster_.lock_wait = Duration(0);
  ASSERT_TRUE(time_.RunUntil([&] { return put->done(); }, options_.silence_limit));
  EXPECT_TRUE(put->ok());
}

TEST_F(CoreTxnTest, ASnapshotReadIsOneRequestThatNamesNoShard) {
  EXPECT_EQ(ShardOf(Scan{.snapshot = true}), ShardId());
  EXPECT_EQ(ShardOf(BatchGet{{"a", "b"}, /*snapshot=*/true}), ShardId());
  EXPECT_EQ(cluster_.received().size(), 2);
}

}  // namespace
}  // namespace flotilla::client
