#include "tests/simulation/expiry/key_judge.h"

#include <chrono>
#include <set>
#include <string>
#include <utility>

#include "kv/redis/commands.h"
#include "server/redis/node_commands.h"
#include "tests/simulation/expiry/call_draws.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

KeyMoment MomentAt(int ms) {
  const std::chrono::milliseconds time(ms);
  return {.order = static_cast<uint64_t>(ms), .clocks = {time, time}, .unix_ms = 5'000'000 + ms};
}

// An empty reply makes the outcome unknown.
KeyStep StepAt(int sent_ms, const KeyWords& words, const std::string& reply, int took_ms = 1) {
  return {.commands = {words},
          .replies = {reply + "\r\n"},
          .writes = ModelCommandWrites(words[0]),
          .fate = reply.empty() ? KeyFate::kUnknown : KeyFate::kDone,
          .sent = MomentAt(sent_ms),
          .answered = MomentAt(sent_ms + took_ms)};
}

std::string VerdictOn(const std::vector<KeyStep>& steps) {
  KeyJudge judge;
  for (const KeyStep& step : steps) {
    if (std::string broken = judge.Judge({&step}); !broken.empty()) return broken;
  }
  return "";
}

TEST(KeyJudge, KeyGoesAtItsDeadline) {
  const KeyStep set = StepAt(0, {"set", "k", "1", "px", "100"}, "+OK");
  EXPECT_EQ(VerdictOn({set, StepAt(50, {"exists", "k"}, ":0")}), "expires early");
  EXPECT_EQ(VerdictOn({set, StepAt(150, {"exists", "k"}, ":1")}), "expires late");
  EXPECT_EQ(VerdictOn({set, StepAt(150, {"exists", "k"}, ":0")}), "");
}

TEST(KeyJudge, TtlShowsAnEarlyEndBeforeItComes) {
  const KeyStep set = StepAt(0, {"set", "k", "1", "px", "100"}, "+OK");
  EXPECT_EQ(VerdictOn({set, StepAt(50, {"pttl", "k"}, ":50")}), "");
  EXPECT_EQ(VerdictOn({set, StepAt(50, {"pttl", "k"}, ":40")}), "expires early");
  EXPECT_EQ(VerdictOn({set, StepAt(50, {"pttl", "k"}, ":-1")}), "impossible answer");
}

TEST(KeyJudge, WriteOfUnknownOutcomeTakesEffectOnceAtMost) {
  const KeyStep lost = StepAt(0, {"incr", "k"}, "");
  const KeyStep first = StepAt(10, {"incr", "k"}, ":1");
  EXPECT_EQ(VerdictOn({lost, first, StepAt(20, {"incr", "k"}, ":3")}), "");
  EXPECT_EQ(VerdictOn({lost, first, StepAt(20, {"incr", "k"}, ":4")}), "impossible answer");
}

TEST(KeyJudge, OnlyStepsThatOverlapChangePlaces) {
  const KeyStep second = StepAt(10, {"incr", "k"}, ":1");
  const KeyStep slow = StepAt(0, {"incr", "k"}, ":2", /*took_ms=*/20);
  const KeyStep quick = StepAt(0, {"incr", "k"}, ":2");
  EXPECT_EQ(KeyJudge().Judge({&slow, &second}), "");
  EXPECT_EQ(KeyJudge().Judge({&quick, &second}), "impossible answer");
}

std::set<std::string> NamesOfDrawnCommands() {
  Random random(1);
  JudgedGroup group{.keys = {"{1}a", "{1}b", "{1}c"}};
  const auto draws = [&] { return CallDraws(random, {}, 0); };
  std::set<std::string> names;
  for (int i = 0; i < 2'000; ++i) {
    for (const KeyCall& call :
         {draws().OnGroup(group, 0), draws().Listing({&group}, ""), draws().OnAllKeys({&group})}) {
      for (const KeyWords& words : call.commands) names.insert(words[0]);
    }
  }
  return names;
}

TEST(CallDraws, IssueEveryCommandOnKeys) {
  const std::set<std::string> drawn = NamesOfDrawnCommands();
  for (const auto table :
       {kv::redis::StringCommands(), kv::redis::KeyCommands(), kv::redis::HashCommands()}) {
    for (const kv::redis::Command& command : table) {
      const std::string name(command.name);
      ASSERT_THAT(drawn, ::testing::Contains(name)) << "add it to the callers and their model";
      EXPECT_EQ(ModelCommandWrites(name), command.Has(kv::redis::kWrites)) << name;
    }
  }
  for (const auto table :
       {server::redis::KeyspaceCommands(), server::redis::TransactionCommands()}) {
    for (const server::redis::NodeCommand& command : table)
      EXPECT_THAT(drawn, ::testing::Contains(std::string(command.name)));
  }
}

}  // namespace
}  // namespace flotilla::simulation
