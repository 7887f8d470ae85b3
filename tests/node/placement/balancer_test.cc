// The metadata leader spreads, drains, repairs and splits by itself.
#include <algorithm>
#include <map>
#include <set>
#include <string>

#include "gtest/gtest.h"
#include "kv/metadata/metadata.h"
#include "kv/rows/rows.h"
#include "node/node.h"
#include "tests/node/node_rig.h"
#include "tests/support/slot_halves.h"

namespace flotilla::node {
namespace {

using std::chrono::seconds;
using tests::Lower;
using tests::Upper;

std::function<void(NodeOptions&)> Balanced(uint32_t shards, Duration dead_after = seconds(600)) {
  return [=](NodeOptions& options) {
    options.initial_shards = shards;
    options.replicas = 3;
    options.balance = true;
    options.dead_after = dead_after;
  };
}

// Voters by node, over all shards, as their leaders say; empty while a shard has no leader, is in
// the middle of a change, or has not three voters.
std::map<uint64_t, int> VotersByNode(NodeRig& rig, uint64_t machines, uint32_t shards) {
  std::map<uint64_t, int> voters;
  uint32_t led = 0;
  for (uint64_t id = 1; id <= machines; ++id) {
    if (!rig.running(id)) continue;
    for (const ReplicaStatus& replica : rig.node(id)->Status().replicas) {
      if (replica.raft.role != raft::Role::kLeader) continue;
      const raft::Configuration& configuration = replica.raft.configuration;
      const bool settled = !configuration.IsJoint() && configuration.learners.empty() &&
                           configuration.voters.size() == 3;
      if (!settled) return {};
      ++led;
      for (const raft::Member& member : configuration.voters) ++voters[member.node.value()];
    }
  }
  return led == shards ? voters : std::map<uint64_t, int>();
}

// Whether all groups, the metadata shard's too, have a leader, and no node leads two more than
// another.
bool LeadsEvenly(NodeRig& rig, uint64_t machines, uint32_t shards) {
  std::map<uint64_t, int> leaders{{rig.LeaderOf(kv::kMetadataShard), 1}};
  for (uint32_t shard = 1; shard <= shards; ++shard) ++leaders[rig.LeaderOf(ShardId(shard))];
  if (leaders.contains(0) || leaders.size() != machines) return false;
  const auto [fewest, most] = std::minmax_element(
      leaders.begin(), leaders.end(), [](auto& a, auto& b) { return a.second < b.second; });
  return most->second <= fewest->second + 1;
}

// Whether no node has two replicas more than another; the metadata shard's count.
bool IsEven(NodeRig& rig, uint64_t machines) {
  size_t most = 0;
  size_t fewest = SIZE_MAX;
  for (uint64_t id = 1; id <= machines; ++id) {
    const NodeStatus status = rig.node(id)->Status();
    const size_t replicas = status.replicas.size() + (status.metadata.replica ? 1 : 0);
    most = std::max(most, replicas);
    fewest = std::min(fewest, replicas);
  }
  return most <= fewest + 1;
}

absl::Status SetDuty(NodeRig& rig, uint64_t node, sharding::NodeDuty duty) {
  absl::Status answer = absl::UnknownError("not answered");
  bool answered = false;
  rig.node(rig.LeaderOf(kv::kMetadataShard))
      ->SetNodeDuty(NodeId(node), duty, [&](const absl::Status& status) {
        answer = status;
        answered = true;
      });
  rig.RunUntil([&] { return answered; });
  return answer;
}

bool Registered(NodeRig& rig, uint64_t asked, size_t nodes) {
  return rig.RunUntil([&] { return rig.node(asked)->Status().metadata.nodes.size() == nodes; });
}

TEST(NodeBalancer, ANewNodeGetsItsShareAndNoMore) {
  constexpr uint32_t kShards = 8;
  NodeRig rig(1, 4, 3, Balanced(kShards));
  for (uint64_t id = 1; id <= 3; ++id) rig.Start(id);
  ASSERT_TRUE(rig.AwaitLeader(kv::kMetadataShard));
  ASSERT_TRUE(rig.RunUntil([&] { return VotersByNode(rig, 3, kShards).size() == 3; }));
  ASSERT_TRUE(rig.Put(1, Lower(), "kept").error.ok());
  rig.Start(4);
  const std::map<uint64_t, int> even{{1, 6}, {2, 6}, {3, 6}, {4, 6}};
  EXPECT_TRUE(rig.RunUntil([&] { return VotersByNode(rig, 4, kShards) == even; }, seconds(120)));
  EXPECT_TRUE(rig.RunUntil([&] { return LeadsEvenly(rig, 4, kShards); }, seconds(60)));
  EXPECT_EQ(rig.Get(4, Lower()), "kept");
}

// The seed decides whether the last alarm reaches the balancer before or after it has begun a move.
using NodeBalancerWithSeed = testing::TestWithParam<uint64_t>;
INSTANTIATE_TEST_SUITE_P(Seeds, NodeBalancerWithSeed, testing::Range<uint64_t>(1, 4));

// A move could remove the only sound replica.
TEST_P(NodeBalancerWithSeed, AShardStaysInPlaceWhileItsReplicasDiffer) {
  constexpr uint32_t kShards = 4;
  NodeRig rig(GetParam(), 4, 3, [](NodeOptions& options) {
    Balanced(kShards)(options);
    options.scrub_interval = seconds(20);
  });
  for (uint64_t id = 1; id <= 3; ++id) rig.Start(id);
  ASSERT_TRUE(rig.RunUntil([&] { return VotersByNode(rig, 3, kShards).size() == 3; }));
  const auto plant_rows = [&](bool equal) {
    for (uint64_t id = 1; id <= 3; ++id) {
      storage::WriteBatch batch;
      const std::string value = equal ? "equal" : std::to_string(id);
      batch.Put(kv::DataRowKey(0, "stray"),
                kv::EncodeDataRow({.version = 1, .created_version = 1, .value = value}));
      for (uint32_t shard = 1; shard <= kShards; ++shard) {
        rig.WriteBehindNode(id, ShardId(shard), batch);
      }
    }
  };
  plant_rows(/*equal=*/false);
  ASSERT_TRUE(rig.RunUntil(
      [&] {
        uint32_t alarms = 0;
        for (uint64_t id = 1; id <= 3; ++id) {
          alarms +=
              std::ranges::count(rig.node(id)->Status().replicas, true, &ReplicaStatus::divergent);
        }
        return alarms == kShards;
      },
      seconds(120)));
  rig.Start(4);
  ASSERT_FALSE(
      rig.RunUntil([&] { return VotersByNode(rig, 4, kShards).contains(4); }, seconds(10)));
  ASSERT_TRUE(rig.RunUntil([&] { return rig.node(4)->Status().replicas.empty(); }));
  // The alarm must also hold between two leaders.
  for (uint32_t turn = 0; turn < 6 * kShards; ++turn) {
    const ShardId shard(1 + turn % kShards);
    const uint64_t leader = rig.LeaderOf(shard);
    ASSERT_NE(leader, 0u);
    rig.node(leader)->TransferLeadership(shard, NodeId(leader % 3 + 1), [](const absl::Status&) {});
    ASSERT_FALSE(rig.RunUntil([&] { return !rig.node(4)->Status().replicas.empty(); },
                              std::chrono::milliseconds(2'530)));
  }
  plant_rows(/*equal=*/true);
  EXPECT_TRUE(
      rig.RunUntil([&] { return VotersByNode(rig, 4, kShards).size() == 4; }, seconds(240)));
  // The move that was given up must not keep its shard from node 4, which a drain needs.
  ASSERT_TRUE(rig.AwaitLeader(kv::kMetadataShard));
  ASSERT_TRUE(SetDuty(rig, 1, sharding::NodeDuty::kDrain).ok());
  EXPECT_TRUE(rig.RunUntil([&] { return rig.node(1)->Status().replicas.empty(); }, seconds(60)));
}

TEST(NodeBalancer, ADrainedNodeHasNothingLeftAndMayComeBack) {
  constexpr uint32_t kShards = 4;
  NodeRig rig(2, 4, 4, Balanced(kShards));
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader(kv::kMetadataShard));
  ASSERT_TRUE(Registered(rig, 1, 4));
  // Node 1 leads the metadata shard, as the first initial node, and must give that up, too.
  ASSERT_TRUE(SetDuty(rig, 1, sharding::NodeDuty::kDrain).ok());
  EXPECT_TRUE(rig.RunUntil(
      [&] {
        const NodeStatus status = rig.node(1)->Status();
        return status.replicas.empty() && !status.metadata.replica.has_value() &&
               VotersByNode(rig, 4, kShards).size() == 3;
      },
      seconds(120)));
  ASSERT_TRUE(rig.AwaitLeader(kv::kMetadataShard));
  ASSERT_TRUE(rig.RunUntil([&] { return SetDuty(rig, 1, sharding::NodeDuty::kServe).ok(); }));
  EXPECT_TRUE(rig.RunUntil([&] { return !VotersByNode(rig, 4, kShards).empty() && IsEven(rig, 4); },
                           seconds(120)));
}

// One full disk of three must not keep anybody from writing.
TEST(NodeBalancer, ANodeWithoutSpaceLeadsNothing) {
  constexpr uint32_t kShards = 6;
  NodeRig rig(4, 3, 3, Balanced(kShards));
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader(kv::kMetadataShard));
  ASSERT_TRUE(rig.RunUntil([&] { return LeadsEvenly(rig, 3, kShards); }, seconds(60)));
  const uint64_t full = rig.LeaderOf(ShardId(1));
  simulation::SimDisk& disk = rig.machine(full).disk();
  const simulation::SimDiskOptions roomy = disk.options();
  simulation::SimDiskOptions options = roomy;
  options.capacity_bytes = disk.UsedBytes() + (32 << 20);
  disk.SetOptions(options);
  const auto leads_nothing = [&] {
    for (uint32_t shard = 1; shard <= kShards; ++shard) {
      if (const uint64_t leader = rig.LeaderOf(ShardId(shard)); leader == 0 || leader == full) {
        return false;
      }
    }
    return rig.LeaderOf(kv::kMetadataShard) != full;
  };
  EXPECT_TRUE(rig.RunUntil(leads_nothing, seconds(20)));
  EXPECT_TRUE(rig.Put(full, Lower(), "kept").error.ok());
  disk.SetOptions(roomy);
  EXPECT_TRUE(rig.RunUntil([&] { return LeadsEvenly(rig, 3, kShards); }, seconds(60)));
}

TEST(NodeBalancer, StepsThatAreRequestedAtOnceDoNotCountOnTheSameRoom) {
  constexpr uint64_t kReserveBytes = 8 << 20;
  constexpr uint64_t kShardBytes = 500'000;
  NodeRig rig(4, 3, 3, [](NodeOptions& options) {
    options.initial_shards = 2;
    options.space = SpaceLimits(kReserveBytes);
  });
  rig.StartAll();
  ASSERT_TRUE(Registered(rig, 1, 3));
  for (const std::string& key : {Lower(), Upper()}) {
    ASSERT_TRUE(rig.Put(1, key, std::string(kShardBytes, 'v')).error.ok());
  }
  simulation::SimDisk& disk = rig.machine(3).disk();
  int begun = 0;
  // The disk grows until it has room for one of the splits.
  for (uint64_t free = kReserveBytes; begun == 0; free += kShardBytes / 2) {
    ASSERT_LT(free, 2 * kReserveBytes);
    disk.SetCapacity(disk.UsedBytes() + free);
    rig.world().RunFor(seconds(3));
    Node& leader = *rig.node(rig.LeaderOf(kv::kMetadataShard));
    const auto count = [&](const auto& operation) { begun += operation.ok() ? 1 : 0; };
    leader.BeginOperation(sharding::SplitShard{ShardId(1), sharding::Slot{1}}, count);
    leader.BeginOperation(sharding::SplitShard{ShardId(2), sharding::Slot{16383}}, count);
    rig.world().RunFor(seconds(1));
  }
  EXPECT_EQ(begun, 1);
}

TEST(NodeBalancer, ADeadNodeIsReplacedAfterItsTime) {
  constexpr uint32_t kShards = 4;
  NodeRig rig(3, 4, 4, Balanced(kShards, seconds(20)));
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader(kv::kMetadataShard));
  ASSERT_TRUE(rig.Put(2, Upper(), "kept").error.ok());
  ASSERT_TRUE(Registered(rig, 2, 4));
  rig.Kill(1);
  const std::map<uint64_t, int> others{{2, 4}, {3, 4}, {4, 4}};
  EXPECT_TRUE(rig.RunUntil([&] { return VotersByNode(rig, 4, kShards) == others; }, seconds(180)));
  EXPECT_TRUE(rig.RunUntil([&] { return rig.node(4)->Status().metadata.replica.has_value(); },
                           seconds(60)));
  EXPECT_EQ(rig.Get(3, Upper()), "kept");
}

// The others lead its shards by then, and to even that out the balancer would hand some of them
// back until it takes the node for dead. Each attempt stops a shard's writes.
TEST(NodeBalancer, NothingIsHandedOverToANodeThatHasJustDied) {
  constexpr uint32_t kShards = 4;
  NodeRig rig(7, 3, 3, Balanced(kShards));
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader(kv::kMetadataShard));
  ASSERT_TRUE(Registered(rig, 1, 3));
  const uint64_t metadata = rig.LeaderOf(kv::kMetadataShard);
  const uint64_t victim = metadata == 1 ? 2 : 1;
  ASSERT_TRUE(rig.RunUntil([&] { return LeadsEvenly(rig, 3, kShards); }, seconds(60)));
  rig.Kill(victim);
  const auto all_led = [&] { return VotersByNode(rig, 3, kShards).size() == 3; };
  ASSERT_TRUE(rig.RunUntil(all_led));
  const Duration end = rig.world().now() + seconds(15);
  while (rig.world().now() < end) {
    for (int key = 0; key < 8; ++key) {
      const Duration begin = rig.world().now();
      ASSERT_TRUE(rig.Put(metadata, "key" + std::to_string(key), "written").error.ok());
      EXPECT_LT(rig.world().now() - begin, std::chrono::milliseconds(300)) << key;
    }
  }
}

TEST(NodeBalancer, ANodeThatLeavesIsForgottenWhenItIsEmptyAndSilent) {
  constexpr uint32_t kShards = 4;
  NodeRig rig(4, 4, 4, Balanced(kShards));
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader(kv::kMetadataShard));
  ASSERT_TRUE(Registered(rig, 1, 4));
  ASSERT_TRUE(SetDuty(rig, 4, sharding::NodeDuty::kLeave).ok());
  ASSERT_TRUE(rig.RunUntil([&] { return rig.node(4)->Status().replicas.empty(); }, seconds(120)));
  EXPECT_EQ(rig.node(1)->Status().metadata.nodes.size(), 4u);
  rig.Kill(4);
  EXPECT_TRUE(
      rig.RunUntil([&] { return rig.node(1)->Status().metadata.nodes.size() == 3; }, seconds(60)));
}

