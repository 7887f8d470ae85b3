#include "backup/catalog.h"

#include <gmock/gmock.h>

namespace flotilla::backup {

namespace {

using testing::ElementsAre;

constexpr ShardId kParent(1);
constexpr ShardId kChild(2);

WallTime At(int seconds) { return WallTime(std::chrono::seconds(seconds)); }

Base Checkpoint(uint64_t index, int stamp) {
  return {.shard = kParent, .index = LogIndex(index), .log_time = At(stamp)};
}

LogPiece Piece(ShardId shard, uint64_t first, uint64_t last) {
  return {shard, LogIndex(first), LogIndex(last)};
}

Mark Standing(ShardId shard, uint64_t index) {
  return {shard, {}, LogIndex(index), LogIndex(index)};
}

TEST(Catalog, AWholeLogReachesEveryTimeBehindTheFirstCheckpoint) {
  Catalog catalog;
  catalog.Add(Checkpoint(10, 100));
  catalog.Add(Piece(kParent, 11, 20));
  catalog.Close({.time = At(110), .marks = {Standing(kParent, 20)}});
  catalog.Add(Piece(kParent, 21, 30));
  catalog.Add(Checkpoint(28, 118));
  catalog.Close({.time = At(120), .marks = {Standing(kParent, 30)}});

  EXPECT_THAT(catalog.Spans(), ElementsAre(TimeSpan{At(100), At(120)}));
  EXPECT_EQ(catalog.RecipesFor(At(115))->front().checkpoint.index, LogIndex(10));
  EXPECT_EQ(catalog.RecipesFor(At(119))->front().checkpoint.index, LogIndex(28));
  EXPECT_TRUE(absl::IsOutOfRange(catalog.RecipesFor(At(99)).status()));
  EXPECT_TRUE(absl::IsOutOfRange(catalog.RecipesFor(At(121)).status()));
}

TEST(Catalog, TheBackupOfAnUnusedClusterBeginsAtItsFirstPoint) {
  Catalog catalog;
  catalog.Add(Checkpoint(2, 0));
  catalog.Close({.time = At(110), .marks = {Standing(kParent, 2)}});
  catalog.Add(Piece(kParent, 3, 9));
  catalog.Close({.time = At(120), .marks = {Standing(kParent, 9)}});
  EXPECT_THAT(catalog.Spans(), ElementsAre(TimeSpan{At(110), At(120)}));
}

TEST(Catalog, AGapInTheLogIsAGapInTime) {
  Catalog catalog;
  catalog.Add(Checkpoint(10, 100));
  catalog.Add(Piece(kParent, 11, 20));
  catalog.Close({.time = At(110), .marks = {Standing(kParent, 20)}});
  EXPECT_FALSE(catalog.Reaches(kParent, LogIndex(60), LogIndex(60)));
  catalog.Add(Checkpoint(50, 150));
  catalog.Add(Piece(kParent, 51, 60));
  catalog.Close({.time = At(160), .marks = {Standing(kParent, 60)}});

  EXPECT_THAT(catalog.Spans(), ElementsAre(TimeSpan{At(100), At(110)}, TimeSpan{At(150), At(160)}));
  EXPECT_TRUE(absl::IsOutOfRange(catalog.RecipesFor(At(130)).status()));
}

TEST(Catalog, AChildIsRebuiltThroughItsParent) {
  Catalog catalog;
  catalog.Add(Checkpoint(10, 100));
  catalog.Add(Piece(kParent, 11, 30));
  catalog.Add(Base{kChild, LogIndex(15), kParent});
  catalog.Add(Piece(kChild, 16, 19));
  catalog.Add(Checkpoint(25, 105));
  catalog.Close({.time = At(110), .marks = {Standing(kParent, 30), Standing(kChild, 19)}});

  const Recipe child = catalog.RecipesFor(At(110))->back();
  EXPECT_EQ(child.checkpoint.index, LogIndex(10));
  ASSERT_EQ(child.legs.size(), 2);
  EXPECT_EQ(child.legs[0].end, LogIndex(15));
  EXPECT_EQ(child.legs[1].shard, kChild);
  EXPECT_THAT(catalog.Spans(), ElementsAre(TimeSpan{At(100), At(110)}));
}

TEST(Catalog, APointHoldsWhatItSawWhateverTheStampsSay) {
  Catalog catalog;
  catalog.Add(Checkpoint(10, 9999));
  catalog.Add(Piece(kParent, 11, 20));
  catalog.Close({.time = At(110), .marks = {Standing(kParent, 20)}});

  EXPECT_EQ(catalog.RecipesFor(At(110))->front().legs.front().end, LogIndex(20));
  EXPECT_THAT(catalog.Spans(), ElementsAre(TimeSpan{At(110), At(110)}));
}

Catalog WithPointsAt(const std::vector<WallTime>& times) {
  Catalog catalog;
  catalog.Add(Checkpoint(10, 100));
  for (const WallTime time : times) catalog.Close({.time = time, .marks = {Standing(kParent, 10)}});
  return catalog;
}

TEST(Catalog, TimesThatTwoRunsOfPointsShareAreLeftOut) {
  const Catalog catalog = WithPointsAt({At(110), At(120), At(130), At(125), At(135), At(145)});
  EXPECT_THAT(catalog.Spans(), ElementsAre(TimeSpan{At(100), At(120)}, TimeSpan{At(125), At(125)},
                                           TimeSpan{At(130), At(130)}, TimeSpan{At(135), At(145)}));
}

TEST(Catalog, AFirstPointFromTheFutureVouchesForNoTimeBeforeIt) {
  const Catalog catalog = WithPointsAt({At(9000), At(110), At(120)});
  EXPECT_THAT(catalog.Spans(),
              ElementsAre(TimeSpan{At(110), At(120)}, TimeSpan{At(9000), At(9000)}));
}

TEST(Catalog, TheJumpBeforeTheMadeUpTimesOfTheLastReleaseIsLeftOut) {
  const WallTime made_up = At(9005) + Duration(1);
  const Catalog catalog = WithPointsAt({At(110), At(120), At(9000), At(9005), made_up});
  EXPECT_THAT(catalog.Spans(),
              ElementsAre(TimeSpan{At(100), At(120)}, TimeSpan{At(9000), made_up}));
  EXPECT_TRUE(absl::IsOutOfRange(catalog.RecipesFor(At(130)).status()));
}

}  // namespace

}  // namespace flotilla::backup
