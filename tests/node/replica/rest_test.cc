// A replica to which little is written gives its memory and its log back, and is as good as before.
#include <chrono>
#include <string>

#include "node/node.h"
#include "tests/node/node_rig.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

void RestSoon(NodeOptions& options) {
  options.rest_after = std::chrono::seconds(2);
  options.rest_flush_bytes = 1'000;
  options.flush_log_entries = 1'000'000;
}

bool HasFlushed(NodeRig& rig, uint64_t id) {
  const ReplicaStatus replica = rig.node(id)->Status().replicas.at(0);
  return replica.engine_durable == replica.raft.applied;
}

TEST(Rest, AReplicaThatRestsHasAFlushedEngine) {
  NodeRig rig(3, 3, 3, RestSoon);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  for (int i = 0; i < 30; ++i) {
    ASSERT_TRUE(rig.Put(rig.LeaderOf(), "k" + std::to_string(i), std::string(100, 'x')).error.ok());
  }
  EXPECT_FALSE(HasFlushed(rig, rig.LeaderOf()));
  EXPECT_TRUE(
      rig.RunUntil([&] { return HasFlushed(rig, 1) && HasFlushed(rig, 2) && HasFlushed(rig, 3); }));
}

TEST(Rest, ATrickleOfWritesAllowsARest) {
  NodeRig rig(3, 1, 1, RestSoon);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  ASSERT_TRUE(rig.Put(1, "large", std::string(5'000, 'x')).error.ok());
  const LogIndex large = rig.node(1)->Status().replicas.at(0).raft.applied;
  for (int i = 0; i < 6; ++i) {
    rig.world().RunFor(std::chrono::milliseconds(500));
    ASSERT_TRUE(rig.Put(1, "k", "v").error.ok());
  }
  EXPECT_GE(rig.node(1)->Status().replicas.at(0).engine_durable, large);
}

TEST(Rest, TheLogLetsGoOfReplacedValuesBelowItsBudget) {
  constexpr uint64_t kSegment = 256 << 10;
  NodeRig rig(3, 3, 3, [](NodeOptions& options) {
    RestSoon(options);
    options.initial_shards = 2;
    options.log.segment_bytes = kSegment;
    options.log.budget_bytes = 100 * kSegment;
    options.compact_log_entries = 1'000'000;
  });
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  for (int i = 0; i < 40; ++i) ASSERT_TRUE(rig.Put(1, "k", std::string(50'000, 'x')).error.ok());
  const auto log_bytes = [&](uint64_t id) { return rig.node(id)->Status().log.bytes; };
  EXPECT_GT(log_bytes(1), 4 * kSegment);
  for (const uint64_t id : {1, 2, 3}) {
    EXPECT_TRUE(rig.RunUntil([&] { return log_bytes(id) <= 2 * kSegment; })) << id;
  }
}

TEST(Rest, WhatIsNotWorthAFlushIsNotFlushed) {
  NodeRig rig(3, 3, 3, RestSoon);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  ASSERT_TRUE(rig.Put(rig.LeaderOf(), "k", "v").error.ok());
  rig.world().RunFor(std::chrono::seconds(10));
  EXPECT_FALSE(HasFlushed(rig, rig.LeaderOf()));
}

TEST(Rest, APeerThatWasAwayGetsWhatALeaderAtRestHasOnDisk) {
  NodeRig rig(3, 3, 3, RestSoon);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  const uint64_t away = rig.LeaderOf() == 1 ? 2 : 1;
  rig.Kill(away);
  for (int i = 0; i < 30; ++i) {
    ASSERT_TRUE(rig.Put(rig.LeaderOf(), "k" + std::to_string(i), std::string(100, 'x')).error.ok());
  }
  rig.world().RunFor(std::chrono::seconds(10));
  rig.Start(away);
  ASSERT_TRUE(rig.RunUntil([&] { return rig.Converged(); }));
  // Entry by entry, not as a snapshot.
  EXPECT_LT(rig.node(away)->Status().replicas.at(0).raft.first_index, LogIndex(5));
  EXPECT_EQ(rig.Get(away, "k0"), std::string(100, 'x'));
}

}  // namespace
}  // namespace flotilla::node
