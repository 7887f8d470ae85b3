// The cluster's settings change while it serves, and shards split by their true size.
#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "base/random.h"
#include "gtest/gtest.h"
#include "kv/metadata/metadata.h"
#include "node/api/errors.h"
#include "node/node.h"
#include "tests/node/node_rig.h"
#include "tests/support/slot_halves.h"

namespace flotilla::node {
namespace {

using sharding::ClusterSettings;
using std::chrono::seconds;

constexpr uint32_t kSettingsShards = 6;

// Nodes have the zones z0, z1 and z2 in turn, and a value limit of 100 bytes.
void AsNewCluster(NodeOptions& options) {
  options.initial_shards = kSettingsShards;
  options.replicas = 3;
  options.balance = true;
  options.zone = "z" + std::to_string(options.node.value() % 3);
  options.limits.max_value_bytes = 100;
  options.initial_settings = sharding::SettingsOfNewCluster(kSettingsShards, 3);
}

// Repeats the change until a leader of the metadata shard has answered it.
absl::StatusOr<ClusterSettings> Configure(NodeRig& rig, const sharding::SettingsChange& change) {
  for (int attempt = 0; attempt < 50 && rig.AwaitLeader(kv::kMetadataShard); ++attempt) {
    const auto answer = std::make_shared<std::optional<absl::StatusOr<ClusterSettings>>>();
    rig.node(rig.LeaderOf(kv::kMetadataShard))->ChangeSettings(change, [answer](auto settings) {
      *answer = std::move(settings);
    });
    rig.RunUntil([] { return false; }, seconds(1));
    if (!answer->has_value()) continue;
    const absl::Status& status = (*answer)->status();
    if (!absl::IsUnavailable(status) && !IsNotForThisNode(status)) return **answer;
  }
  return absl::DeadlineExceededError("no leader has answered");
}

// Whether the leaders cover all slots, and each passes the check.
bool AllLeaders(NodeRig& rig, uint64_t machines,
                const std::function<bool(uint64_t node, const ReplicaStatus&)>& check) {
  uint32_t slots = 0;
  for (uint64_t id = 1; id <= machines; ++id) {
    if (!rig.running(id)) continue;
    for (const ReplicaStatus& replica : rig.node(id)->Status().replicas) {
      if (replica.raft.role != raft::Role::kLeader) continue;
      if (!check(id, replica)) return false;
      slots += replica.slot_range.last.value - replica.slot_range.first.value + 1U;
    }
  }
  return slots == sharding::kSlotCount;
}

bool AllHaveVoters(NodeRig& rig, size_t voters) {
  return AllLeaders(rig, 5, [voters](uint64_t, const ReplicaStatus& replica) {
    const raft::Configuration& members = replica.raft.configuration;
    return !members.IsJoint() && members.learners.empty() && members.voters.size() == voters;
  });
}

bool Stores(NodeRig& rig, uint64_t node, const std::string& key, size_t bytes) {
  const WriteReply reply = rig.Put(node, key, std::string(bytes, 'x'));
  return reply.error.ok() && reply.result.code == kv::ResultCode::kOk;
}

TEST(NodeSettings, ReplicasGoFromThreeToFiveAndBackThroughPowerCuts) {
  for (uint64_t seed = 1; seed <= 5; ++seed) {
    SCOPED_TRACE(seed);
    NodeRig rig(seed, 5, 3, AsNewCluster);
    rig.StartAll();
    Random random(seed);
    std::vector<std::string> acknowledged;
    for (const uint64_t replicas : {5U, 3U}) {
      ASSERT_EQ(Configure(rig, {.replicas = replicas}).value().replicas, replicas);
      for (int round = 0; round < 8; ++round) {
        const uint64_t victim = random.Between(1, 5);
        rig.PowerOff(victim);
        const std::string key = std::to_string(replicas) + "-" + std::to_string(round);
        if (Stores(rig, victim % 5 + 1, key, 10)) acknowledged.push_back(key);
        rig.Start(victim);
        rig.RunUntil([] { return false; }, std::chrono::milliseconds(random.Between(200, 4'000)));
      }
      ASSERT_TRUE(rig.RunUntil([&] { return AllHaveVoters(rig, replicas); }, seconds(180)));
    }
    EXPECT_GE(acknowledged.size(), 8u);
    for (const std::string& key : acknowledged) EXPECT_EQ(rig.Get(1, key), "xxxxxxxxxx") << key;
  }
}

size_t MetadataVoters(NodeRig& rig) {
  const uint64_t leader = rig.LeaderOf(kv::kMetadataShard);
  if (leader == 0) return 0;
  return rig.node(leader)->Status().metadata.replica->raft.configuration.voters.size();
}

TEST(NodeSettings, TheMetadataSurvivesAsManyFailuresAsTheShardsFromVersion4On) {
  for (const uint32_t version : {3U, 4U}) {
    NodeRig rig(7, 5, 3, [version](NodeOptions& options) {
      options.replicas = 3;
      options.balance = true;
      options.supported_version = version;
    });
    rig.StartAll();
    for (const uint64_t replicas : {5U, 4U}) {
      ASSERT_TRUE(Configure(rig, {.replicas = replicas}).ok());
      rig.world().RunFor(seconds(30));
      ASSERT_TRUE(AllHaveVoters(rig, replicas));
      EXPECT_EQ(MetadataVoters(rig), version == 4 && replicas == 5 ? 5u : 3u);
    }
  }
}

TEST(NodeSettings, FewerReplicasCostTheNodesThatHaveJustDiedTheirs) {
  NodeRig rig(8, 5, 5, [](NodeOptions& options) {
    options.initial_shards = kSettingsShards;
    options.replicas = 5;
    options.balance = true;
  });
  rig.StartAll();
  rig.world().RunFor(seconds(30));
  const uint64_t leader = rig.LeaderOf(kv::kMetadataShard);
  rig.PowerOff(leader % 5 + 1);
  rig.PowerOff((leader + 2) % 5 + 1);
  ASSERT_TRUE(Configure(rig, {.replicas = 3}).ok());
  rig.world().RunFor(seconds(25));
  EXPECT_TRUE(AllHaveVoters(rig, 3));
  EXPECT_TRUE(AllLeaders(rig, 5, [&](uint64_t, const ReplicaStatus& replica) {
    return std::ranges::all_of(replica.raft.configuration.voters, [&](const raft::Member& voter) {
      return rig.running(voter.node.value());
    });
  }));
}

TEST(NodeSettings, ARaisedLimitHoldsInEveryShardAndAfterARestart) {
  NodeRig rig(2, 3, 3, AsNewCluster);
  rig.StartAll();
  ASSERT_EQ(Configure(rig, {}).value().max_value_bytes, 100u);
  EXPECT_FALSE(Stores(rig, 1, "a", 101));
  rig.Kill(3);
  ASSERT_TRUE(Configure(rig, {.max_value_bytes = 200}).ok());
  for (int i = 0; i < 20; ++i) EXPECT_TRUE(Stores(rig, 1, std::to_string(i), 200)) << i;
  EXPECT_FALSE(Stores(rig, 1, "a", 201));
  rig.PowerOff(1);
  rig.PowerOff(2);
  rig.StartAll();
  EXPECT_TRUE(absl::IsInvalidArgument(Configure(rig, {.max_value_bytes = 199}).status()));
  for (int i = 0; i < 20; ++i) EXPECT_TRUE(Stores(rig, 3, "b" + std::to_string(i), 200)) << i;
  EXPECT_EQ(rig.Get(3, "19"), std::string(200, 'x'));
}

TEST(NodeSettings, LeadersStayInTheirZoneAndReturnToIt) {
  NodeRig rig(3, 3, 3, AsNewCluster);
  rig.StartAll();
  EXPECT_TRUE(absl::IsNotFound(Configure(rig, {.leader_zone = "z7"}).status()));
  ASSERT_TRUE(Configure(rig, {.leader_zone = "z2"}).ok());
  const auto in_zone = [&] {
    return AllLeaders(rig, 3, [](uint64_t node, const ReplicaStatus&) { return node == 2; });
  };
  ASSERT_TRUE(rig.RunUntil(in_zone, seconds(60)));
  rig.Kill(2);
  ASSERT_TRUE(
      rig.RunUntil([&] { return AllLeaders(rig, 3, [](const auto&...) { return true; }); }));
  rig.Start(2);
  EXPECT_TRUE(rig.RunUntil(in_zone, seconds(60)));
}

TEST(NodeSettings, AGrownClusterSplitsUntilEveryNodeLeadsAndRecordsWhy) {
  NodeRig rig(4, 8, 3, AsNewCluster);
  rig.StartAll();
  const auto all_lead = [&] {
    std::set<uint64_t> leaders;
    const auto note = [&](uint64_t node, const ReplicaStatus&) {
      return leaders.insert(node), true;
    };
    return AllLeaders(rig, 8, note) && leaders.size() == 8 && rig.node(1)->ShardMap().size() == 16;
  };
  ASSERT_TRUE(rig.RunUntil(all_lead, seconds(180)));
  rig.RunUntil([] { return false; }, seconds(30));
  EXPECT_EQ(rig.node(1)->ShardMap().size(), 16u);
  const auto operations = rig.node(rig.LeaderOf(kv::kMetadataShard))->Operations().value();
  const auto is_explained = [](const OperationStatus& operation) {
    return operation.record.cause == "number of nodes" &&
           operation.record.reason == "fewer shards than the minimum of 2 per node";
  };
  EXPECT_EQ(std::ranges::count_if(operations, is_explained), 10);
}

TEST(NodeSettings, AClusterOfAnOlderVersionHasNoneAndTakesNone) {
  NodeRig rig(5, 3, 3, [](NodeOptions& options) {
    AsNewCluster(options);
    options.supported_version = 2;
  });
  rig.StartAll();
  const ClusterSettings settings = Configure(rig, {}).value();
  EXPECT_EQ(settings.replicas, 3u);
  EXPECT_EQ(settings.split_bytes + settings.split_load + settings.min_shards_per_node, 0u);
  EXPECT_TRUE(absl::IsUnimplemented(Configure(rig, {.replicas = 5}).status()));
}

TEST(NodeSettings, OnlyAClusterOfVersionFiveKeepsSubscribers) {
  for (const uint32_t version : {4U, 5U}) {
    NodeRig rig(5, 3, 3, [version](NodeOptions& options) {
      AsNewCluster(options);
      options.supported_version = version;
    });
    rig.StartAll();
    EXPECT_EQ(Configure(rig, {}).value().keep_subscribers, version == 5);
    EXPECT_FALSE(Configure(rig, {.keep_subscribers = false}).value().keep_subscribers);
    EXPECT_EQ(Configure(rig, {.keep_subscribers = true}).ok(), version == 5);
  }
}

TEST(NodeSettings, AFlagOverridesTheSplitSizeAndOverwritesSplitNothing) {
  NodeRig rig(6, 3, 3, [](NodeOptions& options) {
    options.replicas = 3;
    options.balance = true;
    options.split_bytes = 30'000;
  });
  rig.StartAll();
  EXPECT_EQ(Configure(rig, {}).value().split_bytes, 30'000u);
  EXPECT_TRUE(absl::IsFailedPrecondition(Configure(rig, {.split_bytes = 1 << 30}).status()));
  for (int i = 0; i < 600; ++i) {
    ASSERT_TRUE(Stores(rig, 1, i % 2 == 0 ? tests::Lower(i % 20) : tests::Upper(i % 20), 1000));
    rig.RunUntil([] { return false; }, std::chrono::milliseconds(100));
  }
  EXPECT_EQ(rig.node(1)->ShardMap().size(), 1u);
}

}  // namespace
}  // namespace flotilla::node