std::function<void(NodeOptions&)> OfOneReplica(uint32_t shards) {
  return [=](NodeOptions& options) {
    Balanced(shards)(options);
    options.replicas = 1;
  };
}

std::set<uint64_t> KeepersOfMetadata(NodeRig& rig) {
  const uint64_t leader = rig.LeaderOf(kv::kMetadataShard);
  std::set<uint64_t> keepers;
  if (leader == 0) return keepers;
  const NodeStatus status = rig.node(leader)->Status();
  for (const raft::Member& voter : status.metadata.replica->raft.configuration.voters) {
    keepers.insert(voter.node.value());
  }
  return keepers;
}

TEST(NodeBalancer, TheMetadataIsKeptByThreeHoweverFewReplicasShardsHave) {
  NodeRig rig(10, 4, 1, OfOneReplica(1));
  rig.Start(1);
  ASSERT_TRUE(rig.AwaitLeader(kv::kMetadataShard));
  for (uint64_t id = 2; id <= 4; ++id) rig.Start(id);
  ASSERT_TRUE(rig.RunUntil([&] { return KeepersOfMetadata(rig).size() == 3; }, seconds(60)));
  ASSERT_TRUE(Registered(rig, 1, 4));
  const uint64_t drained = *KeepersOfMetadata(rig).begin();
  ASSERT_TRUE(SetDuty(rig, drained, sharding::NodeDuty::kDrain).ok());
  EXPECT_TRUE(rig.RunUntil(
      [&] {
        const NodeStatus status = rig.node(drained)->Status();
        return status.replicas.empty() && !status.metadata.replica.has_value();
      },
      seconds(60)));
  EXPECT_TRUE(rig.RunUntil([&] { return KeepersOfMetadata(rig).size() == 3; }));
}

