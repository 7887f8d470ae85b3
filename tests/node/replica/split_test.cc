// A shard becomes two on all its members, whatever happens to them meanwhile.
#include <algorithm>
#include <optional>
#include <string>
#include <vector>

#include "gtest/gtest.h"
#include "node/node.h"
#include "node/peer/envelope.h"
#include "tests/node/node_rig.h"
#include "tests/support/slot_halves.h"

namespace flotilla::node {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;
using tests::kMiddle;
using tests::Lower;
using tests::Upper;

constexpr ShardId kParent(1);
constexpr ShardId kChild(100);

std::optional<ReplicaStatus> StatusOf(NodeRig& rig, uint64_t id, ShardId shard) {
  if (!rig.running(id)) return std::nullopt;
  for (const ReplicaStatus& replica : rig.node(id)->Status().replicas) {
    if (replica.shard == shard) return replica;
  }
  return std::nullopt;
}

// Every machine runs a replica of the shard, as far as its leader's.
bool IsEverywhere(NodeRig& rig, ShardId shard, const std::vector<uint64_t>& machines = {1, 2, 3}) {
  const uint64_t leader = rig.LeaderOf(shard);
  if (leader == 0) return false;
  const LogIndex applied = StatusOf(rig, leader, shard)->raft.applied;
  return std::all_of(machines.begin(), machines.end(), [&](uint64_t id) {
    const auto replica = StatusOf(rig, id, shard);
    return replica.has_value() && replica->raft.applied == applied && !applied.is_none();
  });
}

// Asks the leader for the split until one says that it has happened.
bool SplitInTheMiddle(NodeRig& rig) {
  const auto is_split = [&] {
    const uint64_t leader = rig.LeaderOf(kParent);
    return leader != 0 && StatusOf(rig, leader, kParent)->shard_version == 2;
  };
  for (int attempt = 0; attempt < 100 && !is_split(); ++attempt) {
    if (!rig.AwaitLeader(kParent)) return false;
    std::optional<absl::Status> done;
    rig.node(rig.LeaderOf(kParent))
        ->SplitShard(kParent, {.child = kChild, .at = kMiddle, .shard_version = 1},
                     [&](absl::Status status) { done = std::move(status); });
    rig.RunUntil([&] { return done.has_value(); }, seconds(70));
    rig.RunUntil([] { return false; }, milliseconds(100));
  }
  return is_split();
}

WriteReply PutAt(NodeRig& rig, ShardId shard, const std::string& key, const std::string& value) {
  EXPECT_TRUE(rig.AwaitLeader(shard));
  return rig.Put(rig.LeaderOf(shard), key, value);
}

TEST(NodeSplit, BothHalvesServeOnAllMembers) {
  NodeRig rig(1);
  rig.StartAll();
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(PutAt(rig, kParent, Lower(i), "low").error.ok());
    ASSERT_TRUE(PutAt(rig, kParent, Upper(i), "up").error.ok());
  }
  const uint64_t leader = rig.LeaderOf(kParent);
  ASSERT_TRUE(SplitInTheMiddle(rig));
  ASSERT_TRUE(
      rig.RunUntil([&] { return IsEverywhere(rig, kChild) && IsEverywhere(rig, kParent); }));
  // Nobody had to time out: who led the parent leads the child.
  EXPECT_EQ(rig.LeaderOf(kChild), leader);
  for (uint64_t id = 1; id <= 3; ++id) {
    EXPECT_EQ(rig.Get(id, Lower(7)), "low");
    EXPECT_EQ(rig.Get(id, Upper(7)), "up");
    EXPECT_EQ(StatusOf(rig, id, kChild)->slot_range,
              (sharding::SlotRange{kMiddle, sharding::Slot{16383}}));
    EXPECT_EQ(StatusOf(rig, id, kParent)->slot_range,
              (sharding::SlotRange{sharding::Slot{0}, sharding::Slot{8191}}));
  }
  EXPECT_TRUE(PutAt(rig, kChild, Upper(), "new").error.ok());
  EXPECT_TRUE(PutAt(rig, kParent, Lower(), "new").error.ok());
  EXPECT_EQ(rig.Get(2, Upper()), "new");
  EXPECT_EQ(rig.Get(2, Upper(1)), "up");
}

