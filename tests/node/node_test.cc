// What only a whole node does: forming a cluster, serving, failing over, coming back.
#include "node/node.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "tests/node/node_rig.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

TEST(Node, ThreeNodesFormAClusterAndServe) {
  NodeRig rig(1);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  const WriteReply put = rig.Put(rig.LeaderOf(), "k", "v");
  ASSERT_TRUE(put.error.ok()) << put.error.message;
  EXPECT_GT(put.result.version, 0u);
  EXPECT_EQ(rig.Get(rig.LeaderOf(), "k"), "v");
}

TEST(Node, ASingleNodeServesAlone) {
  NodeRig rig(2, 1, 1);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  ASSERT_TRUE(rig.Put(1, "k", "v").error.ok());
  EXPECT_EQ(rig.Get(1, "k"), "v");
}

TEST(Node, AFollowerForwardsWritesAndServesLinearizableReads) {
  NodeRig rig(3);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  const uint64_t follower = rig.LeaderOf() == 1 ? 2 : 1;
  ASSERT_TRUE(rig.RunUntil([&] { return rig.node(follower)->Ready(); }));
  for (int i = 0; i < 20; ++i) {
    const std::string value = std::to_string(i);
    const WriteReply put = rig.Put(follower, "k", value);
    ASSERT_TRUE(put.error.ok()) << put.error.message;
    EXPECT_EQ(rig.Get(follower, "k"), value);
  }
}

// Shard n has its replicas on nodes n to n + 2, of five.
TEST(Node, IsReadyWhileItServesSomething) {
  NodeRig rig(26, 5, 5, [](NodeOptions& options) {
    options.initial_shards = 5;
    options.replicas = 3;
  });
  rig.StartAll();
  Node& node = *rig.node(1);
  ASSERT_TRUE(rig.RunUntil([&] { return node.Ready(); }));
  rig.world().RunFor(std::chrono::seconds(1));
  rig.Kill(4);
  rig.Kill(5);
  const auto has_leader = [&](ShardId shard) {
    const std::vector<ReplicaStatus> replicas = node.Status().replicas;
    return std::any_of(replicas.begin(), replicas.end(), [&](const ReplicaStatus& replica) {
      return replica.shard == shard && !replica.raft.leader.node.is_none();
    });
  };
  ASSERT_TRUE(rig.RunUntil([&] { return !has_leader(ShardId(4)) && has_leader(ShardId(1)); }));
  EXPECT_TRUE(node.Ready());
  rig.Kill(2);
  rig.Kill(3);
  EXPECT_TRUE(rig.RunUntil([&] { return !node.Ready(); }));
}

TEST(Node, ADamagedShardKeepsNoNodeFromBecomingReady) {
  NodeRig rig(27, 3, 3, [](NodeOptions& options) { options.initial_shards = 2; });
  rig.StartAll();
  const auto all_are_ready = [&] {
    return rig.node(1)->Ready() && rig.node(2)->Ready() && rig.node(3)->Ready();
  };
  ASSERT_TRUE(rig.RunUntil(all_are_ready));
  for (const uint64_t id : {1, 2, 3}) rig.PowerOff(id);
  // No replica is left that could repair the others.
  for (const uint64_t id : {1, 2, 3})
    ASSERT_TRUE(rig.machine(id).disk().RemoveTree("/data/shards/2").ok());
  rig.StartAll();
  EXPECT_TRUE(rig.RunUntil(all_are_ready));
  EXPECT_TRUE(rig.node(2)->Status().replicas.back().failed);
}

TEST(Node, AcknowledgedWritesSurviveAPowerCutOfAllNodes) {
  NodeRig rig(4);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  for (int i = 0; i < 50; ++i) {
    ASSERT_TRUE(rig.Put(rig.LeaderOf(), "k" + std::to_string(i), "v").error.ok());
  }
  for (const uint64_t id : {1, 2, 3}) rig.PowerOff(id);
  for (const uint64_t id : {1, 2, 3}) rig.Start(id);
  ASSERT_TRUE(rig.AwaitLeader());
  for (int i = 0; i < 50; ++i) {
    EXPECT_EQ(rig.Get(rig.LeaderOf(), "k" + std::to_string(i)), "v") << i;
  }
}

