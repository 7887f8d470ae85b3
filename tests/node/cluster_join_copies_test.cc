// One identity at two addresses: a node that has moved, and copies of its data directory.
#include "tests/node/cluster_join_fixture.h"

namespace flotilla::node {
namespace {

TEST_F(ClusterJoinTest, APeerThatMovedIsFoundAgain) {
  for (const uint64_t id : {1, 2, 3}) Start(id);
  Run();
  Hello moved = nodes_[2]->join().LocalHello();
  moved.self.peer_address = "elsewhere:1";
  ASSERT_TRUE(nodes_[1]->join().OnExchange(moved).ok());
  EXPECT_EQ(nodes_[1]->addresses[NodeId(2)].peer_address, "elsewhere:1");
}

TEST_F(ClusterJoinTest, ARecoveredCopyStopsNoNodeWhateverItListsAndWhoeverIsDown) {
  FormAndServe();
  const Identity copy = Recovered(3);
  StartCopy(copy, 4);
  Run();
  StartCopy(copy, 4, {AddressOf(1), AddressOf(2), AddressOf(3)});
  Run();
  for (auto& [place, node] : nodes_) EXPECT_TRUE(node->failure.ok()) << node->failure;
  Kill(3);
  for (const uint64_t id : {1, 2}) Start(id);
  Run(std::chrono::seconds(20));
  for (auto& [place, node] : nodes_) EXPECT_TRUE(node->failure.ok()) << node->failure;
  EXPECT_EQ(nodes_[1]->addresses[NodeId(3)].peer_address, AddressOf(3));
}

TEST_F(ClusterJoinTest, ARecoveryBehindAPartitionStopsTheMajorityOnceThatHeals) {
  FormAndServe();
  List({1, 2, 3});
  cut_ = {1};
  for (const uint64_t id : {2, 3}) nodes_[id]->except = {NodeId(1)};
  StartCopy(Recovered(1), 1);
  Run(std::chrono::seconds(20));
  EXPECT_TRUE(Stopped().empty());
  cut_.clear();
  Run(std::chrono::seconds(2));
  EXPECT_EQ(Stopped(), (std::set<uint64_t>{2, 3}));
  EXPECT_NE(nodes_[2]->failure.message().find("keep this data directory"), std::string::npos);
}

TEST_F(ClusterJoinTest, LostNodesThatRestartStopWithoutHearingFromTheMetadata) {
  FormAndServe();
  StartCopy(Recovered(1), 1);
  for (const uint64_t id : {2, 3}) Start(id, {});
  Run(std::chrono::milliseconds(100));
  EXPECT_EQ(Stopped(), (std::set<uint64_t>{2, 3}));
}

TEST_F(ClusterJoinTest, ASurvivorThatIsNoInitialNodeStopsThoseWhoKnowItsAddress) {
  FormAndServe();
  Start(4);
  Run();
  StartCopy(Recovered(4), 4);
  Kill(1);
  Start(2, {1, 2, 4});
  Start(3).listed = {{NodeId(4), AddressOf(4)}};
  Run();
  EXPECT_EQ(Stopped(), (std::set<uint64_t>{2, 3}));
}

TEST_F(ClusterJoinTest, ARecoveredCopyAtAnotherNodesAddressStopsNobody) {
  FormAndServe();
  List({1, 2});
  for (const uint64_t id : {1, 2}) nodes_[id]->except = {NodeId(3)};
  StartCopy(Recovered(2), 3);
  Run(std::chrono::seconds(20));
  EXPECT_TRUE(Stopped().empty());
  // After a restart they know only the initial nodes.
  for (const uint64_t id : {1, 2}) Start(id);
  Run(std::chrono::seconds(20));
  EXPECT_TRUE(Stopped().empty());
  EXPECT_NE(nodes_[2]->join().Describe().find("recovered data directory"), std::string::npos);
}

TEST_F(ClusterJoinTest, ARecoveredCopyAtItsNodesFormerAddressStopsNobody) {
  FormAndServe();
  List({1, 2});
  // For node 1 it was removed, and for node 2 it has moved.
  nodes_[2]->listed[NodeId(3)] = AddressOf(4);
  for (const uint64_t id : {1, 2}) nodes_[id]->connected = false;
  StartCopy(Recovered(3), 3);
  Run(std::chrono::seconds(20));
  EXPECT_TRUE(Stopped().empty());
}

TEST_F(ClusterJoinTest, ANodeThatOnePeerTakesForACopyStaysWhileAnotherIsConnected) {
  FormAndServe();
  // Node 1 loses the original, and meets the copy first.
  cut_ = {3};
  nodes_[1]->except = {NodeId(3)};
  nodes_[3]->except = {NodeId(1)};
  StartCopy(nodes_[3]->identity(), 4);
  Run();
  ASSERT_EQ(nodes_[1]->addresses[NodeId(3)].peer_address, AddressOf(4));
  nodes_[1]->except.clear();
  nodes_[4]->connected = true;
  nodes_[4]->except = {NodeId(2)};
  cut_.clear();
  Run(std::chrono::seconds(30));
  EXPECT_TRUE(Stopped().empty());
  nodes_[4]->connected = false;
  Run(std::chrono::seconds(30));
  EXPECT_EQ(Stopped(), std::set<uint64_t>{4});
}

TEST_F(ClusterJoinTest, APlainCopyBesideItsOriginalTakesNothingOverAndStops) {
  FormAndServe();
  StartCopy(nodes_[3]->identity(), 4);
  Run(std::chrono::seconds(30));
  EXPECT_TRUE(absl::IsFailedPrecondition(nodes_[4]->failure));
  EXPECT_NE(nodes_[4]->failure.message().find("already runs at n3"), std::string::npos);
  for (const uint64_t id : {1, 2, 3}) EXPECT_TRUE(nodes_[id]->failure.ok());
  for (const uint64_t id : {1, 2}) {
    EXPECT_EQ(nodes_[id]->addresses[NodeId(3)].peer_address, AddressOf(3));
  }
}

TEST_F(ClusterJoinTest, ANodeThatHasMovedOutwaitsItsDeadConnections) {
  FormAndServe();
  const Identity identity = nodes_[3]->identity();
  Kill(3);
  StartCopy(identity, 4);
  Run(std::chrono::seconds(30));
  nodes_[1]->connected = false;
  Run();
  EXPECT_TRUE(nodes_[4]->failure.ok()) << nodes_[4]->failure;
  EXPECT_EQ(nodes_[1]->addresses[NodeId(3)].peer_address, AddressOf(4));
}

TEST_F(ClusterJoinTest, AConnectedPeerMayAdvertiseAnotherOfItsAddresses) {
  FormAndServe();
  const Identity identity = nodes_[3]->identity();
  Kill(3);
  StartCopy(identity, 4);
  // It listens where it did before.
  nodes_[3] = std::move(nodes_.extract(4).mapped());
  Run();
  EXPECT_EQ(nodes_[1]->addresses[NodeId(3)].peer_address, AddressOf(4));
}

}  // namespace
}  // namespace flotilla::node
