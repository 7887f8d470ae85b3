// Nodes tell the metadata shard of themselves and their shards, and all of them find everything by
// it.
#include "kv/metadata/metadata.h"

#include <map>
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

using std::chrono::seconds;
using tests::Lower;
using tests::Upper;

// Versions by shard, as a node would tell a client; empty while a leader is missing.
std::map<ShardId, uint64_t> MapOf(NodeRig& rig, uint64_t id) {
  std::map<ShardId, uint64_t> map;
  if (!rig.running(id)) return map;
  for (const auto& [descriptor, route] : rig.node(id)->ShardMap()) {
    if (route.leader.is_none() || route.leader_address.empty()) return {};
    map[descriptor.shard] = descriptor.version;
  }
  return map;
}

std::function<void(NodeOptions&)> Shards(uint32_t count) {
  return [count](NodeOptions& options) { options.initial_shards = count; };
}

TEST(NodeMetadata, TellsAllNodesOfAllShardsAndNodes) {
  NodeRig rig(1, 5, 3, Shards(4));
  rig.StartAll();
  const std::map<ShardId, uint64_t> all{
      {ShardId(1), 1}, {ShardId(2), 1}, {ShardId(3), 1}, {ShardId(4), 1}};
  for (uint64_t id = 1; id <= 5; ++id) {
    EXPECT_TRUE(rig.RunUntil([&] {
      return MapOf(rig, id) == all && rig.node(id)->Status().metadata.nodes.size() == 5;
    })) << id;
  }
}

TEST(NodeMetadata, IsKeptByTheFirstThreeInitialNodes) {
  NodeRig rig(2, 4, 4);
  rig.StartAll();
  ASSERT_TRUE(rig.RunUntil([&] { return rig.LeaderOf(kv::kMetadataShard) != 0; }));
  EXPECT_TRUE(rig.RunUntil([&] {
    return rig.node(4)->Status().metadata.nodes.size() == 4 &&
           rig.node(3)->Status().metadata.replica.has_value();
  }));
  EXPECT_FALSE(rig.node(4)->Status().metadata.replica.has_value());
}

TEST(NodeMetadata, ANodeWithoutAReplicaForwardsByKeyAndByShard) {
  NodeRig rig(3, 4, 3, Shards(2));
  rig.StartAll();
  ASSERT_TRUE(rig.RunUntil([&] { return MapOf(rig, 4).size() == 2; }));
  EXPECT_TRUE(rig.Put(4, Lower(), "low").error.ok());
  EXPECT_TRUE(rig.Put(4, Upper(), "up").error.ok());
  EXPECT_EQ(rig.Get(4, Lower()), "low");
  EXPECT_EQ(rig.Get(1, Upper()), "up");
  ReadRequest read;
  read.target.shard = ShardId(2);
  read.context.deadline = rig.machine(4).clock().Now() + seconds(5);
  read.read.operation = kv::Get{Upper()};
  std::optional<ReadReply> reply;
  rig.node(4)->Read(std::move(read), [&](ReadReply said) { reply = std::move(said); });
  ASSERT_TRUE(rig.RunUntil([&] { return reply.has_value(); }));
  EXPECT_TRUE(reply->error.ok()) << reply->error.message;
}

TEST(NodeMetadata, HearsOfASplitFromTheParentsLeader) {
  NodeRig rig(4, 4);
  rig.StartAll();
  ASSERT_TRUE(rig.RunUntil([&] { return MapOf(rig, 4).size() == 1; }));
  ASSERT_TRUE(rig.AwaitLeader());
  absl::Status split = absl::UnknownError("not answered");
  rig.node(rig.LeaderOf())
      ->SplitShard(ShardId(1), {.child = ShardId(9), .at = tests::kMiddle, .shard_version = 1},
                   [&](absl::Status status) { split = std::move(status); });
  const std::map<ShardId, uint64_t> halves{{ShardId(1), 2}, {ShardId(9), 2}};
  for (uint64_t id = 1; id <= 4; ++id) {
    EXPECT_TRUE(rig.RunUntil([&] { return MapOf(rig, id) == halves; })) << id;
  }
  EXPECT_TRUE(split.ok()) << split;
}

