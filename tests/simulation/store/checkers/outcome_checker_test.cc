// The checker of outcomes must notice each broken rule.
#include "tests/simulation/store/checkers/outcome_checker.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation::store {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

class OutcomeCheckerTest : public testing::Test {
 protected:
  static constexpr kv::TxnId kId{{3}, 17};
  static constexpr kv::LogPosition kPrepare{ShardId(2), 40};

  void SetUp() override {
    ASSERT_EQ(checker_.OnBegun(kId), "");
    ASSERT_EQ(checker_.OnPrepared(kId, kPrepare, {"x", "y"}), "");
  }
  std::string Unlock(const std::string& key, bool is_applied) {
    return checker_.OnUnlocked(kId, kPrepare, {key}, is_applied);
  }

  OutcomeChecker checker_;
};

TEST_F(OutcomeCheckerTest, AcceptsACommitThatBothHalvesOfASplitFinish) {
  EXPECT_THAT(checker_.Unfinished(), HasSubstr("stays undecided"));
  EXPECT_EQ(checker_.OnDecided(kId, {kPrepare}), "");
  EXPECT_EQ(Unlock("x", true), "");
  EXPECT_THAT(checker_.OnForgotten(kId), HasSubstr("is forgotten before y"));
  EXPECT_THAT(checker_.Unfinished(), HasSubstr("keeps an intent"));
  EXPECT_EQ(Unlock("y", true), "");
  EXPECT_EQ(checker_.OnForgotten(kId), "");
  EXPECT_EQ(checker_.Unfinished(), "");
}

TEST_F(OutcomeCheckerTest, NoShardGoesAheadOfTheRecord) {
  EXPECT_THAT(Unlock("x", false), HasSubstr("loses locks before its decision"));
  EXPECT_THAT(checker_.OnPrepared({{3}, 18}, kPrepare, {}), HasSubstr("before its record"));
}

TEST_F(OutcomeCheckerTest, NoStepHappensTwice) {
  EXPECT_THAT(checker_.OnBegun(kId), HasSubstr("begins twice"));
  EXPECT_THAT(checker_.OnPrepared(kId, {ShardId(2), 41}, {"x"}), HasSubstr("prepares x twice"));
  EXPECT_EQ(checker_.OnDecided(kId, {kPrepare}), "");
  EXPECT_THAT(checker_.OnDecided(kId, {}), HasSubstr("is decided twice"));
  EXPECT_EQ(Unlock("x", true), "");
  EXPECT_THAT(Unlock("x", true), HasSubstr("settles x twice"));
}

TEST_F(OutcomeCheckerTest, ACommitAppliesAllIntents) {
  EXPECT_THAT(OutcomeChecker(checker_).OnDecided(kId, {{ShardId(1), 5}}),
              HasSubstr("commits without"));
  EXPECT_EQ(checker_.OnDecided(kId, {kPrepare}), "");
  EXPECT_THAT(Unlock("x", false), HasSubstr("commits and drops x"));
}

TEST_F(OutcomeCheckerTest, AnAbortAppliesNone) {
  EXPECT_EQ(checker_.OnDecided(kId, {}), "");
  EXPECT_EQ(Unlock("x", false), "");
  EXPECT_THAT(Unlock("y", true), HasSubstr("is aborted and writes y"));
}

}  // namespace
}  // namespace flotilla::simulation::store
