// Which work runs on the node's own thread, and when a follower applies.
#include <chrono>
#include <string>

#include "node/replica/apply_queue.h"
#include "tests/node/node_rig.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

using std::chrono::seconds;
using Use = SequenceSource::Use;

class ApplierTest : public testing::Test {
 protected:
  void SetUp() override {
    rig_.StartAll();
    ASSERT_TRUE(rig_.AwaitLeader());
    leader_ = rig_.LeaderOf();
    follower_ = leader_ % 3 + 1;
    ASSERT_TRUE(rig_.Write(leader_, IncrementCommand("n", 1)).error.ok());
    ASSERT_TRUE(rig_.RunUntil([&] { return rig_.Converged(); }));
  }

  // Whether the leader can do this while its other threads hang.
  bool WritesInPlace(const kv::Command& command) {
    rig_.sequences(leader_).Hold(Use::kApply);
    return rig_.Write(leader_, command).error.ok();
  }
  uint64_t Unapplied() {
    rig_.world().RunFor(seconds(1));
    const raft::RaftStatus status = rig_.node(follower_)->Status().replicas.at(0).raft;
    return status.commit - status.applied;
  }

  NodeRig rig_{1, 3, 3, [](NodeOptions& options) {
                 options.in_place_bytes = 1000;
                 options.gather_bytes = 1000;
                 options.gather_for = seconds(5);
               }};
  uint64_t leader_ = 0;
  uint64_t follower_ = 0;
};

TEST_F(ApplierTest, SmallPutsAndGetsRunInPlace) {
  EXPECT_TRUE(WritesInPlace(PutCommand("k", "v")));
  rig_.sequences(leader_).Hold(Use::kRead);
  EXPECT_EQ(rig_.Get(leader_, "k"), "v");
}

TEST_F(ApplierTest, AScanRunsInPlaceButACountIsHandedOver) {
  rig_.sequences(leader_).Hold(Use::kRead);
  const ReadReply page = rig_.Read(leader_, {.operation = kv::ScanPage()});
  ASSERT_EQ(page.result.rows.size(), 1) << page.error.message;
  EXPECT_EQ(page.result.rows[0]->key, "n");
  EXPECT_FALSE(rig_.Read(leader_, {.operation = kv::ScanPage{.count_only = true}}).error.ok());
}

TEST_F(ApplierTest, ALargePutIsHandedOverAndHoldsUpNoConsensus) {
  EXPECT_FALSE(WritesInPlace(PutCommand("k", std::string(1000, 'v'))));
  EXPECT_EQ(rig_.Get(follower_, "k"), std::string(1000, 'v'));
  EXPECT_EQ(rig_.LeaderOf(), leader_);
}

TEST_F(ApplierTest, AWriteThatReadsIsHandedOver) {
  EXPECT_FALSE(WritesInPlace(IncrementCommand("n", 1)));
}

TEST_F(ApplierTest, ARepeatedPutIsHandedOverBecauseItsAnswerIsRead) {
  const WriteReply opened = rig_.Write(leader_, {.operation = kv::OpenSession{}});
  kv::Command put = PutCommand("k", "v");
  put.identity = {.session = kv::DecodeSessionToken(opened.result.session_token).value(),
                  .sequence = 1};
  EXPECT_TRUE(WritesInPlace(put));
  EXPECT_FALSE(WritesInPlace(put));
}

TEST(ApplyQueue, TheRestOfABatchDoesNotWaitAgain) {
  const std::string put = kv::EncodeCommand(PutCommand("k", "v"));
  const std::vector<std::string_view> commands{put};
  raft::Entry entry;
  entry.kind = raft::EntryKind::kCommand;
  entry.payload = MakeBytes(kv::EncodeEntryPayload(WallTime(), commands, {}));
  ApplyQueue queue;
  queue.PutBack({entry});
  EXPECT_FALSE(queue.MayBeAppliedLate());
  queue.TakeAll();
  queue.Add(entry);
  EXPECT_TRUE(queue.MayBeAppliedLate());
}

TEST_F(ApplierTest, AFollowerGathersPutsForALimitedTime) {
  rig_.Put(leader_, "a", "v");
  rig_.Put(leader_, "b", "v");
  EXPECT_EQ(Unapplied(), 2);
  rig_.world().RunFor(seconds(4));
  EXPECT_EQ(Unapplied(), 0);
}

TEST_F(ApplierTest, AReadOrAnotherCommandOrManyBytesEndTheGathering) {
  rig_.Put(leader_, "a", "v");
  EXPECT_TRUE(
      rig_.Read(follower_, {.operation = kv::Get{"a"}}, ReadLevel::kLinearizable, seconds(1))
          .error.ok());
  EXPECT_EQ(Unapplied(), 0);
  rig_.Write(leader_, IncrementCommand("n", 1));
  EXPECT_EQ(Unapplied(), 0);
  rig_.Put(leader_, "a", std::string(1000, 'v'));
  EXPECT_EQ(Unapplied(), 0);
}

}  // namespace
}  // namespace flotilla::node
