#include "node/replica/shared/round_pacer.h"

#include <vector>

#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_executor.h"
#include "tests/simulation/machine/sim_world.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::node {

namespace {

using std::chrono::milliseconds;
using testing::ElementsAre;

constexpr ShardId kA(1);
constexpr ShardId kB(2);

class RoundPacerTest : public testing::Test {
 protected:
  void Request(int count) {
    for (int i = 0; i < count; ++i) pacer_.OnRequest();
  }
  void Begin(const std::vector<ShardId>& shards) {
    for (const ShardId shard : shards) {
      ASSERT_TRUE(pacer_.MayJoin(shard));
      pacer_.Await(shard);
    }
    pacer_.EndTurn();
  }
  void Answer(ShardId shard) {
    pacer_.OnAnswered(shard);
    pacer_.EndTurn();
  }
  // Each round takes 100 ms.
  void RunRounds(int callers) {
    for (int round = 0; round < 50; ++round) {
      Request(callers);
      Begin({kA});
      world_.RunFor(milliseconds(100));
      Answer(kA);
    }
  }

  simulation::SimWorld world_{1};
  simulation::SimClock clock_{world_};
  simulation::SimExecutor executor_{world_, clock_, 0, {}, Random(1)};
  std::vector<ShardId> turns_;
  RoundPacer pacer_{clock_, executor_, milliseconds(800),
                    [this](ShardId shard) { turns_.push_back(shard); }};
};

TEST_F(RoundPacerTest, ALoneCallerNeverWaits) {
  RunRounds(1);
  EXPECT_TRUE(pacer_.MayJoin(kA));
}

TEST_F(RoundPacerTest, TheNextRoundWaitsForEveryShardOfTheLast) {
  Begin({kA, kB});
  EXPECT_FALSE(pacer_.MayJoin(kA));
  Answer(kA);
  EXPECT_FALSE(pacer_.MayJoin(kA));
  Answer(kB);
  EXPECT_THAT(turns_, ElementsAre(kA));
  EXPECT_TRUE(pacer_.MayJoin(kA));
}

TEST_F(RoundPacerTest, NoShardOvertakesOneThatWasRefusedInTheSameTurn) {
  Begin({kA});
  EXPECT_FALSE(pacer_.MayJoin(kB));
  pacer_.OnAnswered(kA);
  EXPECT_FALSE(pacer_.MayJoin(kA));
  pacer_.EndTurn();
  EXPECT_THAT(turns_, ElementsAre(kB, kA));
}

TEST_F(RoundPacerTest, ASlowShardHoldsUpOnlyItselfUntilItRecovers) {
  for (int round = 0; round < 2; ++round) {
    Begin({kA});
    world_.RunFor(milliseconds(850));
    Answer(kA);
  }
  Begin({kA});
  EXPECT_FALSE(pacer_.MayJoin(kA));
  pacer_.EndTurn();
  EXPECT_FALSE(pacer_.MayJoin(kB));
  pacer_.EndTurn();
  EXPECT_THAT(turns_, ElementsAre(kA, kB));

  Begin({kA});
  Answer(kA);
  Begin({kA});
  EXPECT_FALSE(pacer_.MayJoin(kB));
  pacer_.EndTurn();
  EXPECT_FALSE(pacer_.MayJoin(kB));
}

TEST_F(RoundPacerTest, LingersUntilMostCallersAreBack) {
  RunRounds(100);
  Request(80);
  EXPECT_FALSE(pacer_.MayJoin(kA));
  Request(10);
  EXPECT_THAT(turns_, ElementsAre(kA));
}

TEST_F(RoundPacerTest, CallersThatStayAwayCostTheTimeOfTwoRoundsOnce) {
  RunRounds(100);
  world_.RunFor(milliseconds(190));
  EXPECT_FALSE(pacer_.MayJoin(kA));
  world_.RunFor(milliseconds(30));
  RunRounds(1);
}

TEST_F(RoundPacerTest, LingersWhileRequestsKeepComingButNotBeyondTheLongestWait) {
  RunRounds(100);
  for (int i = 0; i < 4; ++i) {
    world_.RunFor(milliseconds(160));
    Request(1);
    EXPECT_FALSE(pacer_.MayJoin(kA));
    pacer_.EndTurn();
  }
  world_.RunFor(milliseconds(80));
  EXPECT_TRUE(pacer_.MayJoin(kA));
}

TEST_F(RoundPacerTest, WithoutALongestWaitEveryTurnIsARound) {
  RoundPacer off(clock_, executor_, Duration::zero(), nullptr);
  off.Await(kA);
  off.EndTurn();
  EXPECT_TRUE(off.MayJoin(kB));
}

}  // namespace

}  // namespace flotilla::node
