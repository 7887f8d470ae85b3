// Whole nodes whose disks go back in time, and copies of their data directories.
#include <map>
#include <string>

#include "node/state/peer_file.h"
#include "tests/node/node_rig.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

using namespace std::chrono_literals;

// Machine 4 runs node 1 at an address of its own.
class RollbackTest : public testing::Test {
 protected:
  static constexpr uint64_t kElsewhere = 4;

  void SetUp() override {
    for (const uint64_t id : {1, 2, 3}) rig_.Start(id);
    ASSERT_TRUE(rig_.AwaitLeader());
    Put("early", 1);
  }
  void RunFor(Duration time) { rig_.world().RunFor(time); }
  // Leaves the peers a second to note the progress.
  void Put(const std::string& key, uint64_t at) {
    ASSERT_TRUE(rig_.Put(at, key, "there").error.ok());
    RunFor(1s);
  }
  simulation::SimDisk& Disk(uint64_t id) { return rig_.machine(id).disk(); }
  bool WentBack(uint64_t id) { return rig_.node(id)->Status().went_back_in_time; }
  void Restart(uint64_t id) {
    rig_.PowerOff(id);
    rig_.Start(id);
  }
  void Accept(uint64_t id) {
    rig_.PowerOff(id);
    ASSERT_TRUE(ReplaceFileDurably(Disk(id), JoinPath("/data", kAcceptRollbackFile), "").ok());
    rig_.Start(id);
  }
  std::string AddressOfNode1At(uint64_t id) {
    return rig_.node(id)->Status().peers.at(0).peer_address;
  }
  // Only node 2 has the key "late". Node 3 has seen node 1 write more than it has now. All are off.
  void RestoreNode1BesideALaggingNode3() {
    const auto image = Disk(1).TakeImage();
    Put("seen", 1);
    rig_.PowerOff(3);
    Put("late", 1);
    rig_.PowerOff(1);
    rig_.PowerOff(2);
    Disk(1).RestoreImage(image);
  }
  void RestoreAllFromImagesSecondsApart() {
    std::map<uint64_t, simulation::SimDirTree> images;
    for (const uint64_t id : {1, 2, 3}) {
      images.emplace(id, Disk(id).TakeImage());
      Put("after " + std::to_string(id), 1);
    }
    for (const uint64_t id : {1, 2, 3}) {
      rig_.PowerOff(id);
      Disk(id).RestoreImage(images.at(id));
    }
    for (const uint64_t id : {1, 2, 3}) rig_.Start(id);
  }

  NodeRig rig_{7, 4, 3, [](NodeOptions& options) {
                 if (options.node == NodeId(kElsewhere)) options.node = NodeId(1);
               }};
};

TEST_F(RollbackTest, ARestoredNodeElectsNoLeaderWithALaggingOne) {
  RestoreNode1BesideALaggingNode3();
  for (const uint64_t id : {1, 3}) rig_.Start(id);
  RunFor(10s);
  EXPECT_EQ(rig_.LeaderOf(), 0u);
  EXPECT_TRUE(WentBack(1));
  EXPECT_FALSE(WentBack(3));
  rig_.Start(2);
  EXPECT_EQ(rig_.Get(3, "late"), "there");
}

TEST_F(RollbackTest, ARestoredNodeVotesAgainOnceItHasCaughtUp) {
  RestoreNode1BesideALaggingNode3();
  for (const uint64_t id : {1, 2, 3}) rig_.Start(id);
  ASSERT_TRUE(rig_.RunUntil([&] { return rig_.logged().Count("node_caught_up") == 1; }));
  rig_.PowerOff(2);
  Restart(1);
  EXPECT_EQ(rig_.Get(1, "late"), "there");
  EXPECT_EQ(rig_.logged().Count("node_went_back_in_time"), 1);
}

TEST_F(RollbackTest, ARestoredNodeStillAbstainsAfterARestart) {
  RestoreNode1BesideALaggingNode3();
  for (const uint64_t id : {1, 3}) rig_.Start(id);
  RunFor(3s);
  for (const uint64_t id : {1, 3}) Restart(id);
  RunFor(10s);
  EXPECT_EQ(rig_.LeaderOf(), 0u);
}

