// How a member that needs what the log no longer has is sent a snapshot: that it arrives whatever
// happens meanwhile, and that nothing is left of it.
#include <algorithm>
#include <string>
#include <vector>

#include "node/node.h"
#include "tests/node/replica/snapshot_rig.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

TEST(Snapshot, AFollowerThatMissedTheLogIsSentASnapshot) {
  NodeRig rig(8, 3, 3, TinyLog);
  const uint64_t follower = LeaveAFollowerBehind(rig);
  rig.Start(follower);
  ASSERT_TRUE(rig.RunUntil([&] { return rig.Converged(); }));
  EXPECT_GT(rig.node(follower)->Status().replicas.at(0).raft.first_index, LogIndex(100));
  EXPECT_EQ(rig.Get(follower, "k299"), std::string(50, 'x'));
  EXPECT_EQ(rig.Get(follower, "k0"), std::string(50, 'x'));
  // What was installed is what a restart finds.
  rig.PowerOff(follower);
  rig.Start(follower);
  ASSERT_TRUE(rig.RunUntil([&] { return rig.Converged(); }));
  EXPECT_EQ(rig.Get(follower, "k0"), std::string(50, 'x'));
}

TEST(Snapshot, ASnapshotThatTakesLongToReadIsNotGivenUp) {
  NodeRig rig(8, 3, 3, [](NodeOptions& options) {
    TinyLog(options);
    options.snapshot_chunk_bytes = 1 << 20;
  });
  const uint64_t follower = LeaveAFollowerBehind(rig);
  const auto set_reading_time = [&](Duration mean) {
    for (const uint64_t id : {1, 2, 3}) {
      simulation::SimDiskOptions options = rig.machine(id).disk().options();
      options.read_latency_mean = mean;
      if (id != follower) rig.machine(id).disk().SetOptions(options);
    }
  };
  set_reading_time(std::chrono::seconds(30));
  rig.Start(follower);
  const auto applied = [&] { return rig.node(follower)->Status().replicas.at(0).raft.applied; };
  ASSERT_TRUE(rig.RunUntil([&] { return applied() > LogIndex(100); }, std::chrono::minutes(20)));
  set_reading_time(Duration(0));
  EXPECT_TRUE(rig.RunUntil([&] { return rig.Converged(); }, std::chrono::minutes(2)));
}

// Found by the simulator: a leader whose state had gone bad tried for ever to send it.
TEST(Snapshot, ALeaderThatCannotReadItsStateForASnapshotIsRepairedByAnother) {
  NodeRig rig(8, 3, 3, TinyLog);
  const uint64_t follower = LeaveAFollowerBehind(rig);
  const uint64_t leader = rig.LeaderOf();
  simulation::SimDisk& disk = rig.machine(leader).disk();
  for (const std::string& path : disk.FilesBelow("/data/shards")) {
    ASSERT_TRUE(disk.FlipBit(path, 100, 0).ok());
  }
  rig.Start(follower);
  EXPECT_TRUE(rig.RunUntil([&] { return rig.Converged(); }, std::chrono::minutes(2)));
  EXPECT_GT(disk.counts().changed, 0u);
}

// Found by the simulator: the sender went on from where the receiver had been before.
TEST(Snapshot, ASnapshotBeginsAgainWhenItsReceiverIsRestarted) {
  for (const int ms : {5, 20, 50, 100, 200}) {
    NodeRig rig(8, 3, 3, TinyLog);
    const uint64_t follower = LeaveAFollowerBehind(rig);
    rig.network().SetAllLinks({.delay_mean = std::chrono::milliseconds(5)});
    const size_t generations = ShardDirs(rig, follower).size();
    rig.Start(follower);
    ASSERT_TRUE(rig.RunUntil([&] { return ShardDirs(rig, follower).size() > generations; }));
    rig.world().RunFor(std::chrono::milliseconds(ms));
    rig.Kill(follower);
    rig.Start(follower);
    EXPECT_TRUE(rig.RunUntil([&] { return rig.Converged(); })) << ms;
  }
}

TEST(Snapshot, ACheckpointForASilentPeerIsKeptForAWhileAndThenRemoved) {
  NodeRig rig(8, 3, 3, [](NodeOptions& options) {
    TinyLog(options);
    options.snapshot_keep = std::chrono::seconds(10);
  });
  const uint64_t follower = LeaveAFollowerBehind(rig);
  const uint64_t leader = rig.LeaderOf();
  rig.Start(follower);
  ASSERT_TRUE(rig.RunUntil([&] { return HasCheckpoint(rig, leader); }));
  rig.PowerOff(follower);
  rig.world().RunFor(std::chrono::seconds(20));
  EXPECT_TRUE(HasCheckpoint(rig, leader));
  rig.world().RunFor(std::chrono::seconds(10));
  EXPECT_FALSE(HasCheckpoint(rig, leader));
}

