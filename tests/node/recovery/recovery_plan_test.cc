// What becomes of each shard, for surveys that are written by hand.
#include "node/recovery/recovery_plan.h"

#include <string>
#include <utility>
#include <vector>

#include "kv/metadata/metadata.h"
#include "node/state/recovery_marks.h"
#include "tests/support/golden_file.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

using Fate = ShardPlan::Fate;
using Ids = std::vector<uint64_t>;
using sharding::ShardDescriptor;

constexpr uint16_t kLast = sharding::kSlotCount - 1;
constexpr ShardId kFirst(1);

ShardDescriptor Shard(uint64_t id, uint16_t first, uint16_t last, uint64_t version) {
  return {ShardId(id), {sharding::Slot{first}, sharding::Slot{last}}, version};
}

// A replica's id is that of its node.
std::vector<raft::Member> Members(const Ids& nodes) {
  std::vector<raft::Member> members;
  for (const uint64_t node : nodes) members.push_back({NodeId(node), ReplicaId(node)});
  return members;
}

class RecoveryPlanTest : public testing::Test {
 protected:
  NodeSurvey& Survivor(uint64_t node) {
    return nodes_
        .try_emplace(node, NodeSurvey{.node = NodeId(node),
                                      .incarnation = Incarnation(node),
                                      .cluster = ClusterId(0xc1),
                                      .bootstrap_shards = 1})
        .first->second;
  }

  ReplicaSurvey& Holds(uint64_t node, const Ids& voters, uint64_t last,
                       const ShardDescriptor& shard = Shard(1, 0, kLast, 1)) {
    ReplicaSurvey& replica = Survivor(node).replicas[shard.shard];
    replica.replica = ReplicaId(node);
    replica.term = replica.last_term = Term(2);
    replica.last = LogIndex(last);
    replica.configuration.voters = Members(voters);
    replica.configuration.next_replica_id = ReplicaId(10);
    replica.configuration_is_committed = true;
    replica.may_campaign = replica.configuration.IsVoter(replica.replica);
    replica.states = {{.descriptor = shard, .last = replica.last, .committed = replica.last}};
    return replica;
  }

  ReplicaSurvey& HoldsAssembled(uint64_t node, const Ids& voters, uint64_t last, bool has_loss) {
    ReplicaSurvey& replica = Holds(node, voters, last);
    replica.damage = "x";
    replica.true_end = {replica.last_term, replica.last};
    replica.states[0].is_assembled = true;
    replica.states[0].has_loss = has_loss;
    return replica;
  }

  std::vector<NodeSurvey> Surveys() const {
    std::vector<NodeSurvey> surveys;
    for (const auto& [node, survey] : nodes_) surveys.push_back(survey);
    return surveys;
  }
  RecoveryPlan Plan() const { return PlanRecovery(Surveys()).value(); }

  // "1:0-99 from 1@7, 2:100-16383 kept", without the metadata shard.
  std::string Ring() const {
    std::string text;
    for (const ShardPlan& shard : Plan().shards) {
      const ShardDescriptor& own = shard.descriptor;
      if (own.shard == kv::kMetadataShard) continue;
      text += (text.empty() ? "" : ", ") + ToString(own.shard) + ":" +
              std::to_string(own.slot_range.first.value) + "-" +
              std::to_string(own.slot_range.last.value);
      if (shard.fate == Fate::kRevived) {
        text += " from " + ToString(shard.from.descriptor.shard) + "@" + ToString(shard.from.last);
      } else {
        text += shard.fate == Fate::kKept ? " kept" : " empty";
      }
    }
    return text;
  }

  std::map<uint64_t, NodeSurvey> nodes_;
};

TEST_F(RecoveryPlanTest, AShardWithAMajorityIsKept) {
  Holds(1, {1, 2, 3}, 7);
  Holds(2, {1, 2, 3}, 5);
  EXPECT_EQ(Ring(), "1:0-16383 kept");
  EXPECT_EQ(Plan().lost, std::set{NodeId(3)});
}

