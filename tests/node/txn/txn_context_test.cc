// How the steps of a transaction divide its slots among the shards.
#include "node/txn/txn_context.h"

#include <cstdint>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace flotilla::node {
namespace {

sharding::SlotRange SlotsFrom(uint16_t first, uint16_t last) { return {{first}, {last}}; }

// Like the shard map, it names the last shard that begins at or before a slot.
class MapOfSlotRanges final : public ShardRouter {
 public:
  explicit MapOfSlotRanges(std::vector<sharding::SlotRange> slot_ranges)
      : slot_ranges_(std::move(slot_ranges)) {}

  void Write(WriteRequest, WriteDone) override { ADD_FAILURE(); }
  void Read(ReadRequest, ReadDone) override { ADD_FAILURE(); }
  const sharding::SlotRange* SlotRangeWith(sharding::Slot slot) const override {
    const sharding::SlotRange* found = nullptr;
    for (const sharding::SlotRange& slot_range : slot_ranges_) {
      if (slot_range.first <= slot) found = &slot_range;
    }
    return found;
  }

 private:
  std::vector<sharding::SlotRange> slot_ranges_;
};

TEST(DivideByShard, GivesEachShardOneSlotRangeFromItsFirstSlot) {
  const MapOfSlotRanges map({SlotsFrom(0, 99), SlotsFrom(100, 199), SlotsFrom(200, 16383)});
  EXPECT_THAT(map.DivideByShard({SlotsFrom(5, 5), SlotsFrom(99, 99), SlotsFrom(300, 300)}),
              testing::ElementsAre(SlotsFrom(5, 99), SlotsFrom(300, 16383)));
  EXPECT_THAT(map.DivideByShard({SlotsFrom(50, 16383)}),
              testing::ElementsAre(SlotsFrom(50, 99), SlotsFrom(100, 199), SlotsFrom(200, 16383)));
}

TEST(DivideByShard, SlotsOfAnUnknownShardTakeTheRestOfTheRing) {
  EXPECT_THAT(MapOfSlotRanges({}).DivideByShard({SlotsFrom(7, 7)}),
              testing::ElementsAre(SlotsFrom(7, 16383)));
  const MapOfSlotRanges without_child({SlotsFrom(0, 49), SlotsFrom(100, 16383)});
  EXPECT_THAT(without_child.DivideByShard({sharding::SlotRange()}),
              testing::ElementsAre(SlotsFrom(0, 49), SlotsFrom(50, 16383)));
}

}  // namespace
}  // namespace flotilla::node
