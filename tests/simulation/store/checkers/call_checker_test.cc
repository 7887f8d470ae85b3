// The checker of calls must accept what a correct store can do, and notice each broken rule.
#include "tests/simulation/store/checkers/call_checker.h"

#include <chrono>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "tests/simulation/store/model/redis_model.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation::store {

namespace {

using ::testing::StartsWith;

class CallCheckerTest : public ::testing::Test {
 protected:
  // An empty value deletes the key.
  void Store(const std::map<std::string, std::string>& values, int64_t deadline_ms = 0) {
    const size_t commit = timeline_.Add({.shards = {ShardTime()}});
    for (const auto& [key, value] : values) {
      const StoredKey stored{value, {}, commit + 1, commit + 1, deadline_ms, deadline_ms};
      timeline_.Change(commit, key, value.empty() ? nullptr : std::make_shared<StoredKey>(stored));
    }
  }

  // Takes commands with their replies. A call without replies has an unknown outcome.
  Chain& Call(size_t sent, size_t answered,
              const std::vector<std::pair<Words, std::string>>& commands) {
    Chain& chain = history_.chains.emplace_back(Chain{.writable = {"a", "b"},
                                                      .context = {{sent}, {answered}},
                                                      .text = std::make_shared<std::string>()});
    if (commands[0].second.empty()) chain.fate = Chain::Fate::kUnknown;
    for (const auto& command : commands) {
      chain.steps.emplace_back(
          [command](StepRun& run) { RunRedisCommand(run, command.first, command.second); });
    }
    return chain;
  }

  std::string Check() { return CheckCalls(timeline_, timeline_.size(), history_); }

  const Words set_{"set", "a", "1"};
  const Words get_{"get", "a"};
  const std::string ok_ = "+OK\r\n";
  const std::string nil_ = "$-1\r\n";
  const std::string one_ = "$1\r\n1\r\n";
  Timeline timeline_;
  CallHistory history_;
};

TEST_F(CallCheckerTest, AReadSeesAnyStateDuringItsCallAndNoOther) {
  Store({{"a", "1"}});
  Call(0, 1, {{set_, ok_}});
  Call(0, 1, {{get_, nil_}, {get_, one_}});
  EXPECT_EQ(Check(), "");
  Call(1, 1, {{get_, nil_}});
  EXPECT_THAT(Check(), StartsWith("impossible answer"));
}

TEST_F(CallCheckerTest, APipelineKeepsItsOrder) {
  Store({{"a", "1"}});
  Call(0, 1, {{set_, ok_}, {get_, nil_}});
  EXPECT_THAT(Check(), StartsWith("impossible answer"));
}

TEST_F(CallCheckerTest, EqualWritesNeedACommitEach) {
  Store({{"a", "1"}});
  Store({{"a", "1"}});
  Call(0, 2, {{set_, ok_}});
  EXPECT_THAT(Check(), StartsWith("repeated"));
  Call(0, 1, {{set_, ok_}});
  EXPECT_EQ(Check(), "");
  Call(0, 2, {{set_, ok_}});
  EXPECT_THAT(Check(), StartsWith("impossible answer"));
}

TEST_F(CallCheckerTest, AWriteOfUnknownOutcomeHappensLaterOrNeverButNotTwice) {
  Call(0, 0, {{set_, ""}});
  EXPECT_EQ(Check(), "");
  Store({{"a", "1"}});
  EXPECT_EQ(Check(), "");
  Store({{"a", "1"}});
  EXPECT_THAT(Check(), StartsWith("repeated"));
}

TEST_F(CallCheckerTest, ACommitIsTheWholeEffectOfItsCall) {
  Store({{"a", "1"}});
  Call(0, 1, {{{"mset", "a", "1", "b", "1"}, ok_}});
  EXPECT_THAT(Check(), StartsWith("impossible write"));
}

TEST_F(CallCheckerTest, AnAtomicReadSeesNoHalfOfACommit) {
  Store({{"a", "1"}, {"b", "1"}});
  Call(0, 1, {{{"mset", "a", "1", "b", "1"}, ok_}});
  Call(0, 1, {{{"mget", "a", "b"}, "*2\r\n" + one_ + nil_}});
  EXPECT_THAT(Check(), StartsWith("impossible answer"));
}

TEST_F(CallCheckerTest, OnlyTheScriptsOfOneBatchShareACommit) {
  Store({{"a", "1"}, {"b", "1"}});
  Call(0, 1, {{set_, ok_}}).batch = 1;
  Chain& second = Call(0, 1, {{{"set", "b", "1"}, ok_}});
  EXPECT_THAT(Check(), StartsWith("impossible write"));
  second.batch = 1;
  EXPECT_EQ(Check(), "");
}

TEST_F(CallCheckerTest, UnansweredCommandsMayShareACommitWithTheAnsweredOnes) {
  Store({{"a", "1"}, {"b", "1"}});
  Call(0, 1, {{set_, ok_}});
  Call(0, 1, {{{"set", "b", "1"}, ""}});
  EXPECT_THAT(Check(), StartsWith("impossible write"));
  history_.chains[0].continues_in_next = true;
  EXPECT_EQ(Check(), "");
}

TEST_F(CallCheckerTest, UnansweredCommandsDoNotOvertakeTheAnsweredOnesInACommit) {
  Store({{"a", "1"}, {"b", "2"}});
  Call(0, 1, {{set_, ok_}}).continues_in_next = true;
  Call(0, 1, {{{"mset", "a", "2", "b", "2"}, ""}});
  EXPECT_THAT(Check(), StartsWith("impossible write"));
}

TEST_F(CallCheckerTest, ASumFitsItsParts) {
  Store({{"a", "1"}});
  Call(0, 1, {{set_, ok_}});
  Call(1, 1, {{{"exists", "a"}, ""}}).fate = Chain::Fate::kDone;
  history_.sums = {{1, 2, 1}};
  EXPECT_EQ(Check(), "");
  history_.sums = {{1, 2, 0}};
  EXPECT_THAT(Check(), StartsWith("impossible answer"));
}

TEST_F(CallCheckerTest, AShardsClockMustNotGain) {
  using std::chrono::milliseconds;
  Store({{"a", "1"}}, 100);
  Call(0, 1, {{{"set", "a", "1", "px", "100"}, ok_}});
  timeline_.AddTick(sharding::SlotOf("a"), {milliseconds(50), 50, milliseconds(50)});
  EXPECT_EQ(Check(), "");
  timeline_.AddTick(sharding::SlotOf("a"), {milliseconds(60), 70, milliseconds(60)});
  EXPECT_THAT(Check(), StartsWith("expires early"));
}

}  // namespace

}  // namespace flotilla::simulation::store
