#include "backup/session_merge.h"

#include "kv/rows/rows.h"
#include <gtest/gtest.h>

namespace flotilla::backup {

namespace {

constexpr sharding::SlotRange kLow{{0}, {99}};
constexpr sharding::SlotRange kHigh{{100}, {16383}};
constexpr kv::SessionToken kBeforeSplit{ShardId(1), LogIndex(5)};
constexpr kv::SessionToken kAfterSplit{ShardId(1), LogIndex(15)};

class SessionMergeTest : public testing::Test {
 protected:
  void AddParent() { merge_.AddShard({.descriptor = {ShardId(1), kLow}}); }
  void AddChild() {
    merge_.AddShard({.descriptor = {ShardId(2), kHigh}, .origins = {{ShardId(1), LogIndex(10)}}});
  }
  void AddAnswer(const kv::SessionToken& token, uint64_t sequence, uint64_t acknowledged_below) {
    std::string answers;
    kv::AppendAnswer(answers, sequence, {.fingerprint = 7});
    const std::string row =
        kv::EncodeSessionRow({.acknowledged_below = acknowledged_below, .answers = answers});
    ASSERT_TRUE(merge_.AddRow(kv::SessionRowKey(token, LogIndex(20)), row).ok());
  }

  SessionMerge merge_;
};

TEST_F(SessionMergeTest, AShardThatTakesBothHalvesHasTheAnswersOfBoth) {
  AddParent();
  AddAnswer(kBeforeSplit, 7, 3);
  AddChild();
  AddAnswer(kBeforeSplit, 8, 5);
  const auto sessions = merge_.For(sharding::SlotRange());
  ASSERT_EQ(sessions.size(), 1);
  EXPECT_EQ(sessions[0].acknowledged_below, 5);
  EXPECT_EQ(kv::ListAnswers(sessions[0].answers)->size(), 2);
  EXPECT_EQ(merge_.For(kLow).at(0).acknowledged_below, 3);
}

TEST_F(SessionMergeTest, AnswersLoseTheirFingerprintsSoThatAnOlderClusterTakesThem) {
  AddParent();
  AddAnswer(kBeforeSplit, 7, 3);
  EXPECT_EQ(kv::DecodeAnswer(merge_.For(kLow).at(0).answers, {.sequence = 7})->fingerprint, 0);
}

TEST_F(SessionMergeTest, ASessionThatOneHalfForgotStaysAwayFromItsSlots) {
  AddParent();
  AddAnswer(kBeforeSplit, 7, 3);
  AddChild();
  EXPECT_EQ(merge_.For(kLow).size(), 1);
  EXPECT_TRUE(merge_.For(sharding::SlotRange()).empty());
}

TEST_F(SessionMergeTest, AChildHasForgottenNothingThatCameAfterItsSplit) {
  AddParent();
  AddAnswer(kAfterSplit, 7, 3);
  AddChild();
  EXPECT_EQ(merge_.For(sharding::SlotRange()).size(), 1);
  EXPECT_TRUE(merge_.For(kHigh).empty());
}

}  // namespace

}  // namespace flotilla::backup
