// Members whose tables are damaged: they vote and append, and lead only to pass on their log.
#include <string>

#include "tests/raft/test_network.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::raft {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class WithoutState : public testing::Test {
 protected:
  static RaftOptions Options() { return {.max_unapplied_bytes = 1000}; }

  void Run(int ticks) {
    for (int tick = 0; tick < ticks; ++tick) {
      network_.TickAll();
      do {
        for (const int node : network_.nodes()) {
          if (network_.IsUp(node)) network_.CompleteAll(node);
        }
      } while (network_.DeliverInFlight() > 0);
    }
  }
  void StartAndElect(int voters, int learners = 0) {
    network_.Start(voters, learners);
    network_.Elect(1);
    Run(2);
  }
  void Compact(int node) {
    network_.at(node).FlushState();
    network_.at(node).Compact(network_.at(node).state().applied);
  }
  void Damage(int node, bool lacks_payloads = false) {
    const Member self = network_.at(node).self();
    TestDisk disk = network_.at(node).disk();
    disk.lacks_state = true;
    disk.lacks_payloads = lacks_payloads;
    network_.Crash(node);
    network_.StartMember(self, disk);
  }
  // Leaves node 3 without the entry "a".
  void CommitWithoutNode3() {
    StartAndElect(3);
    network_.Isolate(3);
    network_.Propose(1, "a");
    Run(2);
  }

  const int timeout_ = RaftOptions().election_timeout_ticks;
  TestNetwork network_{Options()};
};

TEST_F(WithoutState, TwoSuchMembersElectTheThirdAndCommitItsEntries) {
  StartAndElect(3);
  Damage(1);
  Damage(2);
  Run(2 * timeout_);
  ASSERT_EQ(network_.Leader(), 3);
  network_.Propose(3, "a");
  Run(2);
  EXPECT_THAT(network_.commands(3), ElementsAre("a"));
  EXPECT_THAT(network_.commands(1), IsEmpty());
  EXPECT_TRUE(absl::IsUnavailable(network_.core(3).TransferLeadership(NodeId(1))));
}

TEST_F(WithoutState, ItLeadsOnlyUntilASoundVoterHasItsLog) {
  CommitWithoutNode3();
  Damage(1);
  Damage(2);
  Run(5 * timeout_);
  ASSERT_NE(network_.Leader(), 0);
  EXPECT_FALSE(network_.core(network_.Leader()).Propose(MakeBytes("b")).ok());
  network_.Heal();
  Run(5);
  EXPECT_EQ(network_.Leader(), 3);
  EXPECT_THAT(network_.commands(3), ElementsAre("a"));
}

TEST_F(WithoutState, ALeaderMakesWayForAMemberWithALongerLog) {
  CommitWithoutNode3();
  Compact(1);
  Damage(1);
  Damage(2);
  network_.Elect(1);
  ASSERT_EQ(network_.Leader(), 1);
  network_.Heal();
  Run(60 * timeout_);
  EXPECT_EQ(network_.Leader(), 3);
  EXPECT_THAT(network_.commands(3), ElementsAre("a"));
}

TEST_F(WithoutState, AMemberThatHasLostCommandsNeverLeadsNorVotesForAShorterLog) {
  CommitWithoutNode3();
  network_.Crash(1);
  Damage(2, /*lacks_payloads=*/true);
  network_.Heal();
  Run(10 * timeout_);
  EXPECT_EQ(network_.Leader(), 0);
  EXPECT_EQ(network_.core(3).term(), network_.core(2).term());
}

TEST_F(WithoutState, ItsLogStopsGrowingAtTheLimitOfUnappliedBytes) {
  StartAndElect(3);
  Damage(2);
  for (int i = 0; i < 10; ++i) {
    network_.Propose(1, std::string(300, 'a'));
    Run(2);
  }
  EXPECT_EQ(network_.commands(1).size(), 10u);
  EXPECT_LT(network_.core(2).last_index() + 4, network_.core(1).last_index());
}

TEST_F(WithoutState, AJointConfigurationLastsWhileOnlyAnOutgoingVoterHasState) {
  StartAndElect(1, 1);
  Damage(2);
  Run(2);
  network_.Change(1, {.add_voters = {NodeId(2)}, .remove = {NodeId(1)}});
  Run(3 * timeout_);
  EXPECT_EQ(network_.Leader(), 1);
  EXPECT_TRUE(network_.core(1).configuration().IsJoint());

  const Member self = network_.at(2).self();
  TestDisk repaired = network_.at(2).disk();
  repaired.lacks_state = false;
  network_.Crash(2);
  network_.StartMember(self, repaired);
  Run(3 * timeout_);
  EXPECT_EQ(network_.Leader(), 2);
  EXPECT_FALSE(network_.core(2).configuration().IsJoint());
}

}  // namespace
}  // namespace flotilla::raft