// It has no other replica.
TEST(NodeBalancer, ANodeThatVotesInTheMetadataIsNotForgotten) {
  NodeRig rig(11, 4, 4, OfOneReplica(1));
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader(kv::kMetadataShard));
  ASSERT_TRUE(Registered(rig, 1, 4));
  uint64_t leaving = 0;
  for (const uint64_t keeper : KeepersOfMetadata(rig)) {
    const bool leads = keeper == rig.LeaderOf(kv::kMetadataShard);
    if (!leads && rig.node(keeper)->Status().replicas.empty()) leaving = keeper;
  }
  ASSERT_NE(leaving, 0u);
  ASSERT_TRUE(SetDuty(rig, leaving, sharding::NodeDuty::kLeave).ok());
  rig.Kill(leaving);
  const auto forgotten = [&] {
    const uint64_t leader = rig.LeaderOf(kv::kMetadataShard);
    return leader != 0 && rig.node(leader)->Status().metadata.nodes.size() == 3;
  };
  ASSERT_TRUE(rig.RunUntil(forgotten, seconds(60)));
  EXPECT_FALSE(KeepersOfMetadata(rig).contains(leaving));
}

TEST(NodeBalancer, ARemovedNodeIsForgottenWithoutBalancing) {
  NodeRig rig(12, 4, 3, [](NodeOptions& options) { options.balance = false; });
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader(kv::kMetadataShard));
  ASSERT_TRUE(Registered(rig, 1, 4));
  ASSERT_TRUE(SetDuty(rig, 4, sharding::NodeDuty::kLeave).ok());
  rig.Kill(4);
  EXPECT_TRUE(
      rig.RunUntil([&] { return rig.node(1)->Status().metadata.nodes.size() == 3; }, seconds(60)));
}

