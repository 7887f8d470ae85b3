// flotilla locate, on a cluster that the test describes.
#include <cstdint>
#include <string>

#include "tests/cli/cli_fixture.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::cli {
namespace {

// The key "foo" is in slot 12182, and "bar" in slot 5061.
class CliLocateTest : public CliTest {
 protected:
  ReplicaStatus& AddLeader(uint64_t node_id, uint64_t shard, uint64_t version, uint32_t first_slot,
                           uint32_t last_slot) {
    NodeStatus& node = cluster_.nodes.emplace_back();
    node.node_id = node_id;
    node.endpoint = "n" + std::to_string(node_id) + ":6170";
    ReplicaStatus& replica = node.replicas.emplace_back();
    replica.shard_id = shard;
    replica.shard_version = version;
    replica.first_slot = first_slot;
    replica.last_slot = last_slot;
    replica.role = "leader";
    replica.leader_node_id = node_id;
    replica.voters = {node_id};
    replica.members = {{.node_id = node_id, .voter = true, .active = true}};
    return replica;
  }
};

TEST_F(CliLocateTest, ShowsSlotShardLeaderAndReplicas) {
  AddLeader(1, 7, 1, 0, 5061);
  AddLeader(2, 8, 1, 5062, 16383);
  EXPECT_EQ(Run({"locate", "foo", "{bar}x"}).out,
            "foo\t12182\t8\t2\t2\tn2:6170\n"
            "{bar}x\t5061\t7\t1\t1\tn1:6170\n");
  EXPECT_EQ(Run({"locate", "foo", "-o", "table"}).out,
            "KEY  SLOT   SHARD  LEADER  REPLICAS  LEADER ADDRESS\n"
            "foo  12182  8      2       2         n2:6170\n");
  EXPECT_EQ(Run({"locate", "{foo}\xff", "--json"}).out,
            R"({"key":{"base64":"e2Zvb33/"},"slot":12182,"shard_id":8,"leader_node_id":2,)"
            R"("replicas":[{"node_id":2,"role":"leader","state":"ok","client_address":"n2:6170"}]})"
            "\n");
}

TEST_F(CliLocateTest, AfterASplitTheNewerClaimWins) {
  AddLeader(1, 1, 1, 0, 16383);
  AddLeader(2, 2, 2, 8192, 16383);
  EXPECT_EQ(Run({"locate", "foo", "-o", "raw"}).out, "2");
}

TEST_F(CliLocateTest, AShardWithoutALeaderIsStillShown) {
  ReplicaStatus& replica = AddLeader(1, 1, 1, 0, 16383);
  replica.role = "follower";
  replica.leader_node_id = 0;
  replica.members = {{.node_id = 1}, {.node_id = 2}, {.node_id = 3}};
  EXPECT_EQ(Run({"locate", "foo"}).out, "foo\t12182\t1\t\t1,2,3\t\n");
}

TEST_F(CliLocateTest, ASlotThatNoReachableNodeHoldsIsUnavailable) {
  AddLeader(1, 1, 1, 0, 8191);
  // This replica awaits its first snapshot, so its slots mean nothing.
  AddLeader(2, 2, 0, 0, 16383);
  const Ran ran = Run({"locate", "foo", "bar"});
  EXPECT_EQ(ran.code, 4);
  EXPECT_THAT(ran.err, ::testing::HasSubstr("slot 12182"));
  EXPECT_THAT(ran.out, ::testing::StartsWith("bar\t5061\t1\t"));
}

TEST_F(CliLocateTest, AnEmptyKeyIsRefused) { EXPECT_EQ(Run({"locate", ""}).code, 2); }

}  // namespace
}  // namespace flotilla::cli
