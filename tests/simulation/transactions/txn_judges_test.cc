// The checkers of the bank, of rooms, of watches and of outcomes must notice each broken rule.
#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "tests/simulation/transactions/bank_judge.h"
#include "tests/simulation/transactions/event_judge.h"
#include "tests/simulation/transactions/outcome_judge.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

using std::chrono::seconds;
using ::testing::HasSubstr;
using ::testing::StartsWith;

TEST(BankJudge, ASnapshotHasTheTotalAndNoOverdraft) {
  EXPECT_EQ(JudgeBalances({{"a", kLowestBalance}, {"b", -kLowestBalance}}), "");
  EXPECT_THAT(JudgeBalances({{"a", -5}, {"b", 0}}), StartsWith("wrong total"));
  EXPECT_THAT(JudgeBalances({{"a", kLowestBalance - 1}, {"b", 1 - kLowestBalance}}),
              StartsWith("overdrawn"));
}

TEST(BankJudge, TheFinalBalancesFollowFromTheReceipts) {
  const std::vector<BankTransfer> transfers = {{"a", "b", 1, CallFate::kCommitted},
                                               {"a", "b", 2, CallFate::kUnknown},
                                               {"a", "b", 4, CallFate::kAborted}};
  const auto moved = [](int64_t amount) { return Balances{{"a", -amount}, {"b", amount}}; };
  EXPECT_EQ(JudgeTransfers(transfers, {0}, moved(1)), "");
  EXPECT_EQ(JudgeTransfers(transfers, {0, 1}, moved(3)), "");
  EXPECT_THAT(JudgeTransfers(transfers, {}, {}), StartsWith("lost"));
  EXPECT_THAT(JudgeTransfers(transfers, {0, 2}, moved(5)), StartsWith("G1a"));
  EXPECT_THAT(JudgeTransfers(transfers, {0}, moved(2)), StartsWith("wrong balance")) << "repeated";
  EXPECT_THAT(JudgeTransfers(transfers, {0, 1}, moved(1)), StartsWith("wrong balance")) << "torn";
  EXPECT_THAT(JudgeTransfers(transfers, {0}, {{"a", -1}}), StartsWith("wrong total"));
}

TEST(BankJudge, EveryInsertHasCountedAllBeforeIt) {
  EXPECT_EQ(JudgeRoom({1, 0, 2}, 3), "");
  EXPECT_THAT(JudgeRoom({0, 1, 2}, 2), StartsWith("phantom"));
  EXPECT_THAT(JudgeRoom({0, 1, 1}, 3), StartsWith("phantom"));
  EXPECT_THAT(JudgeRoom({0, 2}, 3), StartsWith("phantom"));
}

class EventJudgeTest : public testing::Test {
 protected:
  static ListCall At(int second, std::vector<ListStep> steps) {
    return {seconds(second), seconds(second + 1), CallFate::kCommitted, std::move(steps)};
  }
  std::string Judge(std::vector<WatchedLists::Event> events) {
    watch_.events = std::move(events);
    const std::string wrong = JudgeEvents(watch_, history_);
    return wrong.empty() ? EventsOwed(watch_, history_) : wrong;
  }

  const std::string x_ = "{a}x";
  const std::string y_ = "{a}y";
  const ListHistory history_{{At(2, {ListStep::Append(x_, 1), ListStep::Append(x_, 2)}),
                              At(4, {ListStep::Append(y_, 3)}), At(6, {ListStep::Append(x_, 4)})},
                             {{x_, {1, 2, 4}}, {y_, {3}}}};
  WatchedLists watch_{.prefix = "{a}"};
};

TEST_F(EventJudgeTest, ACallHasAnEventForEachKeyOrEachAppend) {
  EXPECT_EQ(Judge({{x_, {1, 2}}, {y_, {3}}, {x_, {1, 2, 4}}}), "");
  EXPECT_EQ(Judge({{x_, {1}}, {x_, {1, 2}}, {y_, {3}}, {x_, {1, 2, 4}}}), "");
}

TEST_F(EventJudgeTest, ALagMustNotHideAnAnsweredCall) {
  EXPECT_EQ(Judge({{x_, {1, 2}, seconds(3)}, {y_, {3}}, {x_, {1, 2, 4}}}), "");
  EXPECT_THAT(Judge({{x_, {1, 2}, seconds(4)}}), StartsWith("lag"));
  watch_.complete_until = seconds(6);
  EXPECT_THAT(Judge({{x_, {1, 2}}}), StartsWith("lag"));
}