// Found by the simulator: cancelled moves kept those behind them waiting for 15 seconds each.
TEST(Snapshot, WhatIsForAMemberThatWasRemovedEndsAtOnce) {
  NodeRig rig(8, 3, 3, TinyLog);
  const uint64_t follower = LeaveAFollowerBehind(rig);
  const uint64_t leader = rig.LeaderOf();
  rig.Start(follower);
  ASSERT_TRUE(rig.RunUntil([&] { return HasCheckpoint(rig, leader); }));
  rig.PowerOff(follower);
  absl::Status removed = absl::UnknownError("not yet");
  rig.node(leader)->ChangeMembership(ShardId(1), {.remove = {NodeId(follower)}},
                                     [&](const absl::Status& status) { removed = status; });
  ASSERT_TRUE(rig.RunUntil([&] { return removed.ok(); }));
  rig.world().RunFor(std::chrono::seconds(1));
  EXPECT_FALSE(HasCheckpoint(rig, leader));
}

// Found by the simulator: nobody heard of the checkpoint any more, and it stayed until a restart.
TEST(Snapshot, ACheckpointOfAReplicaThatIsRemovedMeanwhileLeavesNothing) {
  NodeRig rig(8, 4, 3, TinyLog);
  const uint64_t follower = LeaveAFollowerBehind(rig);
  const uint64_t leader = rig.LeaderOf();
  const auto change = [&](uint64_t by, const raft::ConfigurationChange& what) {
    absl::Status changed = absl::UnknownError("not yet");
    rig.node(by)->ChangeMembership(ShardId(1), what,
                                   [&](const absl::Status& status) { changed = status; });
    return rig.RunUntil([&] { return changed.ok(); });
  };
  ASSERT_TRUE(change(leader, {.add_learners = {NodeId(4)}}));
  ASSERT_TRUE(rig.RunUntil([&] { return change(leader, {.add_voters = {NodeId(4)}}); }));
  rig.Start(follower);
  ASSERT_TRUE(rig.RunUntil([&] { return HasCheckpoint(rig, leader); }));
  // Whoever gives it up has it removed in the background, which is busy.
  rig.sequences(leader).Hold(SequenceSource::Use::kBulk);
  rig.node(leader)->TransferLeadership(ShardId(1), NodeId(4), [](const absl::Status&) {});
  ASSERT_TRUE(rig.RunUntil([&] { return rig.LeaderOf() == 4; }));
  ASSERT_TRUE(rig.Put(4, "k", "v").error.ok());
  ASSERT_TRUE(change(4, {.remove = {NodeId(leader)}}));
  ASSERT_TRUE(rig.RunUntil([&] { return rig.node(leader)->Status().replicas.empty(); }));
  rig.sequences(leader).Release(SequenceSource::Use::kBulk);
  const simulation::SimDisk& disk = rig.machine(leader).disk();
  EXPECT_TRUE(rig.RunUntil([&] { return disk.FilesBelow("/data/shards/1").empty(); }));
}

TEST(Snapshot, AReceivedSnapshotThatIsNotInstalledLeavesNothing) {
  NodeRig rig(8, 3, 3, TinyLog);
  const uint64_t follower = LeaveAFollowerBehind(rig);
  const size_t generations = ShardDirs(rig, follower).size();
  rig.Start(follower);
  ASSERT_TRUE(rig.RunUntil([&] { return ShardDirs(rig, follower).size() > generations; }));
  // The next leader offers a snapshot of its own.
  rig.Kill(rig.LeaderOf());
  ASSERT_TRUE(rig.AwaitLeader());
  ASSERT_TRUE(rig.RunUntil([&] { return rig.Converged(); }));
  rig.world().RunFor(std::chrono::seconds(1));
  EXPECT_EQ(ShardDirs(rig, follower).size(), 1u);
}

TEST(Snapshot, ASnapshotThatCannotBeInstalledLeavesNothing) {
  NodeRig rig(8, 3, 3, TinyLog);
  const uint64_t follower = LeaveAFollowerBehind(rig);
  const size_t generations = ShardDirs(rig, follower).size();
  rig.Start(follower);
  simulation::SimDisk& disk = rig.machine(follower).disk();
  ASSERT_TRUE(rig.RunUntil([&] { return ShardDirs(rig, follower).size() > generations; }));
  // The fault must hit the snapshot. A failed write to the log would stop the node.
  disk.WatchWrites([&disk](const std::string& path, uint64_t, std::string_view) {
    if (path.starts_with("/data/shards/1/") && disk.counts().write_errors == 0)
      disk.FailNextWrite();
  });
  ASSERT_TRUE(rig.RunUntil([&] { return rig.Converged(); }));
  EXPECT_EQ(disk.counts().write_errors, 1u);
  rig.world().RunFor(std::chrono::seconds(1));
  EXPECT_EQ(ShardDirs(rig, follower).size(), 1u);
}
}  // namespace
}  // namespace flotilla::node
