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

TEST(Workload, ATransactionWritesTwoKeysOfDifferentShards) {
  const Workload workload({.mix = Mixes().at("txn2")});
  Random random(1);
  for (int i = 0; i < 1000; ++i) {
    const auto batch = workload.Draw(random).batch;
    ASSERT_EQ(batch.size(), 2);
    EXPECT_NE(HashSlot(batch[0].first) / 1024, HashSlot(batch[1].first) / 1024);
    EXPECT_EQ(batch[1].second.size(), 256);
  }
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

TEST(Workload, AFillInBatchesWritesTheSameKeys) {
  const Workload single({.mix = Mixes().at("fill"), .keys = 250});
  const Workload batched({.mix = Mixes().at("fill"), .keys = 250, .fill_batch = 100});
  Random random(1);
  ASSERT_EQ(batched.Length(), 3);
  uint64_t keys = 0;
  for (uint64_t i = 0; i < batched.Length(); ++i) {
    for (const auto& [key, value] : batched.Draw(random).batch) {
      EXPECT_EQ(key, single.Draw(random).key);
      ++keys;
    }
  }
  EXPECT_EQ(keys, single.Length());
}

TEST(Workload, InsertsNeverRepeatAKeyAndComeOutOfOrder) {
  for (const size_t width : {3, 16, 40}) {
    const Workload workload({.mix = Mixes().at("insert"), .key_bytes = width, .keys = 10});
    Random random(1);
    std::set<std::string> keys;
    int largest_so_far = 0;
    for (int i = 0; i < 1000; ++i) {
      const std::string key = workload.Draw(random).key;
      EXPECT_EQ(key.size(), width);
      keys.insert(key);
      if (key == *keys.rbegin()) ++largest_so_far;
    }
    EXPECT_EQ(keys.size(), 1000);
    EXPECT_LT(largest_so_far, 50);
  }
}

TEST(Workload, KeysBeginAtTheFirstKey) {
  const Workload workload({.key_bytes = 4, .keys = 1, .first_key = 77});
  Random random(1);
  EXPECT_EQ(workload.Draw(random).key, "0077");
}

TEST(Workload, PutsCarryTheTtl) {
  const Workload workload({.ttl = std::chrono::seconds(3)});
  Random random(1);
  EXPECT_EQ(workload.Draw(random).ttl, std::chrono::seconds(3));
}

TEST(Workload, JsonValuesHaveTheAskedSizeAndRepeatTheirFieldNames) {
  const Workload workload({.value_bytes = 1024, .values = ValueKind::kJson});
  Random random(1);
  const std::string value = workload.Draw(random).value;
  EXPECT_EQ(value.size(), 1024);
  EXPECT_LT(value.find(R"("email":)"), value.rfind(R"("email":)"));
  EXPECT_NE(value, workload.Draw(random).value);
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