TEST(NodeSplit, WaitsUntilAMajorityHasRoomToRewriteTheShard) {
  NodeRig rig(1);
  rig.StartAll();
  ASSERT_TRUE(PutAt(rig, kParent, Lower(), std::string(600'000, 'v')).error.ok());
  const auto splits_with_room = [&](uint64_t bytes) {
    for (const uint64_t id : {1, 2}) {
      simulation::SimDisk& disk = rig.machine(id).disk();
      disk.SetCapacity(disk.UsedBytes() + NodeOptions().space.copies + bytes);
    }
    return rig.RunUntil([&] { return rig.LeaderOf(kChild) != 0; }, seconds(5));
  };
  // The nodes first release their logs, which makes more room.
  for (int i = 0; i < 2; ++i) ASSERT_FALSE(splits_with_room(0));
  rig.node(rig.LeaderOf())
      ->SplitShard(kParent, {.child = kChild, .at = kMiddle, .shard_version = 1},
                   [](const absl::Status&) {});
  EXPECT_FALSE(splits_with_room(300'000));
  EXPECT_TRUE(splits_with_room(3'000'000));
}

TEST(NodeSplit, AStoppingLeaderPrefersAMemberThatHasFinishedTheSplit) {
  for (const uint64_t offset : {0, 1}) {
    NodeRig rig(1);
    rig.StartAll();
    ASSERT_TRUE(rig.RunUntil([&] { return IsEverywhere(rig, kParent); }));
    const uint64_t leader = rig.LeaderOf();
    const uint64_t slow = (leader + offset) % 3 + 1;
    rig.sequences(slow).Hold(SequenceSource::Use::kApply);
    ASSERT_TRUE(SplitInTheMiddle(rig));
    rig.RunUntil([] { return false; }, milliseconds(500));
    rig.node(leader)->Stop(seconds(5), [] {});
    ASSERT_TRUE(rig.RunUntil([&] { return rig.LeaderOf() != 0 && rig.LeaderOf() != leader; }));
    EXPECT_NE(rig.LeaderOf(), slow);
  }
}

// The leader has just applied a split, which the member `slow_` has only logged.
class HandOverAtSplit : public ::testing::Test {
 protected:
  void SetUp() override {
    rig_.StartAll();
    ASSERT_TRUE(rig_.RunUntil([&] { return IsEverywhere(rig_, kParent); }));
    leader_ = rig_.LeaderOf();
    slow_ = leader_ % 3 + 1;
    rig_.sequences(slow_).Hold(SequenceSource::Use::kApply);
    rig_.node(leader_)->SplitShard(kParent, {.child = kChild, .at = kMiddle, .shard_version = 1},
                                   [](const absl::Status&) {});
    ASSERT_TRUE(
        rig_.RunUntil([&] { return StatusOf(rig_, leader_, kParent)->shard_version == 2; }));
  }

  // Sends the balancer's order, and returns whether the slow member becomes the leader.
  bool HandsOver() {
    rig_.world().RunFor(milliseconds(500));
    const Term term = StatusOf(rig_, leader_, kParent)->raft.term;
    EnvelopeWriter envelope;
    envelope.Add(ShardOrder{kParent, HandOver{term, NodeId(slow_)}}, MonoTime());
    rig_.node(leader_)->OnPeerMessage(NodeId(slow_), PeerChannel::kUrgent, envelope.Take());
    return rig_.RunUntil([&] { return rig_.LeaderOf() == slow_; }, milliseconds(500));
  }

  NodeRig rig_{1};
  uint64_t leader_ = 0;
  uint64_t slow_ = 0;
};

TEST_F(HandOverAtSplit, WaitsUntilTheSuccessorHasFinishedTheSplit) {
  EXPECT_FALSE(HandsOver());
  rig_.sequences(slow_).Release(SequenceSource::Use::kApply);
  EXPECT_TRUE(HandsOver());
}

TEST_F(HandOverAtSplit, DoesNotWaitIfTheLeaderIsStuckAtTheSplitToo) {
  rig_.sequences(leader_).Hold(SequenceSource::Use::kApply);
  ASSERT_TRUE(HandsOver());
  rig_.sequences(slow_).Release(SequenceSource::Use::kApply);
  EXPECT_TRUE(rig_.Put(slow_, Lower(), "v").error.ok());
}

TEST(NodeSplit, IsRefusedByWhomItCannotBe) {
  NodeRig rig(2);
  rig.StartAll();
  ASSERT_TRUE(rig.RunUntil([&] { return IsEverywhere(rig, kParent); }));
  const auto split = [&](uint64_t id, ShardId shard, uint16_t at, uint64_t version) {
    std::optional<absl::Status> done;
    rig.node(id)->SplitShard(shard,
                             {.child = kChild, .at = sharding::Slot{at}, .shard_version = version},
                             [&](absl::Status status) { done = std::move(status); });
    EXPECT_TRUE(done.has_value());
    return done.value_or(absl::OkStatus()).code();
  };
  const uint64_t leader = rig.LeaderOf();
  EXPECT_EQ(split(leader, ShardId(9), 8192, 1), absl::StatusCode::kNotFound);
  EXPECT_EQ(split(leader, kParent, 8192, 3), absl::StatusCode::kFailedPrecondition);
  EXPECT_EQ(split(leader, kParent, 0, 1), absl::StatusCode::kInvalidArgument);
  std::optional<absl::Status> of_itself;
  rig.node(leader)->SplitShard(kParent, {.child = kParent, .at = kMiddle, .shard_version = 1},
                               [&](absl::Status status) { of_itself = std::move(status); });
  EXPECT_TRUE(of_itself.has_value() && absl::IsInvalidArgument(*of_itself));
  EXPECT_EQ(split(leader == 1 ? 2 : 1, kParent, 8192, 1), absl::StatusCode::kFailedPrecondition);
}

// Splits while something is written all the time; returns how much was.
int SplitUnderLoad(NodeRig& rig) {
  EXPECT_TRUE(rig.RunUntil([&] { return IsEverywhere(rig, kParent); }));
  std::optional<absl::Status> done;
  rig.node(rig.LeaderOf())
      ->SplitShard(kParent, {.child = kChild, .at = kMiddle, .shard_version = 1},
                   [&](absl::Status status) { done = std::move(status); });
  int written = 0;
  for (; !done.has_value(); ++written) {
    EXPECT_TRUE(PutAt(rig, kParent, Lower(written), "low").error.ok());
    const WriteReply upper = PutAt(rig, kParent, Upper(written), "up");
    // It may have met with the split itself.
    if (!upper.error.ok() || upper.result.code != kv::ResultCode::kOk) break;
  }
  EXPECT_TRUE(rig.RunUntil([&] { return IsEverywhere(rig, kChild) && done.has_value(); }));
  EXPECT_TRUE(done->ok()) << *done;
  EXPECT_GT(written, 3);
  return written;
}

void ExpectAllIsThere(NodeRig& rig, int written) {
  for (uint64_t id = 1; id <= 3; ++id) {
    for (int i = 0; i < written; ++i) {
      EXPECT_EQ(rig.Get(id, Lower(i)), "low") << "node " << id << ", row " << i;
      EXPECT_EQ(rig.Get(id, Upper(i)), "up") << "node " << id << ", row " << i;
    }
  }
}

TEST(NodeSplit, ADraftOfTheChildGoesAlongWithTheState) {
  NodeRig rig(8);
  rig.StartAll();
  const int written = SplitUnderLoad(rig);
  EXPECT_EQ(rig.logged().Count("shard_split made_of=a draft"), 3);
  ExpectAllIsThere(rig, written);
  for (uint64_t id = 1; id <= 3; ++id) rig.PowerOff(id);
  for (uint64_t id = 1; id <= 3; ++id) rig.Start(id);
  ASSERT_TRUE(rig.RunUntil([&] { return IsEverywhere(rig, kChild); }));
  ExpectAllIsThere(rig, written);
}

TEST(NodeSplit, WhoLeadsTheParentLeadsTheChildWithoutAnElection) {
  NodeRig rig(8);
  rig.StartAll();
  SplitUnderLoad(rig);
  const uint64_t leader = rig.LeaderOf(kChild);
  ASSERT_EQ(leader, rig.LeaderOf(kParent));
  EXPECT_EQ(StatusOf(rig, leader, kChild)->raft.term, StatusOf(rig, leader, kParent)->raft.term);
}

TEST(NodeSplit, WithoutADraftTheStateIsCopied) {
  NodeRig rig(8, 3, 3, [](NodeOptions& options) { options.child_draft_bytes = 0; });
  rig.StartAll();
  const int written = SplitUnderLoad(rig);
  EXPECT_EQ(rig.logged().Count("shard_split made_of=the state"), 3);
  ExpectAllIsThere(rig, written);
}

class SplitOnSlowDisks : public testing::Test {
 protected:
  // Returns when the first round of the preparation has ended.
  void SetUp() override {
    rig_.StartAll();
    ASSERT_TRUE(rig_.RunUntil([&] { return IsEverywhere(rig_, kParent); }));
    leader_ = rig_.LeaderOf();
    ASSERT_TRUE(Put().ok());
    rig_.DelayFlushes(seconds(3));
    ASSERT_TRUE(Put().ok());
    rig_.node(leader_)->SplitShard(kParent, {.child = kChild, .at = kMiddle, .shard_version = 1},
                                   [this](absl::Status status) { done_ = std::move(status); });
    WriteUntilDelayed(1);
  }

  Error Put(Duration timeout = milliseconds(900)) {
    return rig_.Write(leader_, PutCommand(Lower(), "value"), timeout).error;
  }
  void WriteUntilDelayed(int times) {
    const auto is_delayed = [&] { return rig_.logged().Count("shard_split_delayed") == times; };
    for (int put = 0; put < 100; ++put) {
      ASSERT_TRUE(Put().ok());
      if (rig_.RunUntil(is_delayed, milliseconds(200))) return;
    }
    FAIL() << "the split is not delayed";
  }

  NodeRig rig_{8};
  uint64_t leader_ = 0;
  std::optional<absl::Status> done_;
};

TEST_F(SplitOnSlowDisks, HoldsNoWritesWhileTheFlushesGetShorter) {
  rig_.DelayFlushes(milliseconds(1200));
  ASSERT_TRUE(Put().ok());
  WriteUntilDelayed(2);
  EXPECT_TRUE(Put().ok());
  ASSERT_TRUE(rig_.RunUntil([&] { return done_.has_value() && IsEverywhere(rig_, kChild); }));
  EXPECT_TRUE(done_->ok()) << *done_;
  EXPECT_EQ(rig_.logged().Count("shard_split made_of=the state"), 3);
}

TEST_F(SplitOnSlowDisks, HoldsWritesButNoRenewalsIfTheFlushesStayLong) {
  WriteUntilDelayed(2);
  EXPECT_EQ(Put().reason, Reason::kDeadlineExceeded);
  const kv::Command renewal{.operation = kv::RenewLease{.lease = {.number = 1}}};
  EXPECT_EQ(rig_.Write(leader_, renewal, milliseconds(100)).result.code,
            kv::ResultCode::kLeaseNotFound);
  ASSERT_TRUE(rig_.RunUntil([&] { return done_.has_value() && IsEverywhere(rig_, kChild); }));
  EXPECT_TRUE(Put().ok());
}

TEST_F(SplitOnSlowDisks, TheSplitFailsAndWritesResumeIfTheLastFlushNeverEnds) {
  WriteUntilDelayed(2);
  rig_.DelayFlushes(std::chrono::hours(1));
  EXPECT_TRUE(Put(seconds(11)).ok());
  ASSERT_TRUE(done_.has_value());
  EXPECT_TRUE(absl::IsUnavailable(*done_)) << *done_;
  EXPECT_EQ(rig_.logged().Count("shard_split"), 0);
}

TEST_F(SplitOnSlowDisks, TheSplitComesBeforeTheWritesThatWereHeld) {
  WriteUntilDelayed(2);
  ASSERT_TRUE(rig_.Write(leader_, PutCommand(Upper(), "held"), seconds(20)).error.ok());
  EXPECT_TRUE(done_.has_value());
}

// A leader that dies before it proposes the split leaves nothing behind.
TEST(NodeSplit, ADraftThatNobodyAsksForAnyMoreGoes) {
  NodeRig rig(8);
  rig.StartAll();
  ASSERT_TRUE(rig.RunUntil([&] { return IsEverywhere(rig, kParent); }));
  const uint64_t leader = rig.LeaderOf();
  const uint64_t follower = leader % 3 + 1;
  const uint64_t other = follower % 3 + 1;
  // A majority waits a second for the third.
  rig.sequences(other).Hold(SequenceSource::Use::kBulk);
  rig.node(leader)->SplitShard(kParent, {.child = kChild, .at = kMiddle, .shard_version = 1},
                               [](const absl::Status&) {});
  const auto drafts = [&] {
    return rig.machine(follower).disk().FilesBelow("/data/shards/" + ToString(kChild)).size();
  };
  ASSERT_TRUE(rig.RunUntil([&] { return drafts() > 0; }));
  rig.Kill(leader);
  EXPECT_TRUE(rig.RunUntil([&] { return drafts() == 0; }));
  EXPECT_EQ(StatusOf(rig, follower, kChild), std::nullopt);
  rig.sequences(other).Release(SequenceSource::Use::kBulk);
  rig.Start(leader);
  EXPECT_TRUE(SplitInTheMiddle(rig));
}

TEST(NodeSplit, ADraftGoesWithItsReplica) {
  NodeRig rig(8);
  rig.StartAll();
  ASSERT_TRUE(rig.RunUntil([&] { return IsEverywhere(rig, kParent); }));
  const uint64_t leader = rig.LeaderOf();
  // A leader changes no members before it has committed an entry.
  ASSERT_TRUE(rig.Put(leader, "k", "v").error.ok());
  const uint64_t removed = leader % 3 + 1;
  rig.sequences(removed % 3 + 1).Hold(SequenceSource::Use::kBulk);
  rig.node(leader)->SplitShard(kParent, {.child = kChild, .at = kMiddle, .shard_version = 1},
                               [](const absl::Status&) {});
  const auto drafts = [&] {
    return rig.machine(removed).disk().FilesBelow("/data/shards/" + ToString(kChild)).size();
  };
  ASSERT_TRUE(rig.RunUntil([&] { return drafts() > 0; }));
  rig.node(leader)->ChangeMembership(kParent, {.remove = {NodeId(removed)}},
                                     [](const absl::Status&) {});
  ASSERT_TRUE(rig.RunUntil([&] { return !StatusOf(rig, removed, kParent).has_value(); },
                           milliseconds(900)));
  EXPECT_TRUE(rig.RunUntil([&] { return drafts() == 0; }));
}

TEST(NodeSplit, AMemberThatWasAwayMakesItsHalfFromTheLog) {
  NodeRig rig(3);
  rig.StartAll();
  ASSERT_TRUE(PutAt(rig, kParent, Upper(), "up").error.ok());
  const uint64_t away = rig.LeaderOf() == 1 ? 2 : 1;
  rig.Kill(away);
  ASSERT_TRUE(SplitInTheMiddle(rig));
  ASSERT_TRUE(PutAt(rig, kChild, Upper(1), "later").error.ok());
  rig.Start(away);
  ASSERT_TRUE(rig.RunUntil([&] { return IsEverywhere(rig, kChild); }));
  EXPECT_EQ(rig.Get(away, Upper()), "up");
  EXPECT_EQ(rig.Get(away, Upper(1)), "later");
}

TEST(NodeSplit, AMemberThatJumpedOverItGetsASnapshotOfTheChild) {
  NodeRig rig(4, 3, 3, [](NodeOptions& options) {
    options.flush_log_entries = 10;
    options.compact_log_entries = 5;
    options.raft.entry_cache_bytes = 4096;
  });
  rig.StartAll();
  ASSERT_TRUE(PutAt(rig, kParent, Upper(), "up").error.ok());
  const uint64_t away = rig.LeaderOf() == 1 ? 2 : 1;
  rig.Kill(away);
  ASSERT_TRUE(SplitInTheMiddle(rig));
  for (int i = 0; i < 100; ++i) {
    ASSERT_TRUE(PutAt(rig, kParent, Lower(i), "low").error.ok());
  }
  rig.Start(away);
  ASSERT_TRUE(
      rig.RunUntil([&] { return IsEverywhere(rig, kChild) && IsEverywhere(rig, kParent); }));
  EXPECT_EQ(rig.Get(away, Upper()), "up");
  EXPECT_EQ(rig.Get(away, Lower(99)), "low");
}

// What it has of the child's data would be swept away, and all of it sent by another node.
TEST(NodeSplit, AParentThatStoppedForAWhileIsWaitedFor) {
  NodeRig rig(8);
  rig.StartAll();
  ASSERT_TRUE(PutAt(rig, kParent, Upper(), "up").error.ok());
  ASSERT_TRUE(rig.RunUntil([&] { return IsEverywhere(rig, kParent); }));
  const uint64_t stopped = rig.LeaderOf() == 1 ? 2 : 1;
  rig.FailEngines(stopped, absl::UnavailableError("a compaction found no space"));
  ASSERT_TRUE(PutAt(rig, kParent, Upper(), "newer").error.ok());
  ASSERT_TRUE(rig.RunUntil([&] { return StatusOf(rig, stopped, kParent)->failed; }));
  ASSERT_TRUE(SplitInTheMiddle(rig));
  ASSERT_TRUE(PutAt(rig, kChild, Upper(1), "later").error.ok());
  rig.RunUntil([] { return false; }, seconds(20));
  EXPECT_FALSE(StatusOf(rig, stopped, kChild).has_value());
  rig.FailEngines(stopped, absl::OkStatus());
  ASSERT_TRUE(rig.RunUntil([&] { return IsEverywhere(rig, kChild); }, seconds(60)));
  EXPECT_EQ(rig.Get(stopped, Upper()), "newer");
  EXPECT_EQ(rig.Get(stopped, Upper(1)), "later");
}

// A snapshot of the large value takes two seconds.
class SlowSnapshotsAtSplit : public testing::Test {
 protected:
  void SetUp() override {
    rig_.StartAll();
    ASSERT_TRUE(PutAt(rig_, kParent, Upper(), large_).error.ok());
    ASSERT_TRUE(rig_.RunUntil([&] { return IsEverywhere(rig_, kParent); }));
    rig_.world().RunFor(seconds(3));
    leader_ = rig_.LeaderOf();
    second_ = leader_ % 3 + 1;
    third_ = second_ % 3 + 1;
  }

  raft::RaftStatus RaftOf(uint64_t id, ShardId shard = kParent) {
    return StatusOf(rig_, id, shard).value_or(ReplicaStatus()).raft;
  }
  void Block(uint64_t from, uint64_t to, bool blocked) {
    rig_.network().Block(rig_.machine(from).node(), rig_.machine(to).node(), blocked);
  }
  void PutMany() {
    for (int i = 0; i < 40; ++i) ASSERT_TRUE(PutAt(rig_, kParent, Lower(i), "low").error.ok());
  }

  NodeRig rig_{9, 3, 3, [](NodeOptions& options) {
                 options.flush_log_entries = 10;
                 options.compact_log_entries = 5;
                 options.raft.entry_cache_bytes = 4096;
                 options.snapshot_chunk_bytes = 10'000;
                 options.snapshot_bytes_per_second = 100'000;
               }};
  const std::string large_ = std::string(200'000, 'v');
  uint64_t leader_ = 0;
  uint64_t second_ = 0;
  uint64_t third_ = 0;
};

TEST_F(SlowSnapshotsAtSplit, AMemberThatAcknowledgedTheSplitMakesTheChildBeforeASnapshot) {
  rig_.Kill(third_);
  rig_.world().RunFor(seconds(15));
  PutMany();
  // The second member acknowledges the split and later entries, but never hears of their commit.
  const LogIndex split = RaftOf(leader_).last_index.next();
  rig_.node(leader_)->SplitShard(kParent, {.child = kChild, .at = kMiddle, .shard_version = 1},
                                 [](const absl::Status&) {});
  ASSERT_TRUE(rig_.RunUntil([&] { return RaftOf(leader_).last_index == split; }));
  rig_.network().SetLink(rig_.machine(second_).node(), rig_.machine(leader_).node(),
                         {.delay_min = milliseconds(200)});
  for (int i = 0; i < 15; ++i) rig_.Write(leader_, PutCommand(Lower(), "next"), milliseconds(10));
  const LogIndex last = RaftOf(second_).last_index;
  ASSERT_GT(last.value(), split.value() + 10);
  Block(leader_, second_, true);
  ASSERT_TRUE(rig_.RunUntil([&] { return RaftOf(leader_).applied >= last; }));
  ASSERT_LT(RaftOf(second_).commit, split);
  rig_.Kill(second_);
  Block(leader_, second_, false);
  rig_.world().RunFor(milliseconds(200));

  // The third member skips the split, and the leader dies before it has sent the child.
  rig_.Start(third_);
  ASSERT_TRUE(rig_.RunUntil([&] { return RaftOf(third_).applied > split; }));
  PutMany();
  ASSERT_TRUE(RaftOf(third_, kChild).applied.is_none());
  rig_.Kill(leader_);
  rig_.Start(second_);
  const int snapshots = rig_.logged().Count("snapshot_installed");
  ASSERT_TRUE(rig_.RunUntil([&] {
    return IsEverywhere(rig_, kChild, {second_, third_}) &&
           IsEverywhere(rig_, kParent, {second_, third_});
  }));
  EXPECT_GE(rig_.logged().Count("snapshot_installed"), snapshots + 2);
  EXPECT_EQ(rig_.Get(third_, Upper()), large_);
}

TEST_F(SlowSnapshotsAtSplit, AParentThatResumesFillsTheEmptyChildAndKeepsItsVote) {
  rig_.FailEngines(third_, absl::DataLossError("a read has failed"));
  ASSERT_TRUE(PutAt(rig_, kParent, Lower(), "low").error.ok());
  ASSERT_TRUE(rig_.RunUntil([&] { return StatusOf(rig_, third_, kParent)->failed; }));
  ASSERT_TRUE(SplitInTheMiddle(rig_));
  ASSERT_TRUE(PutAt(rig_, kParent, Lower(), "newer").error.ok());
  ASSERT_TRUE(rig_.RunUntil([&] { return StatusOf(rig_, third_, kChild).has_value(); }));
  rig_.Kill(leader_);
  ASSERT_TRUE(rig_.RunUntil([&] { return rig_.LeaderOf(kChild) == second_; }));
  rig_.Kill(second_);
  const raft::RaftStatus empty = RaftOf(third_, kChild);
  ASSERT_TRUE(empty.applied.is_none());
  ASSERT_EQ(empty.vote, ReplicaId(second_));

  rig_.FailEngines(third_, absl::OkStatus());
  ASSERT_TRUE(
      rig_.RunUntil([&] { return !RaftOf(third_, kChild).applied.is_none(); }, seconds(60)));
  EXPECT_EQ(RaftOf(third_, kChild).term, empty.term);
  EXPECT_EQ(RaftOf(third_, kChild).vote, empty.vote);
  rig_.Start(leader_);
  ASSERT_TRUE(rig_.AwaitLeader(kChild));
  EXPECT_EQ(rig_.Get(third_, Upper()), large_);
}

TEST(NodeSplit, WhatIsNotOwnedGoesByItself) {
  NodeRig rig(5);
  rig.StartAll();
  for (int i = 0; i < 50; ++i) {
    ASSERT_TRUE(PutAt(rig, kParent, "k" + std::to_string(i), std::string(1000, 'v')).error.ok());
  }
  ASSERT_TRUE(rig.RunUntil([&] { return IsEverywhere(rig, kParent); }));
  ASSERT_TRUE(SplitInTheMiddle(rig));
  const auto bytes = [&](ShardId shard) {
    uint64_t most = 0;
    for (uint64_t id = 1; id <= 3; ++id) {
      const auto replica = StatusOf(rig, id, shard);
      most = std::max(most, replica.has_value() ? replica->engine_bytes : UINT64_MAX);
    }
    return most;
  };
  EXPECT_TRUE(rig.RunUntil([&] { return bytes(kParent) < 40'000 && bytes(kChild) < 40'000; }));
}

TEST(NodeSplit, ASecondSplitOfEitherHalf) {
  NodeRig rig(6);
  rig.StartAll();
  ASSERT_TRUE(PutAt(rig, kParent, Upper(), "up").error.ok());
  ASSERT_TRUE(SplitInTheMiddle(rig));
  ASSERT_TRUE(rig.RunUntil([&] { return IsEverywhere(rig, kChild); }));
  for (const auto& [shard, child, at] :
       {std::tuple(kParent, ShardId(101), 4096), std::tuple(kChild, ShardId(102), 12288)}) {
    std::optional<absl::Status> done;
    rig.node(rig.LeaderOf(shard))
        ->SplitShard(
            shard,
            {.child = child, .at = sharding::Slot{static_cast<uint16_t>(at)}, .shard_version = 2},
            [&](absl::Status status) { done = std::move(status); });
    ASSERT_TRUE(rig.RunUntil([&] { return done.has_value(); }));
    EXPECT_TRUE(done->ok()) << *done;
    EXPECT_TRUE(rig.RunUntil([&] { return IsEverywhere(rig, child); }));
  }
  EXPECT_EQ(rig.node(1)->ShardMap().size(), 4u);
  EXPECT_EQ(rig.Get(1, Upper()), "up");
}

// The power of one machine, or of all, fails at any moment of the split.
TEST(NodeSplit, SurvivesPowerCutsAtEveryMoment) {
  for (int victims = 1; victims <= 3; victims += 2) {
    bool over = false;
    for (int event = 0; !over; event += 7) {
      NodeRig rig(7, 3, 3, [](NodeOptions& options) { options.tick = milliseconds(20); });
      rig.StartAll();
      for (int i = 0; i < 3; ++i) {
        ASSERT_TRUE(PutAt(rig, kParent, Upper(i), "up").error.ok());
        ASSERT_TRUE(PutAt(rig, kParent, Lower(i), "low").error.ok());
      }
      const uint64_t leader = rig.LeaderOf();
      std::optional<absl::Status> done;
      rig.node(leader)->SplitShard(kParent, {.child = kChild, .at = kMiddle, .shard_version = 1},
                                   [&](absl::Status status) { done = std::move(status); });
      for (int i = 0; i < event && !over; ++i) {
        rig.world().Step();
        over = IsEverywhere(rig, kChild) && done.has_value();
      }
      for (int i = 0; i < victims; ++i) rig.PowerOff((leader + i - 1) % 3 + 1);
      for (int i = 0; i < victims; ++i) rig.Start((leader + i - 1) % 3 + 1);
      ASSERT_TRUE(SplitInTheMiddle(rig)) << victims << " at event " << event;
      ASSERT_TRUE(rig.RunUntil([&] {
        return IsEverywhere(rig, kChild) && IsEverywhere(rig, kParent);
      })) << victims
          << " at event " << event;
      for (int i = 0; i < 3; ++i) {
        EXPECT_EQ(rig.Get(1, Upper(i)), "up") << victims << " at event " << event;
        EXPECT_EQ(rig.Get(1, Lower(i)), "low") << victims << " at event " << event;
      }
    }
  }
}

}  // namespace
}  // namespace flotilla::node
