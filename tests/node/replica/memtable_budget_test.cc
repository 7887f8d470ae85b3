#include "node/replica/memtable_budget.h"

#include <algorithm>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::node {

namespace {

std::vector<Unflushed> EqualShards(uint64_t count, uint64_t bytes) {
  std::vector<Unflushed> shards;
  for (uint64_t id = 1; id <= count; ++id) shards.push_back({ShardId(id), bytes});
  return shards;
}

TEST(MemtableBudget, FlushesJustEnoughAndLargeOnesFirst) {
  std::vector<Unflushed> shards = EqualShards(10, 100);
  EXPECT_THAT(ShardsToFlush(shards, 1000, NodeId(1)), testing::IsEmpty());
  shards[4].bytes = 300;
  EXPECT_THAT(ShardsToFlush(shards, 1000, NodeId(1)), testing::ElementsAre(ShardId(5)));
}

TEST(MemtableBudget, SparesTinyMemtables) {
  EXPECT_THAT(ShardsToFlush(EqualShards(100, 50), 1000, NodeId(1)), testing::IsEmpty());
}

TEST(MemtableBudget, EvenlyLoadedShardsFlushOneAtATime) {
  std::vector<Unflushed> shards = EqualShards(16, 0);
  for (int tick = 0; tick < 2000; ++tick) {
    for (Unflushed& each : shards) ++each.bytes;
    const std::vector<ShardId> chosen = ShardsToFlush(shards, 1600, NodeId(1));
    ASSERT_LE(chosen.size(), 1);
    for (const ShardId shard : chosen) shards[shard.value() - 1].bytes = 0;
  }
  EXPECT_LT(std::ranges::max(shards, {}, &Unflushed::bytes).bytes, 400);
}

}  // namespace

}  // namespace flotilla::node