TEST_F(EventJudgeTest, NamesWrongEvents) {
  EXPECT_THAT(Judge({{x_, {1, 2}}, {x_, {1, 2}}}), StartsWith("repeated event"));
  EXPECT_THAT(Judge({{x_, {1, 3}}}), StartsWith("invented event"));
  EXPECT_THAT(Judge({{x_, {}}}), StartsWith("invented event"));
  EXPECT_THAT(Judge({{y_, {3}}, {x_, {1, 2, 4}}}), StartsWith("missing event"));
  EXPECT_THAT(Judge({{x_, {1, 2}}, {y_, {3}}}), StartsWith("missing event"));
  EXPECT_THAT(Judge({{y_, {3}}, {x_, {1, 2}}}), StartsWith("overtaken event"));
}

TEST_F(EventJudgeTest, ALateWatchIsOwedWhatFollowsItsListingOrItsFirstResponse) {
  watch_.synced_at = seconds(5);
  EXPECT_EQ(Judge({{x_, {1, 2, 4}}}), "");
  EXPECT_THAT(Judge({}), StartsWith("missing event"));
  watch_.has_initial_state = true;
  watch_.listed = {{x_, {1, 2}}};
  EXPECT_THAT(Judge({{x_, {1, 2, 4}}}), StartsWith("missing event"));
  EXPECT_EQ(Judge({{y_, {3}}, {x_, {1, 2, 4}}}), "");
  watch_.listed = {{x_, {2}}};
  EXPECT_THAT(Judge({}), StartsWith("invented event"));
}

class OutcomeJudgeTest : public testing::Test {
 protected:
  static constexpr kv::TxnId kId{{3}, 17};
  static constexpr kv::LogPosition kPrepare{ShardId(2), 40};

  void SetUp() override {
    ASSERT_EQ(judge_.OnBegun(kId), "");
    ASSERT_EQ(judge_.OnPrepared(kId, kPrepare, {"x", "y"}), "");
  }
  std::string Unlock(const std::string& key, bool is_applied) {
    return judge_.OnUnlocked(kId, kPrepare, {key}, is_applied);
  }

  OutcomeJudge judge_;
};

TEST_F(OutcomeJudgeTest, AcceptsACommitThatBothHalvesOfASplitFinish) {
  EXPECT_THAT(judge_.Unfinished(), HasSubstr("stays undecided"));
  EXPECT_EQ(judge_.OnDecided(kId, {kPrepare}), "");
  EXPECT_EQ(Unlock("x", true), "");
  EXPECT_THAT(judge_.OnForgotten(kId), HasSubstr("is forgotten before y"));
  EXPECT_THAT(judge_.Unfinished(), HasSubstr("keeps an intent"));
  EXPECT_EQ(Unlock("y", true), "");
  EXPECT_EQ(judge_.OnForgotten(kId), "");
  EXPECT_EQ(judge_.Unfinished(), "");
}

TEST_F(OutcomeJudgeTest, NoShardGoesAheadOfTheRecord) {
  EXPECT_THAT(Unlock("x", false), HasSubstr("loses locks before its decision"));
  EXPECT_THAT(judge_.OnPrepared({{3}, 18}, kPrepare, {}), HasSubstr("before its record"));
}

TEST_F(OutcomeJudgeTest, NoStepHappensTwice) {
  EXPECT_THAT(judge_.OnBegun(kId), HasSubstr("begins twice"));
  EXPECT_THAT(judge_.OnPrepared(kId, {ShardId(2), 41}, {"x"}), HasSubstr("prepares x twice"));
  EXPECT_EQ(judge_.OnDecided(kId, {kPrepare}), "");
  EXPECT_THAT(judge_.OnDecided(kId, {}), HasSubstr("is decided twice"));
  EXPECT_EQ(Unlock("x", true), "");
  EXPECT_THAT(Unlock("x", true), HasSubstr("settles x twice"));
}

TEST_F(OutcomeJudgeTest, ACommitAppliesAllIntents) {
  EXPECT_THAT(OutcomeJudge(judge_).OnDecided(kId, {{ShardId(1), 5}}), HasSubstr("commits without"));
  EXPECT_EQ(judge_.OnDecided(kId, {kPrepare}), "");
  EXPECT_THAT(Unlock("x", false), HasSubstr("commits and drops x"));
}

TEST_F(OutcomeJudgeTest, AnAbortAppliesNone) {
  EXPECT_EQ(judge_.OnDecided(kId, {}), "");
  EXPECT_EQ(Unlock("x", false), "");
  EXPECT_THAT(Unlock("y", true), HasSubstr("is aborted and writes y"));
}

}  // namespace
}  // namespace flotilla::simulation
