#include "sharding/slot_cover.h"

#include <vector>

#include "base/random.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "tests/sharding/shorthand.h"

namespace flotilla::sharding {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

constexpr uint64_t kLastPosition = kSlotCount - 1;

TEST(RemoveSlots, KeepsWhatLiesOnEitherSide) {
  std::vector<SlotRange> slots{{{0}, {20}}, {{30}, {30}}, {{40}, {16383}}};
  RemoveSlots(slots, {{10}, {40}});
  EXPECT_THAT(slots, ElementsAre(SlotRange{{0}, {9}}, SlotRange{{41}, {16383}}));
  RemoveSlots(slots, SlotRange());
  EXPECT_TRUE(slots.empty());
}

TEST(SlotCover, BeginsWithNothing) { EXPECT_THAT(SlotCover().Missing(), ElementsAre(SlotRange{})); }

TEST(SlotCover, SaysWhatIsNew) {
  SlotCover cover;
  EXPECT_THAT(cover.Add(Of(10, 20)), ElementsAre(Of(10, 20)));
  EXPECT_THAT(cover.Add(Of(15, 15)), IsEmpty());
  EXPECT_THAT(cover.Add(Of(5, 25)), ElementsAre(Of(5, 9), Of(21, 25)));
  EXPECT_THAT(cover.Missing(), ElementsAre(Of(0, 4), Of(26, kLastPosition)));
}

TEST(SlotCover, IsCompleteWhenBothEndsAreThere) {
  SlotCover cover;
  cover.Add(Of(0, 0));
  cover.Add(Of(kLastPosition, kLastPosition));
  EXPECT_THAT(cover.Missing(), ElementsAre(Of(1, kLastPosition - 1)));
  cover.Add(Of(1, kLastPosition - 1));
  EXPECT_THAT(cover.Missing(), IsEmpty());
}

TEST(SlotCover, KnowsEverySlotAsASetDoes) {
  Random random(1);
  for (int round = 0; round < 100; ++round) {
    SlotCover cover;
    std::vector<bool> covered(kSlotCount);
    for (int step = 0; step < 10; ++step) {
      const uint64_t first = random.Below(kSlotCount);
      const SlotRange slot_range = Of(first, random.Between(first, kLastPosition));
      std::vector<bool> fresh(kSlotCount);
      for (const SlotRange& piece : cover.Add(slot_range)) {
        for (uint32_t slot = piece.first.value; slot <= piece.last.value; ++slot)
          fresh[slot] = true;
      }
      for (uint32_t slot = 0; slot < kSlotCount; ++slot) {
        const bool in_slot_range = slot >= slot_range.first.value && slot <= slot_range.last.value;
        ASSERT_EQ(fresh[slot], in_slot_range && !covered[slot]);
        if (in_slot_range) covered[slot] = true;
      }
      std::vector<bool> missing(kSlotCount);
      for (const SlotRange& piece : cover.Missing()) {
        for (uint32_t slot = piece.first.value; slot <= piece.last.value; ++slot) {
          missing[slot] = true;
        }
      }
      for (uint32_t slot = 0; slot < kSlotCount; ++slot) ASSERT_NE(missing[slot], covered[slot]);
    }
  }
}

TEST(CutAlong, CutsWhereOneOfTheKnownBeginsOrEnds) {
  const std::vector<SlotRange> slot_ranges = {Of(0, 99), Of(200, 299)};
  EXPECT_THAT(CutAlong(slot_ranges, std::vector<SlotRange>{Of(0, 49), Of(60, 250)}),
              ElementsAre(Of(0, 49), Of(50, 59), Of(60, 99), Of(200, 250), Of(251, 299)));
  EXPECT_THAT(CutAlong(slot_ranges, {}), ElementsAre(Of(0, 99), Of(200, 299)));
}

}  // namespace
}  // namespace flotilla::sharding
