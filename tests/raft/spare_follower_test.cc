// Which messages of a leader may wait (decision 35).
#include <set>
#include <vector>

#include "tests/raft/test_network.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::raft {
namespace {

class RaftSpareFollower : public testing::Test {
 protected:
  void Begin(int voters, int leader, int learners = 0) {
    network_.Start(voters, learners);
    network_.Elect(leader);
    // The answers of the other followers come too late to be needed.
    Commit(leader, (leader + voters - 2) % voters + 1);
  }
  // Commits an entry while the messages to one node are delayed.
  void Commit(int leader, int late) {
    network_.Propose(leader, "x");
    const std::vector<Message> delayed = TakeMessagesTo(late);
    network_.Stabilize();
    for (const Message& message : delayed) network_.Deliver(message);
    network_.Stabilize();
  }
  std::vector<Message> TakeMessagesTo(int node) {
    return network_.Extract([node](const Message& one) { return one.to.node == NodeId(node); });
  }
  std::set<uint64_t> SparesInFlight() {
    std::set<uint64_t> nodes;
    for (const Message& message : network_.in_flight()) {
      if (message.may_wait) nodes.insert(message.to.node.value());
    }
    return nodes;
  }

  TestNetwork network_;
};

TEST_F(RaftSpareFollower, TheNextNodeIsPreferredAndLearnersAreNoSpares) {
  Begin(3, 3, 1);
  network_.Propose(3, "x");
  EXPECT_THAT(SparesInFlight(), testing::ElementsAre(2));
}

TEST_F(RaftSpareFollower, FiveVotersHaveTwoSpares) {
  Begin(5, 1);
  network_.Propose(1, "x");
  EXPECT_THAT(SparesInFlight(), testing::ElementsAre(4, 5));
}

TEST_F(RaftSpareFollower, NothingWaitsWhileThePreferredFollowerIsTheSlowerOne) {
  Begin(3, 1);
  Commit(1, 2);
  network_.Propose(1, "x");
  EXPECT_THAT(SparesInFlight(), testing::IsEmpty());
  network_.Stabilize();
  Commit(1, 3);
  network_.Propose(1, "x");
  EXPECT_THAT(SparesInFlight(), testing::ElementsAre(3));
}

TEST_F(RaftSpareFollower, ReadRoundsMayWaitButHeartbeatsMayNot) {
  Begin(3, 1);
  ASSERT_TRUE(network_.Step(1, [](RaftCore& core) { return core.ReadIndex(); }).ok());
  EXPECT_THAT(SparesInFlight(), testing::ElementsAre(3));
  network_.Stabilize();
  while (network_.in_flight().empty()) network_.Tick(1);
  EXPECT_THAT(SparesInFlight(), testing::IsEmpty());
}

TEST_F(RaftSpareFollower, ASpareThatServesAReadLearnsOfTheCommitWithoutATick) {
  Begin(3, 1);
  const Position proposed = network_.Propose(1, "x");
  const std::vector<Message> held = TakeMessagesTo(3);
  network_.Stabilize();
  ASSERT_TRUE(network_.Step(3, [](RaftCore& core) { return core.ReadIndex(); }).ok());
  while (network_.DeliverInFlight() > 0) continue;
  for (const Message& message : held) network_.Deliver(message);
  network_.CompleteAll(3);
  while (network_.DeliverInFlight() > 0) continue;
  EXPECT_EQ(network_.core(3).commit(), proposed.index);
}

TEST_F(RaftSpareFollower, AFollowerDoesNotWaitForTheCampaignOfOneThatLags) {
  for (const int lagging : {2, 3}) {
    TestNetwork network;
    network.Start(3);
    network.Elect(1);
    network.Cut(1, lagging);
    network.Propose(1, "x");
    network.Stabilize();
    network.Crash(1);
    for (const int node : {2, 3}) {
      network.Step(node, [](RaftCore& core) { core.PeerLost(NodeId(1)); });
    }
    network.Stabilize();
    EXPECT_EQ(network.Leader(), 5 - lagging);
  }
}

}  // namespace
}  // namespace flotilla::raft