TEST_F(RollbackTest, ARestoredNodeThatCannotWriteItsFileIsToldAgain) {
  RestoreNode1BesideALaggingNode3();
  ASSERT_TRUE(Disk(1).CreateDir("/data/PEERS.tmp").ok());
  for (const uint64_t id : {1, 3}) rig_.Start(id);
  RunFor(3s);
  EXPECT_EQ(rig_.logged().Count("peers_not_saved"), 1);
  Restart(1);
  RunFor(10s);
  EXPECT_EQ(rig_.LeaderOf(), 0u);
}

TEST_F(RollbackTest, AWitnessWarnsANodeThatWasAway) {
  rig_.PowerOff(3);
  Put("unseen", 1);
  const auto image = Disk(1).TakeImage();
  Put("late", 1);
  rig_.PowerOff(1);
  Disk(1).RestoreImage(image);
  rig_.Start(3);
  RunFor(1s);
  rig_.PowerOff(2);
  rig_.Start(1);
  RunFor(1s);
  EXPECT_TRUE(WentBack(1));
}

TEST_F(RollbackTest, ANodeThatHasWrittenPastItsLossIsStillRecognized) {
  rig_.PowerOff(3);
  Put("unseen", 1);
  const auto image = Disk(1).TakeImage();
  Put("late", 1);
  for (const uint64_t id : {1, 2}) rig_.PowerOff(id);
  Disk(1).RestoreImage(image);
  // No witness is up, so nothing can prevent this.
  for (const uint64_t id : {1, 3}) rig_.Start(id);
  for (int i = 0; i < 10; ++i) Put("other", 1);
  Restart(1);
  ASSERT_EQ(rig_.logged().Count("node_went_back_in_time"), 0);
  rig_.Start(2);
  EXPECT_TRUE(rig_.RunUntil([&] { return rig_.logged().Count("node_went_back_in_time") > 0; }));
}

TEST_F(RollbackTest, CrashesAndLostFilesRaiseNoAlarm) {
  Random random(1);
  for (int round = 0; round < 30; ++round) {
    const uint64_t id = random.Between(1, 3);
    ASSERT_TRUE(rig_.Put(id, "key", "value").error.ok());
    RunFor(std::chrono::milliseconds(random.Below(700)));
    rig_.PowerOff(id);
    if (round % 3 == 0) Disk(id).Remove("/data/PEERS").IgnoreError();
    rig_.Start(id);
    RunFor(1s);
  }
  EXPECT_EQ(rig_.logged().Count("node_went_back_in_time"), 0);
}

TEST_F(RollbackTest, AnOperatorStartsNodesThatHaveAllGoneBackAndOnlyOnce) {
  RestoreAllFromImagesSecondsApart();
  RunFor(10s);
  ASSERT_EQ(rig_.LeaderOf(), 0u);
  EXPECT_TRUE(WentBack(1) && WentBack(2));
  Accept(2);
  EXPECT_EQ(rig_.Get(1, "after 2"), "there");
  ASSERT_TRUE(rig_.RunUntil([&] { return !WentBack(1); }));
  RunFor(2s);
  RestoreAllFromImagesSecondsApart();
  RunFor(10s);
  EXPECT_TRUE(WentBack(2));
}

TEST_F(RollbackTest, AnOutdatedCopyIsRefusedWhileItsNodeRestarts) {
  Disk(kElsewhere).RestoreImage(Disk(1).TakeImage());
  Put("late", 1);
  for (const uint64_t id : {1, 2, 3}) rig_.Kill(id);
  for (const uint64_t id : {2, 3}) rig_.Start(id);
  rig_.Start(kElsewhere);
  RunFor(5s);
  EXPECT_TRUE(rig_.node(kElsewhere)->Status().connected.empty());
  EXPECT_NE(rig_.node(kElsewhere)->Status().detail.find("outdated copy"), std::string::npos);
  EXPECT_EQ(AddressOfNode1At(2), "n1:6171");
  rig_.Start(1);
  EXPECT_EQ(rig_.Get(1, "late"), "there");
  EXPECT_EQ(rig_.logged().Count("node_went_back_in_time"), 0);
}

TEST_F(RollbackTest, ANodeMovesWithItsCurrentDirectory) {
  rig_.PowerOff(1);
  Disk(kElsewhere).RestoreImage(Disk(1).TakeImage());
  Put("late", 2);
  rig_.Start(kElsewhere);
  EXPECT_EQ(rig_.Get(kElsewhere, "late"), "there");
  EXPECT_EQ(AddressOfNode1At(2), "n4:6171");
}

}  // namespace
}  // namespace flotilla::node
