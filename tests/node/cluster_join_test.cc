// Nodes that look for each other, in every order and with every accident that once split a cluster.
#include "node/cluster_join.h"

#include "tests/node/cluster_join_fixture.h"

namespace flotilla::node {
namespace {

TEST_F(ClusterJoinTest, ThreeEmptyNodesFormOneCluster) {
  for (const uint64_t id : {3, 1, 2}) Start(id);
  Run();
  EXPECT_TRUE(OneClusterOf({1, 2, 3}));
  for (const uint64_t id : {1, 2, 3}) {
    EXPECT_EQ(nodes_[id]->joined, 1);
    EXPECT_EQ(nodes_[id]->identity().initial_members.size(), 3u);
  }
}

TEST_F(ClusterJoinTest, ASlowPeerIsNotAskedAgainBeforeItAnswers) {
  round_trip_ = std::chrono::milliseconds(900);
  Start(1, {1, 2}, 2);
  Run(round_trip_ / 2);
  EXPECT_EQ(under_way_.size(), 1u);
}

TEST_F(ClusterJoinTest, NodesFarFromEachOtherFormACluster) {
  round_trip_ = std::chrono::milliseconds(900);
  for (const uint64_t id : {3, 1, 2}) Start(id);
  Run();
  EXPECT_TRUE(OneClusterOf({1, 2, 3}));
}

TEST_F(ClusterJoinTest, ASingleNodeFormsItsClusterAlone) {
  Start(1, {}, 1);
  Run();
  EXPECT_TRUE(OneClusterOf({1}));
}

// An operator may start it by the line that has always worked, and its disk is lost or not mounted.
TEST_F(ClusterJoinTest, ASoleInitialNodeThatLostItsDiskFoundsNoSecondCluster) {
  Start(1, {1}, 1);
  Run();
  Start(2, {1}, 1);
  Run();
  ASSERT_TRUE(OneClusterOf({1, 2}));
  for (int away = 0; away < 1250; away += 50) {
    Wipe(1);
    Run(std::chrono::milliseconds(away));
    Start(1, {1}, 1);
    Run();
    EXPECT_EQ(nodes_[1]->joined, 0) << "away for " << away << " ms";
    EXPECT_TRUE(absl::IsFailedPrecondition(nodes_[1]->failure)) << nodes_[1]->failure;
  }
}

TEST_F(ClusterJoinTest, NothingIsFormedWhileOneListedNodeIsSilent) {
  Start(1);
  Start(2);
  Run();
  EXPECT_EQ(nodes_[1]->joined, 0);
  EXPECT_NE(nodes_[1]->join().Describe().find(AddressOf(3)), std::string::npos);
  EXPECT_EQ(nodes_[1]->join().Describe().find(AddressOf(1)), std::string::npos);
  Start(3);
  Run();
  EXPECT_TRUE(OneClusterOf({1, 2, 3}));
}

TEST_F(ClusterJoinTest, DifferentPlansFormNothing) {
  Start(1);
  Start(2);
  Start(3, {1, 2, 3}, 2);
  Run();
  for (const uint64_t id : {1, 2, 3}) EXPECT_EQ(nodes_[id]->joined, 0);
}

// Limits decide what a command does: replicas that began with different ones would diverge.
TEST_F(ClusterJoinTest, DifferentLimitsFormNothingAndAreNamed) {
  Start(1);
  Start(2);
  kv::Limits larger;
  larger.max_value_bytes *= 2;
  Start(3, {1, 2, 3}, 3, larger);
  Run();
  for (const uint64_t id : {1, 2, 3}) EXPECT_EQ(nodes_[id]->joined, 0);
  EXPECT_NE(nodes_[1]->join().Describe().find("max-value-size"), std::string::npos)
      << nodes_[1]->join().Describe();
}

TEST_F(ClusterJoinTest, AnInitialNodeBeginsWithTheClustersLimitsWhateverItsOwnAreByThen) {
  for (const uint64_t id : {1, 2, 3}) Start(id);
  cut_ = {3};
  Run(std::chrono::milliseconds(50));
  cut_.clear();
  Run();
  Kill(3);
  kv::Limits larger;
  larger.max_value_bytes *= 2;
  Start(3, {1, 2, 3}, 3, larger);
  Run();
  EXPECT_EQ(nodes_[3]->identity().plan, nodes_[1]->identity().plan);
  EXPECT_EQ(nodes_[3]->join().LocalHello().plan, nodes_[1]->identity().plan);
}

TEST_F(ClusterJoinTest, AListLongerThanThePlanFormsNothing) {
  for (const uint64_t id : {1, 2, 3, 4}) Start(id, {1, 2, 3, 4}, 3);
  Run();
  for (const uint64_t id : {1, 2, 3, 4}) EXPECT_EQ(nodes_[id]->joined, 0);
}

TEST_F(ClusterJoinTest, ARestartRejoinsWithTheSameLine) {
  for (const uint64_t id : {1, 2, 3}) Start(id);
  Run();
  const ClusterId cluster = nodes_[2]->identity().cluster;
  Kill(2);
  Start(2);
  Run();
  EXPECT_EQ(nodes_[2]->joined, 1);
  EXPECT_EQ(nodes_[2]->identity().cluster, cluster);
}

TEST_F(ClusterJoinTest, AnInitialNodeThatDiedBeforeItHeardLearnsLater) {
  for (const uint64_t id : {1, 2, 3}) Start(id);
  world_.RunFor(std::chrono::milliseconds(5));
  // Node 1 forms as soon as both answers are in; the others are cut off at that moment.
  Carry(1);
  DeliverDue();
  ASSERT_FALSE(nodes_[1]->identity().cluster.is_none());
  Kill(1);
  Run();
  EXPECT_EQ(nodes_[2]->joined, 0);
  Start(1);
  Run();
  EXPECT_TRUE(OneClusterOf({1, 2, 3}));
}

TEST_F(ClusterJoinTest, AWipedInitialNodeIsRefusedByName) {
  for (const uint64_t id : {1, 2, 3}) Start(id);
  Run();
  Wipe(3);
  Start(3);
  Run();
  EXPECT_EQ(nodes_[3]->joined, 0);
  EXPECT_TRUE(nodes_[3]->identity().cluster.is_none());
  // It asks, and is refused; or it hears the initial nodes, and knows by itself.
  const bool told = !nodes_[3]->failure.ok() ||
                    nodes_[3]->join().Describe().find("new node id") != std::string::npos;
  EXPECT_TRUE(told) << nodes_[3]->join().Describe();
}

TEST_F(ClusterJoinTest, AWipedFormerDoesNotFormASecondClusterBesideTheFirst) {
  for (const uint64_t id : {1, 2, 3}) Start(id);
  Run();
  const ClusterId cluster = nodes_[2]->identity().cluster;
  Wipe(1);
  cut_ = {2, 3};
  Start(1);
  Run();
  EXPECT_TRUE(nodes_[1]->identity().cluster.is_none());
  cut_.clear();
  Run();
  EXPECT_TRUE(nodes_[1]->identity().cluster.is_none());
  EXPECT_EQ(nodes_[2]->identity().cluster, cluster);
}

TEST_F(ClusterJoinTest, ALaterNodeJoinsWithoutBeingAnInitialNode) {
  for (const uint64_t id : {1, 2, 3}) Start(id);
  Run();
  Start(4);
  Run();
  EXPECT_TRUE(OneClusterOf({1, 2, 3, 4}));
  EXPECT_EQ(nodes_[4]->identity().initial_members.size(), 3u);
  EXPECT_TRUE(nodes_[1]->addresses.contains(NodeId(4)));
}

// Found by the simulator: as members of one group they could not reach each other.
TEST_F(ClusterJoinTest, LaterNodesMeetThoughNobodyListsThem) {
  for (const uint64_t id : {1, 2, 3}) Start(id);
  Run();
  Start(4, {1, 2, 3});
  Run();
  Start(5, {1, 2, 3});
  Run();
  EXPECT_TRUE(nodes_[4]->addresses.contains(NodeId(5)));
  EXPECT_TRUE(nodes_[5]->addresses.contains(NodeId(4)));
}

// Found by the simulator: the one could not be given a replica by the other, for ever.
TEST_F(ClusterJoinTest, NodesThatMissedEachOtherMeetThroughTheMetadata) {
  for (const uint64_t id : {1, 2, 3}) Start(id);
  Run();
  Start(4, {1, 2, 3});
  Run();
  // The others name node 4 to node 5, which cannot reach it now. Then all are connected to all whom
  // they know, and ask nobody any more.
  cut_.insert(4);
  Start(5, {1, 2, 3});
  Run();
  for (auto& [id, node] : nodes_) node->connected = true;
  Run(std::chrono::seconds(20));
  cut_.clear();
  Run(std::chrono::seconds(20));
  ASSERT_FALSE(nodes_[4]->addresses.contains(NodeId(5)));
  ASSERT_FALSE(nodes_[5]->addresses.contains(NodeId(4)));
  for (const uint64_t id : {1, 4, 5}) nodes_[4]->listed[NodeId(id)] = AddressOf(id);
  Run(std::chrono::seconds(20));
  EXPECT_EQ(nodes_[4]->addresses[NodeId(5)].peer_address, AddressOf(5));
  EXPECT_EQ(nodes_[5]->addresses[NodeId(4)].peer_address, AddressOf(4));
}

TEST_F(ClusterJoinTest, ASilentPeerIsForgottenUnlessTheMetadataOrAGroupHasIt) {
  FormAndServe();
  Kill(3);
  nodes_[1]->except = nodes_[2]->except = {NodeId(3)};
  Run(std::chrono::seconds(10));
  EXPECT_TRUE(nodes_[1]->addresses.contains(NodeId(3))) << "the directory has not been heard";
  List({1, 2, 3});
  Run(std::chrono::seconds(10));
  EXPECT_TRUE(nodes_[1]->addresses.contains(NodeId(3)));
  List({1, 2});
  nodes_[2]->in_groups = {NodeId(3)};
  Run(std::chrono::seconds(10));
  EXPECT_FALSE(nodes_[1]->addresses.contains(NodeId(3)));
  EXPECT_TRUE(nodes_[2]->addresses.contains(NodeId(3)));
}

TEST_F(ClusterJoinTest, TwoNodesUnderOneIdFormNothing) {
  Start(1);
  Start(2);
  // A second node 2, at the third address.
  simulation::SimDisk other(99);
  nodes_[3] = std::make_unique<Joiner>(
      world_, other, 2, std::vector<std::string>{AddressOf(1), AddressOf(2), AddressOf(3)}, 3);
  Run();
  EXPECT_EQ(nodes_[1]->joined, 0);
  nodes_.clear();
}

TEST_F(ClusterJoinTest, NodesOfTwoClustersRefuseEachOther) {
  Start(1, {}, 1);
  Start(2, {}, 1);
  Run();
  const absl::StatusOr<Hello> reply = nodes_[1]->join().OnExchange(nodes_[2]->join().LocalHello());
  EXPECT_EQ(reply.status().code(), absl::StatusCode::kFailedPrecondition);
}

TEST_F(ClusterJoinTest, ANodeWithTheDirOfAnotherClusterIsToldSo) {
  Start(3, {3}, 1);
  Run();
  Kill(3);
  for (const uint64_t id : {1, 2}) Start(id, {1, 2}, 2);
  Run();
  Start(3, {1, 2}, 2);
  Run();
  EXPECT_TRUE(nodes_[3]->failure.ok()) << "its own cluster may not have called it yet";
  Run(std::chrono::seconds(12));
  EXPECT_TRUE(absl::IsFailedPrecondition(nodes_[3]->failure)) << nodes_[3]->failure;
  EXPECT_NE(nodes_[3]->failure.message().find("belongs to another cluster"), std::string::npos);
  for (const uint64_t id : {1, 2}) EXPECT_TRUE(nodes_[id]->failure.ok());
}

TEST_F(ClusterJoinTest, AStrangerAmongThePeersStopsNobodyElse) {
  Start(3, {3}, 1);
  Run();
  Kill(3);
  for (const uint64_t id : {1, 2}) Start(id, {1, 2}, 2);
  Run();
  Kill(1);
  Start(3, {1, 2}, 2);
  Start(1, {1, 2, 3}, 2);
  Run();
  for (const uint64_t id : {1, 2}) EXPECT_TRUE(nodes_[id]->failure.ok()) << nodes_[id]->failure;
}

TEST_F(ClusterJoinTest, ANodeThatListsOnlyItselfOutlivesAStrangerAtAPeersAddress) {
  Start(1, {1}, 1);
  Run();
  Start(2, {1}, 1);
  Run();
  ReplaceByStranger(2);
  Run(std::chrono::seconds(20));
  EXPECT_NE(nodes_[1]->join().CheckPeer(nodes_[2]->join().LocalHello()), absl::OkStatus());
  EXPECT_TRUE(nodes_[1]->failure.ok()) << nodes_[1]->failure;
}

TEST_F(ClusterJoinTest, ANodeThatItsClusterHasTakenOutlivesRefusalsByAllWhomItLists) {
  for (const uint64_t id : {1, 2}) Start(id, {1, 2}, 2);
  Run();
  Start(3, {1}, 2);
  Run();
  nodes_[3]->connected = true;
  Run();
  nodes_[3]->connected = false;
  Kill(2);
  ReplaceByStranger(1);
  Run(std::chrono::seconds(20));
  EXPECT_TRUE(nodes_[3]->failure.ok()) << nodes_[3]->failure;
}

TEST_F(ClusterJoinTest, AnotherMachineUnderALaterNodesIdIsRefused) {
  Start(1, {1}, 1);
  Run();
  Start(4, {1}, 1);
  Run();
  const Hello real = nodes_[4]->join().LocalHello();
  nodes_[1]->disks[NodeId(4)] = real.self.incarnation;
  Hello other = real;
  other.self.incarnation = Incarnation(99);
  other.self.peer_address = "elsewhere:1";
  const absl::StatusOr<Hello> reply = nodes_[1]->join().OnExchange(other);
  EXPECT_TRUE(absl::IsFailedPrecondition(reply.status()));
  EXPECT_NE(reply.status().message().find("node id that was never used"), std::string::npos);
  EXPECT_EQ(nodes_[1]->addresses[NodeId(4)], real.self);
  EXPECT_TRUE(nodes_[1]->join().OnExchange(real).ok());
}

TEST_F(ClusterJoinTest, NoCommonProtocolVersionIsRefused) {
  Start(1, {}, 1);
  Run();
  Hello newer = nodes_[1]->join().LocalHello();
  newer.self.node = NodeId(9);
  newer.protocol_oldest = 7;
  newer.protocol_newest = 8;
  EXPECT_EQ(nodes_[1]->join().CheckPeer(newer).code(), absl::StatusCode::kFailedPrecondition);
}

}  // namespace
}  // namespace flotilla::node
