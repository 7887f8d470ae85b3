// A cluster that has outlived its first nodes, whose addresses others may have taken.
#include "tests/node/cluster_join_fixture.h"

namespace flotilla::node {
namespace {

class MovedClusterTest : public ClusterJoinTest {
 protected:
  // Nodes 4 to 6 join, and nodes 1 to 3 lose their disks. Nobody has forgotten them yet.
  void SetUp() override {
    FormAndServe();
    for (const uint64_t id : {4, 5, 6}) Start(id);
    Run();
    for (const uint64_t id : {1, 2, 3}) Wipe(id);
  }
  void ForgetFirstNodes() {
    List({4, 5, 6});
    Run(std::chrono::seconds(10));
  }
  void CutPower() {
    nodes_.clear();
    for (auto& [place, disk] : disks_) disk->Crash(simulation::CrashModel::LoseAllUnsynced());
  }
};

TEST_F(MovedClusterTest, ItsNodesRememberEachOtherAndNotTheRemovedOnes) {
  ForgetFirstNodes();
  CutPower();
  Start(4);
  Run();
  EXPECT_EQ(nodes_[4]->addresses.size(), 2u);
  EXPECT_EQ(nodes_[4]->addresses[NodeId(6)].peer_address, AddressOf(6));
}

TEST_F(MovedClusterTest, ANodeWithADamagedFileStartsAndIsFound) {
  CutPower();
  ASSERT_TRUE(DiskOf(4).FlipBit("/data/PEERS", 20, 1).ok());
  for (const uint64_t id : {4, 5}) Start(id);
  Run();
  EXPECT_EQ(nodes_[4]->addresses[NodeId(5)].peer_address, AddressOf(5));
}

TEST_F(MovedClusterTest, EmptyNodesAtItsOldAddressesFormTheirOwnCluster) {
  CutPower();
  for (const uint64_t id : {4, 5, 6}) Start(id);
  for (const uint64_t id : {1, 2}) Start(id);
  Run(std::chrono::seconds(20));
  Start(3);
  Run(std::chrono::seconds(20));
  EXPECT_TRUE(Stopped().empty());
  EXPECT_TRUE(OneClusterOf({1, 2, 3}));
  EXPECT_FALSE(OneClusterOf({1, 4}));
}

TEST_F(MovedClusterTest, AnEmptyNodeAtAnOldAddressNeitherJoinsNorDisplacesAPeer) {
  CutPower();
  Start(4);
  nodes_[1] = std::make_unique<Joiner>(world_, DiskOf(1), 5, std::vector{AddressOf(9)}, 2,
                                       kv::Limits(), /*place=*/1);
  Run(std::chrono::seconds(20));
  EXPECT_EQ(nodes_[1]->joined, 0);
  EXPECT_EQ(nodes_[4]->addresses[NodeId(5)].peer_address, AddressOf(5));
}

TEST_F(MovedClusterTest, ALoneNodeAtAnOldAddressFormsItsOwnCluster) {
  ForgetFirstNodes();
  CutPower();
  Start(4);
  Start(1, {1}, 1);
  Run(std::chrono::seconds(20));
  EXPECT_TRUE(Stopped().empty());
  EXPECT_EQ(nodes_[1]->joined, 1);
}

TEST_F(MovedClusterTest, AnotherClusterAtAllListedAddressesDoesNotStopANodeThatWaitsForItsPeers) {
  ForgetFirstNodes();
  CutPower();
  for (const uint64_t id : {1, 2, 3}) Start(id);
  Run();
  Start(4);
  Run(std::chrono::minutes(2));
  EXPECT_TRUE(Stopped().empty());
}

TEST_F(MovedClusterTest, ADirectoryInThePlaceOfAnotherClustersMemberStops) {
  CutPower();
  for (const uint64_t id : {1, 2, 3}) Start(id);
  Run();
  nodes_[3] = std::make_unique<Joiner>(
      world_, DiskOf(4), 4, std::vector{AddressOf(1), AddressOf(2)}, 3, kv::Limits(), /*place=*/3);
  Run(std::chrono::seconds(20));
  EXPECT_EQ(Stopped(), std::set<uint64_t>{3});
}

}  // namespace
}  // namespace flotilla::node