TEST_F(RecoveryPlanTest, ALaterTermBeatsALongerLog) {
  Holds(1, {1, 2, 3, 4, 5}, 9);
  Holds(2, {1, 2, 3, 4, 5}, 6).last_term = Term(3);
  const ShardPlan shard = Plan().shards.front();
  EXPECT_EQ(shard.node, NodeId(2));
  EXPECT_FALSE(shard.lacks_nothing);
}

TEST_F(RecoveryPlanTest, ALearnerIsChosenIfItIsAhead) {
  Holds(1, {1, 2, 3}, 5);
  Holds(4, {1, 2, 3}, 8).configuration.learners = Members({4});
  EXPECT_EQ(Plan().shards.front().node, NodeId(4));
}

TEST_F(RecoveryPlanTest, HalfOfTheVotersHoldEveryCommit) {
  ReplicaSurvey& best = Holds(1, {1, 2, 3, 4}, 9);
  Holds(2, {1, 2, 3, 4}, 6);
  EXPECT_EQ(Ring(), "1:0-16383 from 1@9");
  EXPECT_TRUE(Plan().shards.front().lacks_nothing);
  best.configuration_is_committed = false;
  EXPECT_FALSE(Plan().shards.front().lacks_nothing);
}

TEST_F(RecoveryPlanTest, AJointConfigurationNeedsBothMajorities) {
  for (const uint64_t node : {1, 2}) {
    Holds(node, {1, 4, 5}, 7).configuration.voters_outgoing = Members({1, 2, 3});
  }
  EXPECT_EQ(Ring(), "1:0-16383 from 1@7");
  EXPECT_EQ(Plan().lost, (std::set{NodeId(3), NodeId(4), NodeId(5)}));
}

TEST_F(RecoveryPlanTest, AShardIsKeptIfLessAdvancedSurvivorsCanElect) {
  Holds(1, {1, 4, 5}, 8).configuration.voters_outgoing = Members({1, 2, 3});
  Holds(2, {1, 2, 3}, 7);
  Holds(3, {1, 2, 3}, 7);
  EXPECT_EQ(Ring(), "1:0-16383 kept");
}

TEST_F(RecoveryPlanTest, ADamagedReplicaHasNoVoteButMayHaveTheBestState) {
  Holds(1, {1, 2, 3}, 5);
  Holds(2, {1, 2, 3}, 7).damage = "suspect";
  EXPECT_EQ(Ring(), "1:0-16383 from 1@7");
}

TEST_F(RecoveryPlanTest, AnAssembledStateIsChosenUnlessItLacksRowsThatAnOlderOneHas) {
  Holds(1, {1, 2, 3}, 7);
  HoldsAssembled(2, {1, 2, 3}, 9, /*has_loss=*/false);
  EXPECT_EQ(Ring(), "1:0-16383 from 1@9");
  EXPECT_TRUE(Plan().shards[0].lacks_nothing);
  HoldsAssembled(2, {1, 2, 3}, 9, /*has_loss=*/true);
  EXPECT_EQ(Ring(), "1:0-16383 from 1@7");
  EXPECT_FALSE(Plan().shards[0].lacks_nothing);
}

TEST_F(RecoveryPlanTest, SurveysOfAssembledStatesKeepTheirFormat) {
  HoldsAssembled(1, {1, 2}, 7, /*has_loss=*/true).true_end->index = LogIndex(9);
  const std::string golden = tests::ReadGoldenFile("recovery/surveys_v2.hex");
  EXPECT_EQ(tests::ToHex(EncodeSurveys(Surveys())), tests::ToHex(golden));
  EXPECT_TRUE(DecodeSurveys(golden).value() == Surveys());
}