TEST(Node, ServiceGoesOnSoonAfterTheLeaderIsKilled) {
  NodeRig rig(5);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  const uint64_t old_leader = rig.LeaderOf();
  ASSERT_TRUE(rig.Put(old_leader, "k", "1").error.ok());
  const uint64_t survivor = old_leader == 3 ? 2 : 3;
  const Duration killed_at = rig.world().now();
  rig.Kill(old_leader);
  // What was on its way to the old leader is unknown; without a session only the caller may repeat.
  WriteReply put = rig.Put(survivor, "k", "2");
  if (!put.error.ok()) {
    EXPECT_EQ(put.error.outcome, Outcome::kUnknown);
    put = rig.Put(survivor, "k", "2");
  }
  ASSERT_TRUE(put.error.ok()) << put.error.message;
  // The broken connection is the hint: nobody waits for an election timeout of 500 ms and more.
  EXPECT_LT(rig.world().now() - killed_at, std::chrono::milliseconds(200));
  rig.Start(old_leader);
  ASSERT_TRUE(rig.RunUntil([&] { return rig.Converged(); }));
  EXPECT_EQ(rig.Get(old_leader, "k"), "2");
}

TEST(Node, WithoutAMajorityRequestsFailWithinTheirDeadline) {
  NodeRig rig(6);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  const uint64_t leader = rig.LeaderOf();
  ASSERT_TRUE(rig.Put(leader, "k", "v").error.ok());
  for (const uint64_t id : {1, 2, 3}) {
    if (id != leader) rig.PowerOff(id);
  }
  const Duration timeout = std::chrono::milliseconds(300);
  const Duration start = rig.world().now();
  const WriteReply write = rig.Write(leader, PutCommand("k", "w"), timeout);
  EXPECT_FALSE(write.error.ok());
  EXPECT_EQ(write.error.outcome, Outcome::kUnknown);
  const ReadReply read =
      rig.Read(leader, {.operation = kv::Get{.key = "k"}}, ReadLevel::kLinearizable, timeout);
  EXPECT_FALSE(read.error.ok());
  EXPECT_LT(rig.world().now() - start, 2 * timeout + std::chrono::milliseconds(50));
}

TEST(Node, AStaleReadSaysHowOldItMayBe) {
  NodeRig rig(7);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  const uint64_t leader = rig.LeaderOf();
  const uint64_t follower = leader == 1 ? 2 : 1;
  ASSERT_TRUE(rig.Put(leader, "k", "v").error.ok());
  ASSERT_TRUE(rig.RunUntil([&] { return rig.Converged(); }));
  for (const uint64_t id : {1, 2, 3}) {
    if (id != follower) rig.PowerOff(id);
  }
  rig.world().RunFor(std::chrono::seconds(3));
  const ReadReply read = rig.Read(follower, {.operation = kv::Get{.key = "k"}}, ReadLevel::kStale);
  ASSERT_TRUE(read.error.ok()) << read.error.message;
  ASSERT_TRUE(read.result.rows.at(0).has_value());
  EXPECT_EQ(read.result.rows[0]->value, "v");
  EXPECT_GE(read.lag, std::chrono::milliseconds(2900));
  EXPECT_LE(read.lag, std::chrono::milliseconds(3300));
}

