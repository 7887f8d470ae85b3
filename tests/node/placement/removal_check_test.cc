// What was true when a removal was planned may be false when its order is due.
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/node/placement/balancer_rig.h"

namespace flotilla::node {
namespace {

using ::testing::ElementsAre;

class RemovalCheckTest : public ::testing::Test {
 protected:
  // The planner is about to remove the replica on node 2.
  RemovalCheckTest() { rig_.SetMembers({1, 2, 3, 4}); }

  void Look(int times) {
    for (; times > 0; --times) rig_.Look();
  }

  BalancerRig rig_;
};

TEST_F(RemovalCheckTest, ANodeThatDiedJustBeforeThePlanLosesItsReplica) {
  rig_.silent[4] = true;
  Look(20);
  EXPECT_THAT(rig_.Voters(), ElementsAre(1, 2, 3));
}

TEST_F(RemovalCheckTest, ADrainingNodeKeepsItsReplicaRatherThanOneThatIsDown) {
  rig_.silent[4] = true;
  rig_.SetDuty(2, sharding::NodeDuty::kDrain);
  Look(20);
  EXPECT_THAT(rig_.Voters(), ElementsAre(1, 2, 3));
}

TEST_F(RemovalCheckTest, ARemovalWaitsUntilTheOtherVotersKeepUp) {
  rig_.keep_up = {2, 3};
  Look(20);
  EXPECT_THAT(rig_.Voters(), ElementsAre(1, 2, 3, 4));
  rig_.keep_up = {2, 3, 4};
  Look(2);
  EXPECT_THAT(rig_.Voters(), ElementsAre(1, 3, 4));
}

TEST_F(RemovalCheckTest, ARemovalEndsWhenTheReplicasAreRaisedAgain) {
  Look(1);
  rig_.replicas = 4;
  Look(20);
  EXPECT_EQ(rig_.state(1), kv::OperationState::kFailed);
  EXPECT_TRUE(rig_.orders.empty());
}

TEST_F(RemovalCheckTest, AMoveKeepsTheOldReplicaIfTheNewOneDiesAfterItsPromotion) {
  rig_.SetMembers({1, 2, 3});
  ASSERT_TRUE(rig_.Ask(sharding::MoveReplica{BalancerRig::kShard, NodeId(2), NodeId(4)}).ok());
  rig_.SetMembers({1, 2, 3, 4});
  rig_.silent[4] = true;
  rig_.keep_up = {2, 3};
  Look(20);
  EXPECT_THAT(rig_.Voters(), ElementsAre(1, 2, 3));
}

}  // namespace
}  // namespace flotilla::node