TEST_F(RecoveryPlanTest, AMemberThatHasYetToMakeItsReplicaVotesAndARemovedOneDoesNot) {
  ReplicaSurvey& replica = Holds(1, {1, 2, 3}, 5);
  Survivor(2);
  EXPECT_EQ(Ring(), "1:0-16383 kept");
  replica.configuration.incarnations[NodeId(2)] = Incarnation(99);
  EXPECT_EQ(Ring(), "1:0-16383 from 1@5");
  replica.configuration.incarnations.clear();
  Survivor(2).lowest_allowed[kFirst] = ReplicaId(3);
  EXPECT_EQ(Ring(), "1:0-16383 from 1@5");
}

TEST_F(RecoveryPlanTest, AParentThatMissedASplitYieldsTheSlotsOfTheLivingChild) {
  Holds(1, {1, 2, 3}, 5);
  Holds(4, {4}, 9, Shard(7, 100, 199, 3));
  EXPECT_EQ(Ring(), "1:0-99 from 1@5, 7:100-199 kept, 1001000:200-16383 from 1@5");
  EXPECT_GT(Plan().shards.front().descriptor.version, 3);
}

TEST_F(RecoveryPlanTest, ALostChildThatTheMetadataKnowsComesFromItsParent) {
  Holds(1, {1, 2, 3}, 5);
  Survivor(1).mentioned = {{.descriptor = Shard(7, 100, kLast, 2)}};
  EXPECT_EQ(Ring(), "1:0-99 from 1@5, 7:100-16383 from 1@5");
}

TEST_F(RecoveryPlanTest, AChildThatWasNeverMadeComesFromTheStateAtTheSplit) {
  auto& states = Holds(1, {1, 2, 3}, 9, Shard(1, 0, 99, 2)).states;
  states.insert(states.begin(), {.descriptor = Shard(1, 0, kLast, 1), .last = LogIndex(6)});
  EXPECT_EQ(Ring(), "1:0-99 from 1@9, 1001000:100-16383 from 1@6");
}

TEST_F(RecoveryPlanTest, ALostChildComesFromTheBestReplicaThatMissedTheSplit) {
  Holds(1, {1, 2, 3, 4, 5, 6, 7}, 9, Shard(1, 0, 99, 2));
  Holds(2, {1, 2, 3, 4, 5, 6, 7}, 5);
  Holds(3, {1, 2, 3, 4, 5, 6, 7}, 4);
  EXPECT_EQ(Ring(), "1:0-99 from 1@9, 1001000:100-16383 from 1@5");
  EXPECT_EQ(Plan().shards[1].node, NodeId(2));
  // The longer log is that of a deposed leader.
  Survivor(1).replicas[kFirst].last_term = Survivor(3).replicas[kFirst].last_term = Term(3);
  EXPECT_EQ(Ring(), "1:0-99 from 1@9, 1001000:100-16383 from 1@4");
}

TEST_F(RecoveryPlanTest, AKeptParentMakesTheChildThatItOwes) {
  Holds(1, {1}, 9).owed_children = {ShardId(7)};
  Survivor(1).mentioned = {{.descriptor = Shard(7, 100, kLast, 2)}};
  EXPECT_EQ(Ring(), "1:0-99 kept, 7:100-16383 kept");
}

TEST_F(RecoveryPlanTest, AnOwedChildIsRevivedIfDamageCostsItTheMajority) {
  Holds(1, {1, 2, 3}, 9).owed_children = {ShardId(7)};
  Holds(2, {1, 2, 3}, 8, Shard(1, 0, 99, 2));
  Survivor(2).mentioned = {{.descriptor = Shard(7, 100, kLast, 2)}};
  EXPECT_EQ(Ring(), "1:0-99 kept, 7:100-16383 kept");
  Survivor(2).replicas[ShardId(7)] = {.replica = ReplicaId(2), .damage = "a table is unreadable"};
  EXPECT_EQ(Ring(), "1:0-99 kept, 7:100-16383 from 1@9");
}

