// What the steps of a transaction across shards do to the shards, and what it answers.
#include <cstddef>
#include <optional>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kv/apply/txn_steps.h"
#include "kv/rows/rows.h"
#include "tests/kv/two_shards.h"

namespace flotilla::kv {
namespace {

using CrossShardTxn = TwoShards;

TEST_F(CrossShardTxn, ACommitWritesBothShardsWithTheVersionsOfItsAnswer) {
  other_.Do(Put{b_, "40"});
  const CommandResult answer =
      Run({.operations = {Increment{b_, 2}, Put{a_, "x"}, ReadKey{b_}, Delete{tests::Upper(1)}}});
  ASSERT_TRUE(answer.conditions_held);
  ASSERT_EQ(answer.nested.size(), 4U);
  EXPECT_EQ(answer.nested[0].value, "42");
  EXPECT_EQ(answer.nested[1].version, home_.GetRow(a_)->version);
  EXPECT_THAT(answer.nested[2].rows, testing::ElementsAre(*other_.GetRow(b_)));
  EXPECT_EQ(answer.nested[3].code, ResultCode::kNotFound);
  EXPECT_GT(other_.Do(Put{b_, "later"}).version, answer.nested[0].version);
}

TEST_F(CrossShardTxn, ItsStateSurvivesARestartAtEveryStepAndLeavesNoRow) {
  const auto restart = [](TestShard& shard) {
    const AppliedState before = shard.applied();
    shard.Restart();
    EXPECT_EQ(shard.applied(), before);
  };
  const Decided txn = Prepare({.ranges = {{"x", "y", 0}}, .operations = {Put{a_}, Put{b_, "2"}}});
  restart(home_);
  restart(other_);
  Decide(txn);
  restart(home_);
  other_.Do(FinishOf(txn.id));
  home_.Do(ForgetTxns{{txn.id}, {}});
  EXPECT_EQ(other_.Value(b_), "2");
  for (TestShard* const shard : {&home_, &other_}) {
    EXPECT_TRUE(shard->applied().txns.empty());
    const auto rows = shard->state().NewIterator();
    rows->Seek(AppliedRowKey() + '\0');
    EXPECT_EQ(rows->key(), ShardRowKey());
  }
}

TEST_F(CrossShardTxn, AFalseConditionOrAWrongCountWritesNothing) {
  other_.Do(Put{b_, "1"});
  const Condition absent{.kind = Condition::Kind::kAbsent, .key = b_};
  const Decided txn = Prepare({.conditions = {absent}, .operations = {Put{a_}}});
  EXPECT_TRUE(other_.applied().txns.empty());
  EXPECT_EQ(Complete(txn), CommandResult());
  home_.Do(Put{tests::Lower(1)});
  EXPECT_EQ(Run({.ranges = {{"", "", 1}}, .operations = {Put{a_}}}), CommandResult());
  EXPECT_EQ(home_.Value(a_), std::nullopt);
  EXPECT_TRUE(Run({.ranges = {{"", "", 2}}, .operations = {Put{a_, "v"}}}).conditions_held);
  EXPECT_EQ(home_.Value(a_), "v");
}

TEST_F(CrossShardTxn, TheFirstOperationToFailIsReportedAndNoneApplies) {
  home_.Do(Put{a_, "text"});
  other_.Do(Put{b_, "text"});
  const CommandResult answer =
      Run({.operations = {Put{tests::Lower(1)}, Increment{b_}, Increment{a_}}});
  EXPECT_EQ(answer.code, ResultCode::kNotANumber);
  EXPECT_EQ(answer.failed_operation, 1U);
  EXPECT_EQ(home_.Value(tests::Lower(1)), std::nullopt);
  EXPECT_TRUE(home_.applied().txns.empty() && other_.applied().txns.empty());
}

TEST_F(CrossShardTxn, TheVoteOnASharedCommitIsNoLargerThanAnAnswer) {
  const Limits limits;
  other_.Do(Put{b_, std::string(limits.max_value_bytes, 'v')});
  const size_t callers = limits.max_command_bytes / limits.max_value_bytes + 1;
  TxnBody body;
  body.operations.assign(callers, ReadKey{b_});
  body.shares.emplace(callers, 1);
  EXPECT_EQ(other_.Do(PrepareTxn{{.number = 1}, kUpperHalf, body}).code, ResultCode::kTooLarge);
}

TEST_F(CrossShardTxn, AShardThatOwnsAllSlotsCommitsAtOnce) {
  const CommandResult answer = home_.Do(BeginTxn{{.operations = {Put{a_}, Put{tests::Lower(1)}}}});
  EXPECT_EQ(answer.code, ResultCode::kOk);
  EXPECT_EQ(answer.nested.size(), 2U);
  EXPECT_TRUE(home_.applied().txns.empty());
}

TEST_F(CrossShardTxn, TheSessionGetsTheAnswerOnlyWithTheDecision) {
  const WriteIdentity call = InSession(home_.OpenSession(), 1);
  const TxnBody body{.operations = {Increment{a_}, Increment{b_}}};
  const Decided txn = Prepare(body, call);
  EXPECT_EQ(home_.Do(BeginTxn{body}, call).code, ResultCode::kLocked);
  CommandResult answer = Complete(txn);
  answer.replayed = true;
  EXPECT_EQ(home_.Do(BeginTxn{body}, call), answer);
  EXPECT_EQ(other_.Value(b_), "1");
}

TEST_F(CrossShardTxn, AClosedSessionAbortsIt) {
  const SessionToken session = home_.OpenSession();
  const Decided txn = Prepare({.operations = {Put{a_}, Put{b_}}}, InSession(session, 1));
  home_.Do(CloseSession{}, {.session = session});
  EXPECT_FALSE(Decide(txn).conditions_held);
  EXPECT_TRUE(home_.applied().txns.empty());
  EXPECT_EQ(home_.Value(a_), std::nullopt);
}

TEST_F(CrossShardTxn, ALateCopyOfAPrepareIsNeverApplied) {
  const TxnBody body{.operations = {Increment{a_}, Increment{b_}}};
  const Decided txn = Prepare(body);
  const PrepareTxn copy{txn.id, kUpperHalf, body.PartIn(kUpperHalf)};
  EXPECT_EQ(other_.Do(copy).code, ResultCode::kShardChanging);
  Decide(txn);
  other_.Do(FinishOf(txn.id));
  EXPECT_EQ(other_.Do(copy).code, ResultCode::kPrepared);
  other_.Do(FinishOf(txn.id));
  EXPECT_EQ(other_.Value(b_), "1");
}

TEST_F(CrossShardTxn, OnlyACommittedRecordIsForgottenAndACommitIsFinal) {
  const Decided txn = Prepare({.operations = {Put{a_}, Put{b_}}});
  home_.Do(ForgetTxns{{txn.id}, {}});
  EXPECT_EQ(home_.Read({.operation = GetTxn{txn.id}}).count, 1U);
  Decide(txn);
  EXPECT_EQ(home_.Do(DecideTxn{txn.id}).votes.size(), 1U);
  EXPECT_EQ(home_.Read({.operation = GetTxn{txn.id}}).count, 1U);
  EXPECT_TRUE(other_.Read({.operation = GetTxn{txn.id}}).wrong_shard);
}

TEST_F(CrossShardTxn, EachHalfOfASplitFinishesItsOwnKeys) {
  constexpr sharding::Slot kCut{12288};
  TxnBody body{.operations = {Put{a_}}};
  for (int i = 0; i < 20; ++i) body.operations.emplace_back(Put{tests::Upper(i), "v"});
  const Decided txn = Prepare(body);
  Decide(txn);
  other_.Do(SplitShard{ShardId(3), kCut, other_.applied().descriptor.version});
  TestShard child = TestShard::ChildOf(other_);
  EXPECT_EQ(other_.Do(FinishOf(txn.id, kCut)).code, ResultCode::kWrongShard);
  EXPECT_EQ(other_.Do(FinishOf(txn.id)).slot_range->last.value, kCut.value - 1);
  EXPECT_EQ(child.applied().txns.parts.size(), 1U);
  child.Do(FinishOf(txn.id, kCut));
  for (int i = 0; i < 20; ++i) {
    const std::string key = tests::Upper(i);
    EXPECT_EQ((sharding::SlotOf(key) < kCut ? other_ : child).Value(key), "v");
  }
}

TEST_F(CrossShardTxn, AWatchGetsEachKeyOnceAfterTheChangesThatPassedIt) {
  const uint64_t start = other_.Do(KeepHistory{"", "", kUpperHalf.first}).version;
  const Decided txn = Prepare({.operations = {Put{a_}, Put{b_, "1"}, Append{b_, "2"}}});
  other_.Do(Put{tests::Upper(1)});
  const CommandResult answer = Complete(txn);
  const std::vector<Change> changes =
      other_.Read({.operation = ReadChanges{.slots = kUpperHalf, .after = start}})
          .change_pages.at(0)
          .changes;
  ASSERT_EQ(changes.size(), 2U);
  EXPECT_EQ(changes[1].row, *other_.GetRow(b_));
  EXPECT_EQ(changes[1].row.version, answer.nested[2].version);
  EXPECT_GT(changes[1].revision(), changes[0].revision());
}

TEST_F(CrossShardTxn, ItsLimitsAreCheckedBeforeAnythingIsLocked) {
  TxnBody body;
  for (size_t i = 0; i < 4096; ++i) body.operations.emplace_back(Put{"k" + std::to_string(i)});
  EXPECT_EQ(Run(body).nested.size(), 4096U);
  body.operations.emplace_back(Put{"one too many"});
  EXPECT_EQ(home_.Do(BeginTxn{body}).code, ResultCode::kInvalid);
  const std::vector<RangeCount> ranges(kMaxTxnRanges + 1);
  EXPECT_EQ(home_.Do(BeginTxn{{.ranges = ranges}}).code, ResultCode::kInvalid);
  // Each of these ranges has some 2,000 rows in the shard.
  const std::vector<RangeCount> six(6);
  EXPECT_EQ(home_.Do(BeginTxn{{.ranges = six}}).code, ResultCode::kTooLarge);
  EXPECT_TRUE(home_.applied().txns.empty());
}

TEST_F(CrossShardTxn, ComputedRowsCountTowardsItsSize) {
  TxnBody body{.operations = {Put{a_}}};
  for (int i = 0; i < 5; ++i) {
    other_.Do(Put{tests::Upper(i), std::string(1'000'000, 'v')});
    body.operations.emplace_back(Append{tests::Upper(i), "!"});
  }
  EXPECT_EQ(Run(body).code, ResultCode::kTooLarge);
  EXPECT_EQ(home_.Value(a_), std::nullopt);
}

TEST_F(CrossShardTxn, ItsLimitsAlsoHoldWhenOneShardHasAllItsKeys) {
  TxnBody appends;
  TxnBody checks;
  TxnBody deletes;
  for (int i = 0; i < 70; ++i) {
    const std::string key = tests::Lower(i);
    home_.Do(Put{key, std::string(1'000'000, 'v')});
    if (i < 5) appends.operations.emplace_back(Append{key, "!"});
    checks.conditions.push_back({.kind = Condition::Kind::kExists, .key = key});
    deletes.operations.emplace_back(Delete{key});
  }
  const uint64_t revision = home_.applied().revision;
  for (const TxnBody& body : {appends, checks, deletes, TxnBody{.ranges = {{"", "", 70}}}}) {
    EXPECT_EQ(home_.Do(BeginTxn{body}).code, ResultCode::kTooLarge);
  }
  EXPECT_EQ(home_.applied().revision, revision);
}

TEST_F(CrossShardTxn, AShardBoundsItsOpenTransactions) {
  const auto prepare = [this](uint64_t number) {
    const TxnBody body{.operations = {ReadKey{b_}}};
    return other_.Do(PrepareTxn{{.number = number}, kUpperHalf, body}).code;
  };
  for (size_t i = 1; i <= TxnSteps::kMaxParts; ++i) ASSERT_EQ(prepare(i), ResultCode::kPrepared);
  EXPECT_EQ(prepare(TxnSteps::kMaxParts + 1), ResultCode::kTooManyLocks);
}

TEST(TxnBodySlots, ARangeHasAllSlotsUnlessItsKeysShareAHashTag) {
  const sharding::Slot tagged = sharding::SlotOf("t");
  EXPECT_EQ((TxnBody{.ranges = {{"{t}a", "{t}b"}}}.Home()), tagged);
  const TxnBody wide{.ranges = {{"a", "b"}}, .operations = {Put{"t"}}};
  EXPECT_EQ(wide.Home(), sharding::Slot{0});
  EXPECT_THAT(wide.Slots(), testing::ElementsAre(sharding::SlotRange()));
}

using RowsOfABatch = TwoShards;

TEST_F(RowsOfABatch, LeaveOutWhatHasEndedWithinIt) {
  const SessionToken session = home_.OpenSession();
  std::vector<raft::Entry> log;
  const auto apply = [&](const Command& command) {
    log.push_back(home_.MakeEntry({command}, {.majority = MajorityTime()}));
    return home_.TryApply({log.back()})->at(0).results.at(0);
  };
  const BeginTxn begin{{.operations = {Put{a_, "1"}, Put{b_, "2"}}}};
  for (uint64_t i = 1; i <= 3; ++i) {
    const Vote vote = apply({.identity = InSession(session, i, i), .operation = begin}).votes.at(0);
    apply({.operation = DecideTxn{vote.id, EncodeResult({}), {{kLowerHalf, vote.position}}}});
    EXPECT_TRUE(apply({.identity = InSession(session, i, i), .operation = begin}).replayed);
    apply({.operation = ForgetTxns{{vote.id}, {}}});
  }
  ASSERT_EQ(home_.Value(a_), "1");
  for (auto cut = log.begin(); cut != log.end(); ++cut) {
    TestShard follower = ShardOf(1, kLowerHalf);
    follower.OpenSession();
    ASSERT_TRUE(follower.TryApply({log.begin(), cut}).ok());
    follower.Restart();
    storage::WriteBatch batch;
    std::vector<EntryResult> results;
    ASSERT_TRUE(
        follower.machine().Apply(follower.state(), {cut, log.end()}, &batch, &results).ok());
    follower.state().Write(batch);
    EXPECT_EQ(follower.state().rows(), home_.state().rows());
    // Three puts, the session's old row and two new ones, the list, and the applied row.
    EXPECT_TRUE(cut != log.begin() || batch.operations().size() <= 8) << batch.operations().size();
  }
}

}  // namespace
}  // namespace flotilla::kv