TEST(NodeMetadata, GoesOnWithAnotherLeader) {
  NodeRig rig(5, 4);
  rig.StartAll();
  ASSERT_TRUE(rig.RunUntil([&] { return MapOf(rig, 4).size() == 1; }));
  const uint64_t first = rig.LeaderOf(kv::kMetadataShard);
  rig.Kill(first);
  ASSERT_TRUE(rig.RunUntil([&] {
    const uint64_t leader = rig.LeaderOf(kv::kMetadataShard);
    return leader != 0 && leader != first &&
           rig.node(4)->Status().metadata.leader == NodeId(leader);
  }));
  // The shard's new leader reaches the fourth node by way of the metadata shard's new leader.
  EXPECT_TRUE(rig.RunUntil([&] {
    const auto map = rig.node(4)->ShardMap();
    return !map.empty() && map[0].second.leader == NodeId(rig.LeaderOf());
  }));
  EXPECT_EQ(rig.node(4)->Status().metadata.nodes.size(), 4u);
}

// What the members of a shard know of its leader does not wait for the metadata shard.
TEST(NodeMetadata, WithoutItsLeaderEveryNodeServesWhatHasALeader) {
  NodeRig rig(9, 5, 5, [](NodeOptions& options) {
    options.initial_shards = 5;
    options.replicas = 3;
  });
  rig.StartAll();
  for (uint64_t id = 1; id <= 5; ++id) {
    ASSERT_TRUE(rig.RunUntil([&] { return MapOf(rig, id).size() == 5; }));
  }
  const uint64_t lost = rig.LeaderOf(kv::kMetadataShard);
  rig.Kill(lost);
  for (uint64_t shard = 1; shard <= 5; ++shard) {
    ASSERT_TRUE(rig.RunUntil([&] {
      const uint64_t leader = rig.LeaderOf(ShardId(shard));
      return leader != 0 && leader != lost;
    }));
  }
  const Duration elected = rig.world().now();
  for (uint64_t id = 1; id <= 5; ++id) {
    for (int key = 0; id != lost && key < 40; ++key) {
      while (!rig.Put(id, "key" + std::to_string(key), "v").error.ok()) {
        ASSERT_LT(rig.world().now() - elected, seconds(1)) << "through node " << id;
      }
    }
  }
  EXPECT_LT(rig.world().now() - elected, seconds(1));
}

// It listens for a while before it carries anything on, and must not pass for idle meanwhile.
TEST(NodeMetadata, TheNextLeaderKnowsAtOnceWhatIsUnderWay) {
  NodeRig rig(7, 4);
  rig.StartAll();
  ASSERT_TRUE(rig.RunUntil([&] { return MapOf(rig, 4).size() == 1; }));
  const uint64_t first = rig.LeaderOf(kv::kMetadataShard);
  rig.sequences(4).Hold(SequenceSource::Use::kBulk);
  std::optional<kv::OperationId> begun;
  ASSERT_TRUE(rig.RunUntil([&] {
    rig.node(first)->BeginOperation(sharding::AddReplica{ShardId(1), NodeId(4)},
                                    [&](const auto& id) {
                                      if (id.ok()) begun = *id;
                                    });
    return begun.has_value();
  }));
  rig.Kill(first);
  const auto under_way = [&] {
    const uint64_t leader = rig.LeaderOf(kv::kMetadataShard);
    return leader == 0 ? std::vector<MetadataStatus::StepUnderWay>()
                       : rig.node(leader)->Status().metadata.under_way;
  };
  ASSERT_TRUE(rig.RunUntil([&] { return !under_way().empty(); }, seconds(4)));
  EXPECT_EQ(under_way()[0].operation, *begun);
}

// Node 3 is an initial node, and in every join list. Node 5 starts only after it has gone.
// The node that is down may have a history in which the next id is taken.
TEST(NodeMetadata, ALeaderThatHasNotHeardFromEveryNodeSkipsShardIds) {
  for (const bool is_one_down : {false, true}) {
    NodeRig rig(11, 3);
    rig.StartAll();
    ASSERT_TRUE(rig.RunUntil([&] {
      return MapOf(rig, 1).size() == 1 && rig.node(1)->Status().metadata.nodes.size() == 3;
    }));
    if (is_one_down) rig.Kill(rig.LeaderOf(kv::kMetadataShard));
    std::map<ShardId, uint64_t> map;
    ASSERT_TRUE(rig.RunUntil([&] {
      const uint64_t leader = rig.LeaderOf(kv::kMetadataShard);
      if (leader == 0) return false;
      rig.node(leader)->BeginOperation(sharding::SplitShard{ShardId(1), tests::kMiddle},
                                       [](const auto&) {});
      map = MapOf(rig, leader);
      return map.size() == 2;
    }));
    EXPECT_EQ(map.contains(kv::kFirstNamedShard), !is_one_down);
  }
}