TEST_F(RecoveryPlanTest, SlotsThatNobodyHasBeginEmptyAndTheMetadataIsNoSourceOfRows) {
  Holds(1, {1}, 9, Shard(1, 0, 8191, 1));
  Holds(1, {1}, 9, Shard(kv::kMetadataShard.value(), 0, kLast, 1));
  Survivor(1).bootstrap_shards = 2;
  EXPECT_EQ(Ring(), "1:0-8191 kept, 2:8192-16383 empty");
}

TEST_F(RecoveryPlanTest, TheNewStartIsBeyondAllThatIsKnown) {
  Holds(1, {1, 2, 3}, 5 * kRecoveryLeap).term = Term(7'000'000);
  Survivor(1).lowest_allowed[ShardId(9)] = ReplicaId(3'000'000);
  const RecoveryPlan plan = Plan();
  EXPECT_EQ(plan.index, LogIndex(6 * kRecoveryLeap));
  EXPECT_GT(plan.term, Term(7'000'000));
  EXPECT_GT(plan.replica, ReplicaId(3'000'000));
}

TEST_F(RecoveryPlanTest, TheOrderOfTheSurveysDoesNotMatter) {
  Holds(1, {1, 2, 3, 4, 5}, 7);
  Holds(2, {1, 2, 3, 4, 5}, 7);
  const std::vector<NodeSurvey> reversed = {Survivor(2), Survivor(1)};
  const RecoveryPlan other = PlanRecovery(reversed).value();
  EXPECT_EQ(other.cluster, Plan().cluster);
  EXPECT_EQ(other.shards.front().node, Plan().shards.front().node);
}

TEST_F(RecoveryPlanTest, RecoveriesFromDifferentSurvivorsAreDifferentClusters) {
  const ClusterId one = PlanRecovery({&Survivor(1), 1}).value().cluster;
  const ClusterId other = PlanRecovery({&Survivor(2), 1}).value().cluster;
  EXPECT_NE(one, other);
  EXPECT_FALSE(IsRecoveredFrom(one, other) || IsRecoveredFrom(other, one));
  EXPECT_TRUE(IsRecoveredFrom(RecoveredClusterId(one, 0xffff), Survivor(1).cluster));
  EXPECT_FALSE(IsRecoveredFrom(Survivor(1).cluster, one));
}

TEST_F(RecoveryPlanTest, SurveysThatDoNotBelongTogetherAreRefused) {
  const std::vector<NodeSurvey> twice = {Survivor(1), Survivor(1)};
  EXPECT_TRUE(absl::IsInvalidArgument(PlanRecovery(twice).status()));
  EXPECT_TRUE(absl::IsInvalidArgument(PlanRecovery({}).status()));
  for (const ClusterId other : {ClusterId(3), RecoveredClusterId(Survivor(1).cluster, 0)}) {
    Survivor(2).cluster = other;
    EXPECT_TRUE(absl::IsInvalidArgument(PlanRecovery(Surveys()).status()));
  }
}

TEST_F(RecoveryPlanTest, SurveysKeepTheirFormatAndShowEveryDamage) {
  ReplicaSurvey& replica = Holds(1, {1, 2}, 7);
  replica.owed_children = {ShardId(7)};
  replica.states[0].committed_time = WallTime(Duration(1000));
  Survivor(1).lowest_allowed[ShardId(2)] = ReplicaId(4);
  Survivor(1).mentioned = {{.descriptor = Shard(7, 100, kLast, 2)}};
  const std::string golden = tests::ReadGoldenFile("recovery/surveys.hex");
  EXPECT_EQ(tests::ToHex(EncodeSurveys(Surveys())), tests::ToHex(golden));
  EXPECT_TRUE(DecodeSurveys(golden).value() == Surveys());
  for (size_t i = 0; i < golden.size(); ++i) {
    std::string flipped = golden;
    flipped[i] ^= 1;
    EXPECT_FALSE(DecodeSurveys(flipped).ok());
    EXPECT_FALSE(DecodeSurveys(golden.substr(0, i)).ok());
  }
}

}  // namespace
}  // namespace flotilla::node
