// Whole nodes whose disks hang or are slow.
#include <memory>
#include <optional>
#include <string>

#include "gtest/gtest.h"
#include "kv/cluster_version.h"
#include "kv/metadata/metadata.h"
#include "tests/node/node_rig.h"

namespace flotilla::node {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

class DiskTroubleTest : public ::testing::Test {
 protected:
  // Starts three nodes, of which `bad_` leads the metadata shard and a shard.
  void Start() {
    for (uint64_t id = 1; id <= 3; ++id) rig_.Start(id);
    Run(seconds(15));
    bad_ = rig_.LeaderOf(kv::kMetadataShard);
    good_ = bad_ % 3 + 1;
    ASSERT_GT(LeadersOn(bad_), 1);
  }
  void Run(Duration time) { rig_.world().RunFor(time); }
  void Hang(uint64_t id) { rig_.sequences(id).Hold(SequenceSource::Use::kLog); }
  void SetSyncTime(uint64_t id, Duration mean) {
    rig_.machine(id).disk().SetOptions({.sync_latency_mean = mean});
  }
  DiskCondition ConditionOf(uint64_t id) { return rig_.node(id)->Status().disk.condition; }
  int LeadersOn(uint64_t id) {
    int leaders = rig_.LeaderOf(kv::kMetadataShard) == id ? 1 : 0;
    for (uint64_t shard = 1; shard <= 3; ++shard)
      leaders += rig_.LeaderOf(ShardId(shard)) == id ? 1 : 0;
    return leaders;
  }
  // Names the shard, as the client library does, and so gets every refusal.
  ReadReply GetFromShard(uint64_t id, const std::string& key) {
    ReadRequest request;
    request.context.deadline = rig_.machine(id).clock().Now() + seconds(10);
    request.target.shard = rig_.node(id)->RouteOf(sharding::SlotOf(key)).shard;
    request.read.operation = kv::Get{.key = key};
    const auto reply = std::make_shared<std::optional<ReadReply>>();
    rig_.node(id)->Read(std::move(request), [reply](ReadReply got) { *reply = std::move(got); });
    rig_.RunUntil([&] { return reply->has_value(); });
    return reply->value();
  }

  void ExpectThatAHungNodeLeadsNothing() {
    Hang(bad_);
    Run(seconds(8));
    EXPECT_EQ(ConditionOf(bad_), DiskCondition::kHung);
    EXPECT_FALSE(rig_.node(bad_)->Ready());
    EXPECT_EQ(LeadersOn(bad_), 0);
    Run(seconds(15));
    const auto steps = rig_.logged().Count("step_begun");
    Run(seconds(70));
    EXPECT_EQ(rig_.logged().Count("step_begun"), steps);
    rig_.sequences(bad_).Release(SequenceSource::Use::kLog);
    Run(seconds(20));
    EXPECT_TRUE(rig_.node(bad_)->Ready());
    EXPECT_GT(LeadersOn(bad_), 0);
  }

