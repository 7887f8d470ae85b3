// Callers who name no shard: whichever node they ask, it finds who serves them.
#include <optional>
#include <string>
#include <vector>

#include "tests/node/node_rig.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

simulation::NodeIndex IndexOf(uint64_t id) { return static_cast<simulation::NodeIndex>(id); }

// Four nodes, of which the last one has no replica.
class AnyNode : public testing::Test {
 protected:
  static constexpr uint64_t kGuest = 4;

  explicit AnyNode(uint32_t shards = 1)
      : rig_(21, 4, 3, [shards](NodeOptions& options) { options.initial_shards = shards; }) {
    rig_.StartAll();
    for (uint64_t shard = 1; shard <= shards; ++shard) {
      EXPECT_TRUE(rig_.AwaitLeader(ShardId(shard)));
    }
    EXPECT_TRUE(rig_.RunUntil([&] { return rig_.Put(kGuest, "k", "v").error.ok(); }));
  }

  // How long a call at the guest takes from now on.
  Duration TimeOf(const std::function<Error()>& call) {
    const Duration begin = rig_.world().now();
    const Error error = call();
    EXPECT_TRUE(error.ok()) << ToString(error.reason) << ": " << error.message;
    return rig_.world().now() - begin;
  }

  NodeRig rig_;
};

TEST_F(AnyNode, FindsTheNextLeader) {
  rig_.Kill(rig_.LeaderOf());
  // Until its connection is known to be lost, a write may be on its way to it.
  rig_.world().RunFor(milliseconds(20));
  EXPECT_LT(TimeOf([&] { return rig_.Put(kGuest, "k", "w").error; }), seconds(4));
  EXPECT_EQ(rig_.Get(kGuest, "k"), "w");
}

TEST_F(AnyNode, FindsALeaderOfWhichTheMetadataHasNotHeard) {
  const uint64_t leader = rig_.LeaderOf();
  const uint64_t next = leader % 3 + 1;
  absl::Status moved = absl::UnknownError("not yet");
  rig_.node(leader)->TransferLeadership(ShardId(1), NodeId(next),
                                        [&](absl::Status status) { moved = std::move(status); });
  ASSERT_TRUE(rig_.RunUntil([&] { return rig_.LeaderOf() == next; }));
  ASSERT_TRUE(moved.ok()) << moved;
  EXPECT_LT(TimeOf([&] { return rig_.Put(kGuest, "k", "w").error; }), milliseconds(100));
}

TEST_F(AnyNode, DoesNotWaitForASilentOne) {
  const uint64_t leader = rig_.LeaderOf();
  rig_.network().Block(IndexOf(leader), IndexOf(kGuest), true);
  ReadReply reply;
  const Duration time = TimeOf([&] {
    reply = rig_.Read(kGuest, {.operation = kv::Get{.key = "k"}});
    return reply.error;
  });
  EXPECT_LT(time, seconds(2));
  EXPECT_EQ(reply.result.rows.at(0)->value, "v");
}

TEST_F(AnyNode, SaysInTimeWhyNobodyServes) {
  const uint64_t leader = rig_.LeaderOf();
  for (uint64_t id = 1; id <= 3; ++id) {
    if (id != leader) rig_.Kill(id);
  }
  rig_.world().RunFor(seconds(5));
  for (const uint64_t asked : {leader, kGuest}) {
    const Duration begin = rig_.world().now();
    const WriteReply write = rig_.Write(asked, PutCommand("k", "w"), milliseconds(500));
    EXPECT_LE(rig_.world().now() - begin, milliseconds(510));
    EXPECT_EQ(write.error.reason, Reason::kDeadlineExceeded);
    EXPECT_EQ(write.error.outcome, Outcome::kNotApplied);
    EXPECT_NE(write.error.message.find("majority"), std::string::npos) << write.error.message;
    const ReadReply read = rig_.Read(asked, {.operation = kv::Get{.key = "k"}},
                                     ReadLevel::kLinearizable, milliseconds(500));
    EXPECT_EQ(read.error.reason, Reason::kDeadlineExceeded);
    EXPECT_NE(read.error.message.find("majority"), std::string::npos) << read.error.message;
  }
}

TEST_F(AnyNode, KeepsAWriteForTheNextLeader) {
  const uint64_t leader = rig_.LeaderOf();
  const uint64_t follower = leader % 3 + 1;
  ASSERT_TRUE(rig_.RunUntil([&] { return rig_.node(follower)->Ready(); }));
  std::vector<Error> answers;
  WriteRequest request;
  request.context.deadline = rig_.machine(follower).clock().Now() + seconds(10);
  request.command = MakeBytes(kv::EncodeCommand(PutCommand("k", "w")));
  rig_.Kill(leader);
  ASSERT_TRUE(rig_.RunUntil(
      [&] { return rig_.node(follower)->Status().replicas.at(0).raft.leader.node.is_none(); }));
  rig_.node(follower)->Write(std::move(request),
                             [&](const WriteReply& reply) { answers.push_back(reply.error); });
  ASSERT_TRUE(rig_.RunUntil([&] { return !answers.empty(); }));
  EXPECT_TRUE(answers[0].ok()) << answers[0].message;
}

TEST_F(AnyNode, OpensASessionWhereThereIsOneShard) {
  kv::Command command;
  command.operation = kv::OpenSession{};
  const WriteReply opened = rig_.Write(kGuest, command);
  ASSERT_TRUE(opened.error.ok()) << opened.error.message;
  EXPECT_FALSE(opened.result.session_token.empty());
}

class AnyNodeOfSeveralShards : public AnyNode {
 protected:
  AnyNodeOfSeveralShards() : AnyNode(4) {}
};

TEST_F(AnyNodeOfSeveralShards, ReadsKeysOfAllInOneBatch) {
  kv::BatchGet batch;
  for (int i = 0; i < 30; ++i) {
    batch.keys.push_back("k" + std::to_string(i));
    if (i % 3 == 0) continue;
    ASSERT_TRUE(rig_.Put(kGuest, batch.keys.back(), std::to_string(i)).error.ok());
  }
  for (const uint64_t asked : {uint64_t{1}, kGuest}) {
    const ReadReply reply = rig_.Read(asked, {.operation = batch});
    ASSERT_TRUE(reply.error.ok()) << reply.error.message;
    ASSERT_EQ(reply.result.rows.size(), 30u);
    for (int i = 0; i < 30; ++i) {
      const std::optional<kv::Row>& row = reply.result.rows[i];
      EXPECT_EQ(row.has_value(), i % 3 != 0);
      if (row.has_value()) {
        EXPECT_EQ(row->value, std::to_string(i));
      }
    }
  }
  ReadRequest named;
  named.target.shard = ShardId(1);
  named.context.deadline = rig_.machine(1).clock().Now() + seconds(5);
  named.read.operation = batch;
  std::optional<ReadReply> refused;
  rig_.node(1)->Read(std::move(named), [&](ReadReply reply) { refused = std::move(reply); });
  ASSERT_TRUE(rig_.RunUntil([&] { return refused.has_value(); }));
  EXPECT_EQ(refused->error.reason, Reason::kWrongShard);
}

}  // namespace
}  // namespace flotilla::node