// Without its segments it looked new: an initial node bootstrapped again and forgot what it had
// promised.
TEST(Node, AMemberWhoseSegmentsAreGoneDoesNotStart) {
  NodeRig rig(20);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  ASSERT_TRUE(rig.RunUntil([&] { return rig.Converged(); }));
  rig.PowerOff(2);
  simulation::SimDisk& disk = rig.machine(2).disk();
  const std::vector<std::string> names = disk.List("/data/log").value();
  for (const std::string& name : names) {
    if (!name.starts_with("segment-")) continue;
    ASSERT_TRUE(disk.Remove("/data/log/" + name).ok());
  }
  EXPECT_TRUE(absl::IsDataLoss(rig.TryStart(2)));
}

TEST(Node, AMemberWhoseLogIsGoneDoesNotStart) {
  NodeRig rig(13);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  ASSERT_TRUE(rig.Put(rig.LeaderOf(), "k", "v").error.ok());
  rig.Kill(2);
  ASSERT_TRUE(rig.machine(2).disk().RemoveTree("/data/log").ok());
  EXPECT_EQ(rig.TryStart(2).code(), absl::StatusCode::kDataLoss);
}

TEST(Node, AFullDiskRefusesWritesAndRecovers) {
  NodeRig rig(15);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  const uint64_t leader = rig.LeaderOf();
  ASSERT_TRUE(rig.Put(leader, "k", "1").error.ok());
  simulation::SimDisk& disk = rig.machine(leader).disk();
  simulation::SimDiskOptions options = disk.options();
  options.capacity_bytes = 1 << 20;
  disk.SetOptions(options);
  rig.world().RunFor(std::chrono::seconds(2));
  const WriteReply refused = rig.Put(leader, "k", "2");
  EXPECT_EQ(refused.error.reason, Reason::kDiskFull);
  EXPECT_EQ(refused.error.outcome, Outcome::kNotApplied);
  EXPECT_EQ(rig.Get(leader, "k"), "1");
  // To make space.
  EXPECT_TRUE(rig.Write(leader, {.operation = kv::Delete{.key = "k"}}).error.ok());
  EXPECT_EQ(rig.Get(leader, "k"), std::nullopt);
  options.capacity_bytes = UINT64_MAX;
  disk.SetOptions(options);
  rig.world().RunFor(std::chrono::seconds(2));
  EXPECT_TRUE(rig.Put(leader, "k", "3").error.ok());
  EXPECT_EQ(rig.Get(leader, "k"), "3");
}

TEST(Node, AWriteThatHasWaitedForAnElectionIsRefusedOnAFullDisk) {
  NodeRig rig(15);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  const auto redis = [](kv::redis::Words words) {
    return kv::Command{.operation = kv::redis::Call{.commands = {std::move(words)}}};
  };
  ASSERT_TRUE(rig.Write(1, redis({"set", "k", "1", "ex", "1000"})).error.ok());
  // An expiry is judged by the applied rows, so the nodes must have saved their commit index.
  rig.world().RunFor(std::chrono::seconds(2));
  for (const uint64_t id : {1, 2, 3}) {
    rig.Kill(id);
    rig.machine(id).disk().SetCapacity(rig.machine(id).disk().UsedBytes() + (48 << 20));
  }
  rig.StartAll();
  // One of them wins the election.
  std::vector<Reason> reasons;
  for (const uint64_t id : {1, 2, 3}) {
    for (const kv::Command& command : {PutCommand("k", "2"), redis({"expire", "k", "2000"})}) {
      WriteRequest request;
      request.context.deadline = rig.machine(id).clock().Now() + std::chrono::seconds(10);
      request.command = MakeBytes(kv::EncodeCommand(command));
      rig.node(id)->Write(std::move(request),
                          [&](const WriteReply& reply) { reasons.push_back(reply.error.reason); });
    }
  }
  ASSERT_TRUE(rig.RunUntil([&] { return reasons.size() == 6; }));
  EXPECT_EQ(reasons, std::vector(6, Reason::kDiskFull));
}

