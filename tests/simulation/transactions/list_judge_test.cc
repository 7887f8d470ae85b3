// The checker of list-append histories must accept serial ones, and name every planted anomaly.
#include "tests/simulation/transactions/list_judge.h"

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::simulation {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

ListStep Add(std::string key, uint64_t element) {
  return ListStep::Append(std::move(key), element);
}
ListStep See(std::string key, Elements list) {
  return ListStep::Read(std::move(key), std::move(list));
}

// All calls of this kind overlap.
ListCall Concurrent(std::vector<ListStep> steps, CallFate fate = CallFate::kCommitted) {
  return {Duration::zero(), std::chrono::hours(1), fate, std::move(steps)};
}
// The call runs within this second.
ListCall InSecond(int second, std::vector<ListStep> steps, CallFate fate = CallFate::kCommitted) {
  const Duration begin = std::chrono::seconds(second);
  return {begin, begin + std::chrono::milliseconds(500), fate, std::move(steps)};
}

TEST(ListJudge, AcceptsAnyOrderOfConcurrentCalls) {
  EXPECT_EQ(JudgeLists({{Concurrent({See("x", {2}), Add("x", 1), See("x", {2, 1}), Add("y", 3)}),
                         Concurrent({Add("x", 2), See("y", {})}),
                         Concurrent({See("x", {2, 1}), See("y", {3})})},
                        {{"x", {2, 1}}, {"y", {3}}}}),
            "");
}

TEST(ListJudge, ACallOfUnknownFateMayTakeEffectLateOrNever) {
  const std::vector<ListCall> calls = {InSecond(1, {Add("x", 1), Add("y", 2)}, CallFate::kUnknown),
                                       InSecond(2, {See("x", {}), See("y", {})})};
  EXPECT_EQ(JudgeLists({calls, {}}), "");
  EXPECT_EQ(JudgeLists({calls, {{"x", {1}}, {"y", {2}}}}), "");
}

TEST(ListJudge, TheConditionsOfAnUnknownCallCountOnlyIfItHasTakenEffect) {
  const std::vector<ListCall> calls = {
      InSecond(1, {Add("x", 1)}), InSecond(2, {See("x", {}), Add("y", 2)}, CallFate::kUnknown)};
  EXPECT_EQ(JudgeLists({calls, {{"x", {1}}}}), "");
  EXPECT_THAT(JudgeLists({calls, {{"x", {1}}, {"y", {2}}}}), StartsWith("G-single-realtime:"));
}

struct PlantedAnomaly {
  std::string name;
  ListHistory history;
};

TEST(ListJudge, NamesWrongElements) {
  const ListCall both = Concurrent({Add("x", 1), Add("y", 2)});
  const ListCall unknown = Concurrent(both.steps, CallFate::kUnknown);
  const ListCall aborted = Concurrent({Add("x", 3)}, CallFate::kAborted);
  const ListCall twice = Concurrent({Add("x", 1), Add("x", 2)});
  const ListsByKey whole = {{"x", {1}}, {"y", {2}}};
  const std::vector<PlantedAnomaly> planted = {
      {"invented", {{both}, {{"x", {1, 9}}, {"y", {2}}}}},
      {"invented", {{both, Concurrent({See("x", {2})})}, whole}},
      {"repeated", {{both}, {{"x", {1, 1}}, {"y", {2}}}}},
      {"repeated", {{both, Concurrent({See("y", {2, 2})})}, whole}},
      {"lost", {{both}, {}}},
      {"torn", {{both}, {{"x", {1}}}}},
      {"torn", {{unknown}, {{"y", {2}}}}},
      {"G1a", {{aborted}, {{"x", {3}}}}},
      {"G1a", {{aborted, Concurrent({See("x", {3})})}, {}}},
      {"G1b", {{twice, Concurrent({See("x", {1})})}, {{"x", {1, 2}}}}},
      {"diverged", {{unknown, Concurrent({See("x", {1})})}, {}}},
      {"diverged", {{twice, Concurrent({See("x", {2, 1})})}, {{"x", {1, 2}}}}},
      {"internal", {{twice}, {{"x", {2, 1}}}}},
      {"internal", {{Concurrent({Add("x", 1), See("x", {})})}, {{"x", {1}}}}},
      {"internal", {{Concurrent({See("x", {1}), Add("x", 1)})}, {{"x", {1}}}}}};
  for (const auto& [name, history] : planted) {
    EXPECT_THAT(JudgeLists(history), StartsWith(name + ":"));
  }
}

TEST(ListJudge, NamesCyclesOfDependencies) {
  const ListsByKey whole = {{"x", {1}}, {"y", {2}}};
  const std::vector<PlantedAnomaly> planted = {
      {"G0",
       {{Concurrent({Add("x", 1), Add("y", 2)}), Concurrent({Add("x", 3), Add("y", 4)})},
        {{"x", {1, 3}}, {"y", {4, 2}}}}},
      {"G1c",
       {{Concurrent({Add("x", 1), See("y", {2})}), Concurrent({Add("y", 2), See("x", {1})})},
        whole}},
      // A read of half a transaction.
      {"G-single",
       {{Concurrent({Add("x", 1), Add("y", 2)}), Concurrent({See("x", {1}), See("y", {})})},
        whole}},
      // A lost update.
      {"G-single",
       {{Concurrent({See("x", {}), Add("x", 1)}), Concurrent({See("x", {}), Add("x", 2)})},
        {{"x", {1, 2}}}}},
      // Write skew.
      {"G2",
       {{Concurrent({See("y", {}), Add("x", 1)}), Concurrent({See("x", {}), Add("y", 2)})}, whole}},
      // Two readers see two writes in opposite orders.
      {"G2",
       {{Concurrent({Add("x", 1)}), Concurrent({Add("y", 2)}),
         Concurrent({See("x", {1}), See("y", {})}), Concurrent({See("x", {}), See("y", {2})})},
        whole}}};
  for (const auto& [name, history] : planted) {
    EXPECT_THAT(JudgeLists(history), StartsWith(name + ":"));
  }
}

TEST(ListJudge, NamesCyclesThatNeedRealTime) {
  const ListsByKey whole = {{"x", {1}}, {"y", {2}}};
  const std::vector<PlantedAnomaly> planted = {
      {"G0", {{InSecond(1, {Add("x", 1)}), InSecond(2, {Add("x", 2)})}, {{"x", {2, 1}}}}},
      {"G1c", {{InSecond(1, {See("x", {1})}), InSecond(2, {Add("x", 1)})}, {{"x", {1}}}}},
      // A stale read, with an unrelated call in between.
      {"G-single",
       {{InSecond(1, {Add("x", 1)}), InSecond(2, {Add("y", 2)}), InSecond(3, {See("x", {})})},
        whole}},
      // Two gets see half a transaction.
      {"G-single",
       {{Concurrent({Add("x", 1), Add("y", 2)}), InSecond(1, {See("x", {1})}),
         InSecond(2, {See("y", {})})},
        whole}},
      // A put passes the lock of a condition, and a later get misses the transaction's write.
      {"G2",
       {{Concurrent({See("y", {}), Add("x", 1)}), InSecond(1, {Add("y", 2)}),
         InSecond(2, {See("x", {})})},
        whole}}};
  for (auto [name, history] : planted) {
    EXPECT_THAT(JudgeLists(history), StartsWith(name + "-realtime:"));
    for (ListCall& call : history.calls) call = Concurrent(call.steps);
    EXPECT_EQ(JudgeLists(history), "") << name;
  }
}

TEST(ListJudge, DescribesTheCallsOfACycle) {
  EXPECT_THAT(JudgeLists({{InSecond(1, {Add("x", 1)}), InSecond(2, {See("x", {})})}, {{"x", {1}}}}),
              HasSubstr("call 1 -rw-> call 0 (1000000 to 1500000 us, x += 1) -real time-> call 1"));
}

// Each call takes effect in its own second, and overlaps with its neighbours.
ListHistory DrawSerialHistory(Random& random) {
  ListHistory history;
  uint64_t elements = 0;
  for (int second = 0; second < 200; ++second) {
    ListCall call = InSecond(second, {});
    call.invoked -= std::chrono::milliseconds(random.Below(3'000));
    call.completed += std::chrono::milliseconds(random.Below(3'000));
    for (uint64_t left = random.Between(1, 4); left > 0; --left) {
      const std::string key = std::to_string(random.Below(5));
      Elements& list = history.final_lists[key];
      const bool appends = random.Chance(1, 2);
      call.steps.push_back(appends ? Add(key, list.emplace_back(++elements)) : See(key, list));
    }
    history.calls.push_back(std::move(call));
  }
  random.Shuffle(history.calls);
  return history;
}

TEST(ListJudge, AcceptsLongSerialHistoriesUntilOneReadIsStale) {
  Random random(1);
  for (int round = 0; round < 20; ++round) {
    ListHistory history = DrawSerialHistory(random);
    EXPECT_EQ(JudgeLists(history), "");
    history.calls.push_back(InSecond(100, {See("3", {})}));
    EXPECT_THAT(JudgeLists(history), StartsWith("G-single-realtime:"));
  }
}

}  // namespace
}  // namespace flotilla::simulation