TEST(NodeBalancer, ALargeShardIsSplit) {
  NodeRig rig(5, 3, 3, [](NodeOptions& options) {
    Balanced(1)(options);
    options.split_bytes = 30'000;
  });
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  for (int i = 0; i < 40; ++i) {
    ASSERT_TRUE(rig.Put(1, Lower(i), std::string(500, 'x')).error.ok());
    ASSERT_TRUE(rig.Put(1, Upper(i), std::string(500, 'x')).error.ok());
  }
  EXPECT_TRUE(rig.RunUntil([&] { return rig.node(1)->ShardMap().size() == 2; }, seconds(60)));
  EXPECT_EQ(rig.Get(2, Lower(39)), std::string(500, 'x'));
  EXPECT_EQ(rig.Get(2, Upper(39)), std::string(500, 'x'));
  // The halves still store what the other one has, for a while; that does not count.
  rig.RunUntil([] { return false; }, seconds(30));
  EXPECT_EQ(rig.node(1)->ShardMap().size(), 2u);
}

TEST(NodeBalancer, AShardIsSplitOnlyOnceAllItsNodesHaveRoom) {
  NodeRig rig(1, 3, 3, [](NodeOptions& options) {
    Balanced(1)(options);
    options.split_bytes = 1'500'000;
    options.space = SpaceLimits(0);
  });
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  for (int i = 0; i < 10; ++i) {
    ASSERT_TRUE(rig.Put(1, Lower(i), std::string(100'000, 'x')).error.ok());
    ASSERT_TRUE(rig.Put(1, Upper(i), std::string(100'000, 'x')).error.ok());
  }
  simulation::SimDisk& disk = rig.machine(3).disk();
  const auto splits_with_room = [&](uint64_t bytes) {
    const auto is_split = [&] {
      disk.SetCapacity(disk.UsedBytes() + bytes);
      return rig.node(1)->ShardMap().size() > 1;
    };
    return rig.RunUntil(is_split, seconds(60));
  };
  EXPECT_FALSE(splits_with_room(1'800'000));
  EXPECT_TRUE(splits_with_room(10'000'000));
}

// Some fifty writes per second, of these keys in turn, until the condition holds.
bool WriteUntil(NodeRig& rig, const std::vector<std::string>& keys,
                const std::function<bool()>& condition, Duration limit) {
  const Duration end = rig.world().now() + limit;
  for (size_t i = 0; rig.world().now() < end; ++i) {
    if (condition()) return true;
    // Whoever meets a split or an election hears so, and comes again.
    rig.Put(1 + i % 3, keys[i % keys.size()], "written");
    rig.RunUntil([] { return false; }, std::chrono::milliseconds(20));
  }
  return condition();
}

std::function<void(NodeOptions&)> WeighingLoad(uint32_t shards, uint64_t split_load) {
  return [=](NodeOptions& options) {
    Balanced(shards)(options);
    options.split_load = split_load;
    options.load_span = seconds(6);
    options.least_load = 10;
  };
}

TEST(NodeBalancer, AHotShardIsSplitWhereItIsHot) {
  NodeRig rig(8, 3, 3, WeighingLoad(1, 20));
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader());
  // A cut in the middle would leave both on one side.
  const std::vector<std::string> keys{Lower(1), Lower(2)};
  const auto [first, second] = std::minmax({sharding::SlotOf(keys[0]), sharding::SlotOf(keys[1])});
  ASSERT_LT(second.value, sharding::kSlotCount / 2);
  const auto shards = [&] { return rig.node(1)->ShardMap(); };
  ASSERT_TRUE(WriteUntil(
      rig, keys, [&] { return shards().size() == 2; }, seconds(30)));
  sharding::Slot cut;
  for (const auto& [descriptor, route] : shards()) cut = std::max(cut, descriptor.slot_range.first);
  EXPECT_LT(first, cut);
  EXPECT_LE(cut, second);
  // What is left is one hot key in each.
  EXPECT_FALSE(WriteUntil(
      rig, keys, [&] { return shards().size() > 2; }, seconds(40)));
}

TEST(NodeBalancer, LeadersOfHotShardsChangePlaces) {
  constexpr uint32_t kShards = 6;
  NodeRig rig(9, 3, 3, WeighingLoad(kShards, 0));
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader(kv::kMetadataShard));
  ASSERT_TRUE(rig.RunUntil([&] { return LeadsEvenly(rig, 3, kShards); }, seconds(60)));
  // Two keys in shards that one node leads.
  std::map<uint64_t, std::map<ShardId, std::string>> keys;
  std::vector<std::string> hot;
  ShardId one;
  ShardId other;
  for (int i = 0; hot.empty(); ++i) {
    const std::string key = "key" + std::to_string(i);
    const ShardId shard = rig.node(1)->RouteOf(sharding::SlotOf(key)).shard;
    auto& led = keys[rig.LeaderOf(shard)];
    led.emplace(shard, key);
    if (led.size() < 2) continue;
    one = led.begin()->first;
    other = led.rbegin()->first;
    hot = {led.begin()->second, led.rbegin()->second};
  }
  const auto apart = [&] { return rig.LeaderOf(one) != rig.LeaderOf(other); };
  ASSERT_FALSE(apart());
  EXPECT_TRUE(WriteUntil(rig, hot, apart, seconds(120)));
  EXPECT_TRUE(rig.RunUntil([&] { return LeadsEvenly(rig, 3, kShards); }, seconds(60)));
  // And there they stay.
  EXPECT_FALSE(WriteUntil(
      rig, hot, [&] { return !apart(); }, seconds(120)));
}

TEST(NodeBalancer, OnlyTheDirectorysLeaderTakesDutiesAndNamesItself) {
  NodeRig rig(6, 3, 3, Balanced(1));
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader(kv::kMetadataShard));
  ASSERT_TRUE(Registered(rig, 1, 3));
  EXPECT_TRUE(absl::IsNotFound(SetDuty(rig, 9, sharding::NodeDuty::kDrain)));
  const uint64_t leader = rig.LeaderOf(kv::kMetadataShard);
  absl::Status answer;
  rig.node(leader == 1 ? 2 : 1)
      ->SetNodeDuty(NodeId(3), sharding::NodeDuty::kDrain,
                    [&](absl::Status status) { answer = std::move(status); });
  EXPECT_TRUE(absl::IsFailedPrecondition(answer));
  EXPECT_NE(answer.message().find("node " + std::to_string(leader)), absl::string_view::npos);
}

// Whoever waits until a node is empty asks the next leader whether that is still wanted.
TEST(NodeBalancer, TheNextLeaderKnowsADutyFromTheBeginning) {
  NodeRig rig(7, 3, 3, Balanced(1));
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader(kv::kMetadataShard));
  ASSERT_TRUE(Registered(rig, 1, 3));
  const uint64_t first = rig.LeaderOf(kv::kMetadataShard);
  const uint64_t drained = first == 3 ? 2 : 3;
  ASSERT_TRUE(SetDuty(rig, drained, sharding::NodeDuty::kDrain).ok());
  rig.PowerOff(first);
  MetadataStatus told;
  ASSERT_TRUE(rig.RunUntil([&] {
    for (uint64_t id = 1; id <= 3 && told.heard.empty(); ++id) {
      if (rig.running(id)) told = rig.node(id)->Status().metadata;
    }
    return !told.heard.empty();
  }));
  for (const sharding::NodeRecord& node : told.nodes) {
    EXPECT_EQ(node.duty == sharding::NodeDuty::kDrain, node.node == NodeId(drained));
  }
  EXPECT_EQ(told.nodes.size(), 3U);
}

}  // namespace
}  // namespace flotilla::node