TEST(Node, WritesNeedAMajorityWithSpace) {
  NodeRig rig(15);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  const uint64_t leader = rig.LeaderOf();
  const auto put_with_free_bytes = [&](uint64_t follower, uint64_t bytes) {
    simulation::SimDisk& disk = rig.machine((leader + follower - 1) % 3 + 1).disk();
    disk.SetCapacity(disk.UsedBytes() + bytes);
    rig.world().RunFor(std::chrono::seconds(2));
    return rig.Put(leader, "k", "v").error.reason;
  };
  EXPECT_EQ(put_with_free_bytes(1, 48 << 20), Reason::kNone);
  EXPECT_EQ(put_with_free_bytes(2, 48 << 20), Reason::kDiskFull);
  EXPECT_TRUE(rig.Write(leader, {.operation = kv::Delete{.key = "k"}}).error.ok());
  EXPECT_EQ(put_with_free_bytes(1, 1 << 30), Reason::kNone);
}

TEST(Node, AVoterThatAcknowledgesNothingIsNoPartOfAMajorityWithSpace) {
  for (const bool hangs : {true, false}) {
    NodeRig rig(15);
    rig.StartAll();
    ASSERT_TRUE(rig.AwaitLeader());
    const uint64_t leader = rig.LeaderOf();
    const uint64_t stuck = leader % 3 + 1;
    if (hangs) {
      rig.machine(stuck).disk().Hang();
    } else {
      rig.network().LimitSize(rig.machine(leader).node(), rig.machine(stuck).node(), {5'000});
    }
    ASSERT_TRUE(rig.Put(leader, "k", std::string(10'000, 'v')).error.ok());
    simulation::SimDisk& disk = rig.machine(stuck % 3 + 1).disk();
    disk.SetCapacity(disk.UsedBytes() + (48 << 20));
    rig.world().RunFor(std::chrono::milliseconds(2'500));
    EXPECT_EQ(rig.Put(leader, "k", "v").error.reason, Reason::kDiskFull) << hangs;
    EXPECT_TRUE(rig.Write(leader, {.operation = kv::Delete{.key = "k"}}).error.ok());
  }
}

TEST(Node, ALeaderWithSpaceRewritesNoValuesOnFullFollowers) {
  NodeRig rig(15);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  const uint64_t leader = rig.LeaderOf();
  const auto run = [&](kv::redis::Words words) {
    return rig.Write(leader, {.operation = kv::redis::Call{.commands = {std::move(words)}}})
        .error.reason;
  };
  const std::string large(10'000, 'v');
  ASSERT_EQ(run({"set", "small", "v", "ex", "1000"}), Reason::kNone);
  ASSERT_EQ(run({"set", "large", large, "ex", "1000"}), Reason::kNone);
  for (const uint64_t follower : {leader % 3 + 1, (leader + 1) % 3 + 1}) {
    simulation::SimDisk& disk = rig.machine(follower).disk();
    disk.SetCapacity(disk.UsedBytes() + (48 << 20));
  }
  rig.world().RunFor(std::chrono::seconds(2));
  EXPECT_EQ(run({"expire", "small", "2000"}), Reason::kDiskFull);
  EXPECT_EQ(run({"expire", "large", "500"}), Reason::kDiskFull);
  EXPECT_EQ(run({"srem", "set", large}), Reason::kDiskFull);
  EXPECT_EQ(run({"expire", "small", "500"}), Reason::kNone);
  EXPECT_EQ(run({"del", "large"}), Reason::kNone);
  const kv::redis::Call reads{.commands = std::vector(1'000, kv::redis::Words{"exists", "small"}),
                              .is_transaction = true};
  EXPECT_EQ(rig.Write(leader, {.operation = reads}).error.reason, Reason::kNone);
}

TEST(Node, AFullDiskTakesTheExpiriesThatFreeSpace) {
  NodeRig rig(17, 1, 1);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  const auto run = [&rig](kv::redis::Words words) {
    return rig.Write(1, {.operation = kv::redis::Call{.commands = {std::move(words)}}}).error;
  };
  const auto leave_free = [&rig](uint64_t bytes) {
    simulation::SimDisk& disk = rig.machine(1).disk();
    simulation::SimDiskOptions options = disk.options();
    options.capacity_bytes = disk.UsedBytes() + bytes;
    disk.SetOptions(options);
    rig.world().RunFor(std::chrono::seconds(2));
  };
  ASSERT_TRUE(run({"set", "small", "v"}).ok());
  ASSERT_TRUE(run({"hset", "hash", "f", "v"}).ok());
  ASSERT_TRUE(run({"set", "large", std::string(10'000, 'v')}).ok());
  leave_free(40 << 20);
  EXPECT_TRUE(run({"expire", "large", "1000"}).ok());
  leave_free(10 << 20);
  EXPECT_EQ(run({"expire", "large", "500"}).reason, Reason::kDiskFull);
  for (const kv::redis::Words& words :
       std::vector<kv::redis::Words>{{"expire", "small", "1000"},
                                     {"getex", "small", "ex", "500"},
                                     {"getex", "small"},
                                     {"expire", "small", "900", "lt"},
                                     {"expire", "absent", "900"},
                                     {"pexpire", "hash", "900000"},
                                     {"expireat", "large", "1"}}) {
    EXPECT_TRUE(run(words).ok()) << testing::PrintToString(words);
  }
  for (const kv::redis::Words& words : std::vector<kv::redis::Words>{
           {"expire", "small", "900"}, {"getex", "small", "persist"}, {"expire", "hash", "999"}}) {
    EXPECT_EQ(run(words).reason, Reason::kDiskFull) << testing::PrintToString(words);
  }
  EXPECT_EQ(rig.Get(1, "large"), std::nullopt);
}

TEST(Node, SeveralGroupsShareOneLog) {
  NodeRig rig(10, 3, 3, [](NodeOptions& options) { options.initial_shards = 4; });
  rig.StartAll();
  for (uint64_t shard = 1; shard <= 4; ++shard) ASSERT_TRUE(rig.AwaitLeader(ShardId(shard)));
  for (int i = 0; i < 40; ++i) {
    const WriteReply put = rig.Put(1, "k" + std::to_string(i), std::to_string(i));
    ASSERT_TRUE(put.error.ok()) << put.error.message;
  }
  for (const uint64_t id : {1, 2, 3}) rig.PowerOff(id);
  for (const uint64_t id : {1, 2, 3}) rig.Start(id);
  ASSERT_TRUE(rig.RunUntil([&] { return rig.node(2)->Ready(); }));
  for (int i = 0; i < 40; ++i) {
    EXPECT_EQ(rig.Get(2, "k" + std::to_string(i)), std::to_string(i));
  }
}

TEST(Node, AWriteThatFindsTheDiskFullWhenItIsAppliedWaitsForSpace) {
  NodeRig rig(16, 1, 1, [](NodeOptions& options) { options.space = SpaceLimits(0); });
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  simulation::SimDisk& disk = rig.machine(1).disk();
  simulation::SimDiskOptions full = disk.options();
  full.capacity_bytes = disk.UsedBytes();
  disk.SetOptions(full);
  // The log has room in its segment, the engine has none.
  EXPECT_EQ(rig.Put(1, "k", "v").error.outcome, Outcome::kUnknown);
  EXPECT_EQ(rig.Put(1, "k", "w").error.reason, Reason::kDiskFull);
  ASSERT_EQ(rig.node(1)->Status().replicas.size(), 1u);
  EXPECT_FALSE(rig.node(1)->Status().replicas[0].failed);

  disk.SetOptions({});
  EXPECT_EQ(rig.Get(1, "k"), "v");
}

TEST(Node, AFullLogOfTwoSegmentsReusesOneSoThatDeletesGoOn) {
  constexpr uint64_t kSegment = 256 << 10;
  NodeRig rig(16, 1, 1, [](NodeOptions& options) { options.log.segment_bytes = kSegment; });
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  rig.world().RunFor(std::chrono::seconds(1));
  // A flush fits, but the log leaves half a segment to the engines.
  simulation::SimDisk& disk = rig.machine(1).disk();
  disk.SetCapacity(disk.UsedBytes() + kSegment / 2);
  const kv::Command remove{.operation = kv::Delete{.key = std::string(4000, 'k')}};
  for (int round = 0; round < 3; ++round) {
    Error error;
    for (int i = 0; i < 100 && error.ok(); ++i) error = rig.Write(1, remove).error;
    ASSERT_EQ(error.reason, Reason::kDiskFull);
    ASSERT_EQ(rig.node(1)->Status().log.bytes, 2 * kSegment);
    ASSERT_TRUE(rig.RunUntil([&] { return rig.logged().Count("log_space_returned") > round; }));
    ASSERT_TRUE(rig.Write(1, remove).error.ok());
  }
}

TEST(Node, ANearlyFullDiskCountsAllRepliesThatASessionWouldStore) {
  constexpr uint64_t kReserve = 64 << 20;
  NodeRig rig(16, 1, 1, [](NodeOptions& options) { options.space = SpaceLimits(kReserve); });
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  for (const char* key : {"a", "b", "c"}) {
    ASSERT_TRUE(rig.Put(1, key, std::string(600'000, 'v')).error.ok());
  }
  // This leaves room to write two of those values again between two checks of the disk.
  simulation::SimDisk& disk = rig.machine(1).disk();
  const auto refusal_of = [&](kv::Operation operation) {
    disk.SetCapacity(disk.UsedBytes() + kReserve / 8 * 3 + 8 * 1'600'000);
    rig.RunUntil([] { return false; }, std::chrono::seconds(2));
    return rig.Write(1, {.operation = std::move(operation)}).error.reason;
  };
  const auto multi = [](const std::string& command, std::string_view keys) {
    kv::redis::Call call{.commands = {{"del", "{a}other"}}, .is_transaction = true};
    for (const char key : keys) call.commands.push_back({command, std::string(1, key)});
    return call;
  };
  EXPECT_EQ(refusal_of(kv::BeginTxn{{.call = multi("get", "ab")}}), Reason::kNone);
  EXPECT_EQ(refusal_of(kv::BeginTxn{{.call = multi("get", "abc")}}), Reason::kDiskFull);
  for (const char* command : {"get", "getex"}) {
    EXPECT_EQ(refusal_of(multi(command, "aa")), Reason::kNone) << command;
    EXPECT_EQ(refusal_of(multi(command, "aaa")), Reason::kDiskFull) << command;
  }
}

TEST(Node, AGracefulStopHandsLeadershipOver) {
  NodeRig rig(11);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  const uint64_t leader = rig.LeaderOf();
  ASSERT_TRUE(rig.Put(leader, "k", "v").error.ok());
  bool stopped = false;
  const Duration start = rig.world().now();
  rig.node(leader)->Stop(std::chrono::seconds(10), [&] { stopped = true; });
  const uint64_t survivor = leader == 3 ? 2 : 3;
  EXPECT_TRUE(rig.Put(survivor, "k", "w").error.ok());
  EXPECT_TRUE(rig.RunUntil([&] { return stopped; }));
  EXPECT_LT(rig.world().now() - start, std::chrono::milliseconds(300));
  const WriteReply refused = rig.Put(leader, "k", "x");
  EXPECT_EQ(refused.error.reason, Reason::kShuttingDown);
}

TEST(Node, AStopThatTheDiskFailsEndsAsAnyOtherFailure) {
  NodeRig rig(12, 1, 1);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  ASSERT_TRUE(rig.Put(1, "k", "v").error.ok());
  rig.machine(1).disk().FailNextSync();
  rig.node(1)->Stop(std::chrono::seconds(10), [] {});
  EXPECT_TRUE(rig.RunUntil([&] { return !rig.fatal(1).ok(); }));
}

}  // namespace
}  // namespace flotilla::node