  uint32_t version_ = kv::kNewestClusterVersion;
  Duration dead_after_ = std::chrono::minutes(10);
  NodeRig rig_{1, 4, 3, [this](NodeOptions& options) {
                 options.initial_shards = 3;
                 options.replicas = 3;
                 options.balance = true;
                 options.dead_after = dead_after_;
                 options.supported_version = version_;
               }};
  uint64_t bad_ = 0;
  uint64_t good_ = 0;
};

TEST_F(DiskTroubleTest, AnIdleNodeLeadsNothingWhileItsDiskHangs) {
  Start();
  ExpectThatAHungNodeLeadsNothing();
}

TEST_F(DiskTroubleTest, AHungDiskLeadsNothingBeforeTheUpgradeEither) {
  version_ = 3;
  Start();
  ExpectThatAHungNodeLeadsNothing();
}

TEST_F(DiskTroubleTest, AReadThatWaitsForAHungDiskIsReturnedAndItsRetryIsServed) {
  Start();
  const uint64_t leader = rig_.node(1)->RouteOf(sharding::SlotOf("k")).leader.value();
  const uint64_t follower = leader % 3 + 1;
  Hang(follower);
  ASSERT_TRUE(rig_.Put(leader, "k", "v").error.ok());
  EXPECT_EQ(GetFromShard(follower, "k").error.reason, Reason::kNoLeader);
  EXPECT_EQ(GetFromShard(follower, "k").result.rows.at(0)->value, "v");
}

TEST_F(DiskTroubleTest, ANodeWithAHungDiskServesShardsThatHaveSplitSince) {
  Start();
  Hang(bad_);
  Run(seconds(15));
  rig_.node(rig_.LeaderOf(kv::kMetadataShard))
      ->BeginOperation(sharding::SplitShard{ShardId(1), sharding::Slot{1}}, [](const auto&) {});
  Run(seconds(5));
  ASSERT_EQ(rig_.node(good_)->ShardMap().size(), 4u);
  for (int i = 0; i < 12; ++i) {
    const std::string key = std::to_string(i);
    ASSERT_TRUE(rig_.Put(bad_, key, "v").error.ok()) << key;
    EXPECT_EQ(rig_.Get(bad_, key), "v");
    EXPECT_TRUE(GetFromShard(bad_, key).error.ok()) << key;
  }
}

TEST_F(DiskTroubleTest, NoOperatorCanMakeAShardDependOnAHungDisk) {
  Start();
  Hang(bad_);
  Run(seconds(8));
  const uint64_t leader = rig_.LeaderOf();
  int refusals = 0;
  const auto count = [&](const absl::Status& status) {
    refusals += absl::IsUnavailable(status) ? 1 : 0;
  };
  rig_.node(leader)->ChangeMembership(ShardId(1), {.remove = {NodeId(6 - leader - bad_)}}, count);
  rig_.node(leader)->TransferLeadership(ShardId(1), NodeId(bad_), count);
  EXPECT_EQ(refusals, 2);
}

TEST_F(DiskTroubleTest, TheReplicasOnAHungDiskAreReplacedLikeThoseOfADeadNode) {
  dead_after_ = seconds(10);
  Start();
  Hang(bad_);
  Run(seconds(8));
  rig_.Start(4);
  Run(seconds(30));
  for (const auto& [shard, route] : rig_.node(good_)->ShardMap()) {
    EXPECT_EQ(route.voters.size(), 3u);
    for (const NodeId voter : route.voters) EXPECT_NE(voter, NodeId(bad_));
  }
}

TEST_F(DiskTroubleTest, IfAllDisksHangTheLeadersStayAndServeReads) {
  Start();
  ASSERT_TRUE(rig_.Put(good_, "k", "v").error.ok());
  Run(seconds(1));
  for (uint64_t id = 1; id <= 3; ++id) Hang(id);
  Run(seconds(15));
  EXPECT_EQ(rig_.logged().Count("leadership_given_up"), 0);
  for (uint64_t id = 1; id <= 3; ++id) EXPECT_EQ(rig_.Get(id, "k"), "v");
}

TEST_F(DiskTroubleTest, ASlowDiskLosesItsLeadersWithin30SecondsAndGetsThemBack) {
  Start();
  SetSyncTime(bad_, milliseconds(100));
  Run(seconds(30));
  EXPECT_EQ(ConditionOf(bad_), DiskCondition::kSlow);
  EXPECT_TRUE(rig_.node(bad_)->Ready());
  EXPECT_EQ(LeadersOn(bad_), 0);
  SetSyncTime(bad_, {});
  Run(seconds(20));
  EXPECT_EQ(ConditionOf(bad_), DiskCondition::kOk);
  EXPECT_GT(LeadersOn(bad_), 0);
}

TEST_F(DiskTroubleTest, DisksThatAllTakeSecondsDoNotPassTheirLeadersRound) {
  Start();
  for (uint64_t id = 1; id <= 3; ++id) SetSyncTime(id, seconds(6));
  Run(seconds(30));
  const auto given_up = rig_.logged().Count("leadership_given_up");
  Run(seconds(120));
  EXPECT_GT(rig_.logged().Count("disk_hung"), 3);
  EXPECT_EQ(rig_.logged().Count("leadership_given_up"), given_up);
}

TEST_F(DiskTroubleTest, EquallySlowDisksMoveNothing) {
  Start();
  const auto steps = rig_.logged().Count("step_begun");
  for (uint64_t id = 1; id <= 3; ++id) SetSyncTime(id, milliseconds(100));
  Run(seconds(60));
  EXPECT_EQ(rig_.logged().Count("disk_slow"), 0);
  EXPECT_EQ(rig_.logged().Count("step_begun"), steps);
}

}  // namespace
}  // namespace flotilla::node
