#include "bench/load/workload.h"

#include <algorithm>
#include <map>
#include <set>

#include "flotilla/kv_client.h"
#include <gtest/gtest.h>

namespace flotilla::bench {
namespace {

TEST(Workload, AllKeysAndValuesHaveTheAskedSize) {
  const Workload workload({.key_bytes = 16, .value_bytes = 256, .keys = 100'000});
  Random random(1);
  for (int i = 0; i < 1000; ++i) {
    const Operation operation = workload.Draw(random);
    EXPECT_EQ(operation.key.size(), 16);
    EXPECT_EQ(operation.value.size(), 256);
  }
}

TEST(Workload, DrawsFromAsManyKeysAsAsked) {
  const Workload workload({.keys = 10});
  Random random(1);
  std::set<std::string> keys;
  for (int i = 0; i < 1000; ++i) keys.insert(workload.Draw(random).key);
  EXPECT_EQ(keys.size(), 10);
}

TEST(Workload, GetsHaveNoValue) {
  const Workload workload({.mix = Mixes().at("get")});
  Random random(1);
  EXPECT_TRUE(workload.Draw(random).value.empty());
}

TEST(Workload, AFillWritesEachKeyOnceInTheOrderOfAScan) {
  const Workload workload({.mix = Mixes().at("fill"), .keys = 1000});
  Random random(1);
  std::string last;
  for (int i = 0; i < 1000; ++i) {
    const std::string key = workload.Draw(random).key;
    EXPECT_LT(last, key);
    last = key;
  }
}

TEST(Workload, ABatchHasDistinctKeysOfOneSlot) {
  const Workload workload({.mix = Mixes().at("batch")});
  Random random(1);
  std::set<std::string> keys;
  std::set<uint16_t> slots;
  for (const auto& [key, value] : workload.Draw(random).batch) {
    EXPECT_EQ(key.size(), 16);
    keys.insert(key);
    slots.insert(HashSlot(key));
  }
  EXPECT_EQ(keys.size(), Workload::kBatchKeys);
  EXPECT_EQ(slots.size(), 1);
}

TEST(Workload, YcsbAWritesHalfAndHasAHotKey) {
  const Workload workload({.mix = Mixes().at("ycsb-a"), .keys = 1000});
  Random random(1);
  std::map<std::string, int> calls;
  int puts = 0;
  int hottest = 0;
  for (int i = 0; i < 10'000; ++i) {
    const Operation operation = workload.Draw(random);
    if (operation.kind == Operation::Kind::kPut) ++puts;
    hottest = std::max(hottest, ++calls[operation.key]);
  }
  EXPECT_NEAR(puts, 5000, 200);
  // The weights of 1,000 ranks add up to 7.73 times the first one's.
  EXPECT_NEAR(hottest, 10'000 / 7.73, 150);
}

}  // namespace
}  // namespace flotilla::bench