TEST(NodeMetadata, NobodyCallsARemovedNodeUntilItComesBack) {
  NodeRig rig(8, 5, 3, [](NodeOptions& options) {
    options.balance = true;
    options.gone_after = seconds(6);
  });
  const auto lists = [&](uint64_t id, size_t nodes) {
    return rig.RunUntil([&] { return rig.node(id)->Status().metadata.nodes.size() == nodes; });
  };
  for (const uint64_t id : {1, 2, 3, 4}) rig.Start(id);
  ASSERT_TRUE(lists(1, 4));
  rig.node(rig.LeaderOf(kv::kMetadataShard))
      ->SetNodeDuty(NodeId(3), sharding::NodeDuty::kLeave,
                    [](const absl::Status& status) { EXPECT_TRUE(status.ok()) << status; });
  rig.world().RunFor(seconds(1));
  rig.Kill(3);
  ASSERT_TRUE(lists(1, 3));
  rig.Start(5);
  rig.world().RunFor(seconds(10));

  int calls = 0;
  rig.network().SetFilter([&calls](auto, simulation::NodeIndex to, auto, std::string&) {
    calls += to == 3 ? 1 : 0;
    return true;
  });
  rig.world().RunFor(seconds(3));
  rig.network().SetFilter(nullptr);
  EXPECT_EQ(calls, 0);
  rig.Start(3);
  EXPECT_TRUE(lists(5, 5));
  EXPECT_TRUE(rig.RunUntil([&] { return rig.node(5)->Status().connected.size() == 4; }));
}

TEST(NodeMetadata, SendsTheNodeRecordsOnlyToANodeThatLacksThem) {
  NodeRig rig(9, 5, 3);
  for (const uint64_t id : {1, 2, 3, 4}) rig.Start(id);
  rig.world().RunFor(seconds(3));
  int updates = 0;
  int lists = 0;
  bool loses = false;
  rig.network().SetFilter([&](auto, simulation::NodeIndex to, int channel, std::string& bytes) {
    if (to != 4 || channel != static_cast<int>(PeerChannel::kAppend)) return true;
    const auto count = [&](const PeerItem& item) {
      const auto* update = std::get_if<MetadataUpdate>(&item);
      if (update == nullptr || !update->news.has_value()) return;
      ++updates;
      lists += update->news->nodes.empty() ? 0 : 1;
    };
    EXPECT_TRUE(ReadEnvelope(simulation::SimTransport::PayloadOf(bytes), MonoTime(), count).ok());
    return !loses;
  });
  rig.world().RunFor(seconds(3));
  EXPECT_GT(updates, 0);
  EXPECT_EQ(lists, 0);

  loses = true;
  rig.Start(5);
  EXPECT_TRUE(rig.RunUntil([&] { return lists > 0; }));
  EXPECT_EQ(rig.node(4)->Status().metadata.nodes.size(), 4);
  loses = false;
  EXPECT_TRUE(rig.RunUntil([&] { return rig.node(4)->Status().metadata.nodes.size() == 5; }));
  rig.network().SetFilter(nullptr);
}

TEST(NodeMetadata, IsNotForClients) {
  NodeRig rig(6);
  rig.StartAll();
  ASSERT_TRUE(rig.AwaitLeader(kv::kMetadataShard));
  WriteRequest write;
  write.target.shard = kv::kMetadataShard;
  write.context.deadline = rig.machine(1).clock().Now() + seconds(5);
  write.command = MakeBytes(kv::EncodeCommand(PutCommand("{directory}v", "mine")));
  std::optional<WriteReply> reply;
  rig.node(1)->Write(std::move(write), [&](WriteReply said) { reply = std::move(said); });
  ASSERT_TRUE(reply.has_value());
  EXPECT_EQ(reply->error.reason, Reason::kInvalidRequest);
}

}  // namespace
}  // namespace flotilla::node
