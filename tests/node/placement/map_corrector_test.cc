#include "node/placement/map_corrector.h"

#include <optional>
#include <vector>

#include "tests/support/event_counter.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

class MapCorrectorTest : public testing::Test {
 protected:
  using Claims = std::vector<sharding::ShardClaim>;
  static constexpr uint16_t kLast = sharding::kSlotCount - 1;

  static sharding::ShardClaim Claim(uint64_t shard, uint16_t first, uint16_t last, uint64_t version,
                                    uint64_t term = 2) {
    return {.descriptor = {ShardId(shard), {{first}, {last}}, version},
            .configuration = {.index = LogIndex(1), .replicas = {{NodeId(1), ReplicaId(1)}}},
            .leader = {.term = Term(term), .node = NodeId(1)}};
  }

  // Shard 1 has split off shard 7, and that has split off shard 8.
  void SetUp() override {
    const Claims lost{Claim(1, 0, 99, 2), Claim(7, 100, 199, 3), Claim(8, 200, 999, 3),
                      Claim(2, 1000, kLast, 1)};
    ASSERT_TRUE(metadata_.Apply(metadata_.Claim(lost).value()).ok());
  }

  // Returns whether the claims cause a correction within that many seconds.
  bool Report(const Claims& claims, int seconds = 60) {
    for (; seconds > 0; --seconds, now_ += std::chrono::seconds(1)) {
      if (const auto change = corrector_.Check(metadata_.shards(), claims, now_, log_)) {
        EXPECT_TRUE(metadata_.Apply(*change).ok());
        EXPECT_TRUE(metadata_.shards().Validate().ok());
        return true;
      }
    }
    return false;
  }
  uint64_t OwnerOf(uint16_t slot) const {
    return metadata_.shards().Find(sharding::Slot{slot})->claim.descriptor.shard.value();
  }

  kv::Metadata metadata_;
  MapCorrector corrector_;
  tests::EventCounter log_;
  MonoTime now_;
};

TEST_F(MapCorrectorTest, AParentGetsBackTheSlotsOfLostSplits) {
  // Shard 2 has no leader, which must not matter.
  ASSERT_TRUE(Report({Claim(1, 0, 999, 1)}));
  EXPECT_EQ(OwnerOf(500), 1);
  EXPECT_EQ(OwnerOf(1000), 2);
  EXPECT_EQ(metadata_.shards().shards().size(), 2);
  EXPECT_FALSE(Report({Claim(1, 0, 999, 1)}));
}

TEST_F(MapCorrectorTest, AnotherSplitReplacesTheLostOneOnceBothHalvesReport) {
  EXPECT_FALSE(Report({Claim(1, 0, 149, 2)}));
  ASSERT_TRUE(Report({Claim(1, 0, 149, 2), Claim(9, 150, 999, 2)}));
  EXPECT_EQ(OwnerOf(149), 1);
  EXPECT_EQ(OwnerOf(150), 9);
  EXPECT_EQ(metadata_.shards().shards().size(), 3);
}

TEST_F(MapCorrectorTest, ACorrectionThatStaysImpossibleIsLogged) {
  EXPECT_FALSE(Report({Claim(1, 0, 149, 2)}, 20));
  EXPECT_EQ(log_.Count("shard_map_not_corrected"), 0);
  EXPECT_FALSE(Report({Claim(1, 0, 149, 2)}, 20));
  EXPECT_EQ(log_.Count("shard_map_not_corrected"), 1);
}

TEST_F(MapCorrectorTest, ALostTermIsReplaced) {
  ASSERT_TRUE(Report({Claim(2, 1000, kLast, 1, /*term=*/1)}));
  EXPECT_EQ(metadata_.shards().FindShard(ShardId(2))->claim.leader.term, Term(1));
  EXPECT_EQ(metadata_.shards().shards().size(), 4);
}

TEST_F(MapCorrectorTest, ADisputeMustLastWithoutABreak) {
  EXPECT_FALSE(Report({Claim(1, 0, 999, 1)}, 6));
  EXPECT_FALSE(Report({}, 1));
  EXPECT_FALSE(Report({Claim(1, 0, 999, 1)}, 6));
}

TEST_F(MapCorrectorTest, SlotsThatTwoLeadersClaimAreLeftAlone) {
  EXPECT_FALSE(Report({Claim(1, 0, 999, 1), Claim(8, 200, 999, 3)}));
  EXPECT_FALSE(Report({Claim(1, 0, 999, 1), Claim(1, 0, 99, 2)}));
}

TEST_F(MapCorrectorTest, ALeaderThatHasYetToApplyItsLogOverrulesNothing) {
  sharding::ShardClaim behind = Claim(1, 0, 999, 1, /*term=*/3);
  behind.configuration = {};
  EXPECT_FALSE(Report({behind}));
}

}  // namespace
}  // namespace flotilla::node
