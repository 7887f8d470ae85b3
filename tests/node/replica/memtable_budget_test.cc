#include "node/replica/log/memtable_budget.h"

#include <algorithm>
#include <set>
#include <utility>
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

TEST(EntryShare, ShrinksAsSplitsAddReplicas) {
  NodeOptions options;
  options.entry_cache_budget_bytes = 64 << 20;
  options.unapplied_budget_bytes = 128 << 20;
  for (const size_t replicas : {1, 16, 256}) {
    const raft::MemoryShare share = EntryShare(options, replicas);
    EXPECT_EQ(share.entry_cache_bytes * replicas, options.entry_cache_budget_bytes);
    EXPECT_EQ(share.unapplied_bytes * replicas, options.unapplied_budget_bytes);
  }
  EXPECT_GT(EntryShare(options, 4096).unapplied_bytes, options.gather_bytes);
}

TEST(MemtableBudget, SparesTinyMemtables) {
  EXPECT_THAT(ShardsToFlush(EqualShards(100, 50), 1000, NodeId(1)), testing::IsEmpty());
}

TEST(MemtableBudget, FlushesTinyMemtablesThatTheDiskCouldNotTakeTogether) {
  EXPECT_EQ(ShardsToFlush(EqualShards(100, 50), 1000, NodeId(1), 4000).size(), 20);
  EXPECT_EQ(ShardsToFlush(EqualShards(100, 50), 1000, NodeId(1), 0).size(), 80);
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

constexpr uint64_t kMiB = 1 << 20;
constexpr uint64_t kLargeBudget = 256 * kMiB;

TEST(MemtableBudget, SmallShardsKeepSmallMemtablesUnderALargeBudget) {
  std::vector<Unflushed> shards = EqualShards(16, 3 * kMiB);
  for (Unflushed& each : shards) each.table_bytes = kMiB;
  EXPECT_GE(ShardsToFlush(shards, kLargeBudget, NodeId(1)).size(), 8);
  for (Unflushed& each : shards) each.table_bytes = 10 * kMiB;
  EXPECT_THAT(ShardsToFlush(shards, kLargeBudget, NodeId(1)), testing::IsEmpty());
}

TEST(MemtableBudget, ManyLargeShardsStayWithinALargeBudget) {
  std::vector<Unflushed> shards = EqualShards(64, 8 * kMiB);
  for (Unflushed& each : shards) each.table_bytes = 1000 * kMiB;
  EXPECT_EQ(ShardsToFlush(shards, kLargeBudget, NodeId(1)).size(), 32);
}

TEST(MemtableBudget, GrowingShardsFlushMoreAtATimeAndFallOutOfStep) {
  std::vector<Unflushed> shards = EqualShards(16, 0);
  std::vector<int> flushes(shards.size());
  uint64_t last_flush_bytes = 0;
  for (int tick = 0; tick < 4000; ++tick) {
    for (Unflushed& each : shards) each.bytes += 64 << 10;
    const std::vector<ShardId> chosen = ShardsToFlush(shards, kLargeBudget, NodeId(1));
    ASSERT_LE(chosen.size(), 2);
    for (const ShardId shard : chosen) {
      Unflushed& flushed = shards[shard.value() - 1];
      last_flush_bytes = std::exchange(flushed.bytes, 0);
      flushed.table_bytes += last_flush_bytes;
      ++flushes[shard.value() - 1];
    }
    uint64_t total = 0;
    for (const Unflushed& each : shards) total += each.bytes;
    ASSERT_LE(total, kLargeBudget);
  }
  EXPECT_GT(last_flush_bytes, 16 * kMiB);
  std::set<int> flushes_since_compaction;
  for (const int count : flushes) flushes_since_compaction.insert(count % 4);
  EXPECT_EQ(flushes_since_compaction.size(), 4);
}

TEST(MemtableBudget, ShardsThatAreBehindAreSparedUpToASecondBudget) {
  std::vector<Unflushed> shards = EqualShards(8, 32 * kMiB);
  for (Unflushed& each : shards) each.is_behind = true;
  EXPECT_THAT(ShardsToFlush(shards, kLargeBudget, NodeId(1)), testing::IsEmpty());
  shards[2].bytes = 70 * kMiB;
  EXPECT_THAT(ShardsToFlush(shards, kLargeBudget, NodeId(1)), testing::ElementsAre(ShardId(3)));
}

TEST(MemtableBudget, ShrinksWithTheLogAndTheFreeSpace) {
  NodeOptions options;
  options.memtable_budget_bytes = kLargeBudget;
  EXPECT_EQ(UsableMemtableBudget(options, 10'000 * kMiB), kLargeBudget);
  EXPECT_EQ(UsableMemtableBudget(options, options.space.writes + 400 * kMiB), 100 * kMiB);
  EXPECT_EQ(UsableMemtableBudget(options, 0), kBaseMemtableBytes);
  options.space = SpaceLimits(32 * kMiB);
  EXPECT_EQ(UsableMemtableBudget(options, 0), 8 * kMiB);
  options.log.budget_bytes = 300 * kMiB;
  EXPECT_EQ(UsableMemtableBudget(options, 10'000 * kMiB), 100 * kMiB);
  options.memtable_budget_bytes = kMiB;
  EXPECT_EQ(UsableMemtableBudget(options, 0), kMiB);
}

}  // namespace

}  // namespace flotilla::node
