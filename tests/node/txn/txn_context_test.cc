// How the steps of a transaction divide its slots among the shards.
#include "node/txn/txn_context.h"

#include <cstdint>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"

namespace flotilla::node {
namespace {

sharding::Arc SlotsFrom(uint16_t first, uint16_t last) { return {{first}, {last}}; }

// Like the shard map, it names the last shard that begins at or before a slot.
class MapOfArcs final : public ShardRouter {
 public:
  explicit MapOfArcs(std::vector<sharding::Arc> arcs) : arcs_(std::move(arcs)) {}

  void Write(WriteRequest, WriteDone) override { ADD_FAILURE(); }
  void Read(ReadRequest, ReadDone) override { ADD_FAILURE(); }
  const sharding::Arc* ArcWith(sharding::Slot slot) const override {
    const sharding::Arc* found = nullptr;
    for (const sharding::Arc& arc : arcs_) {
      if (arc.first <= slot) found = &arc;
    }
    return found;
  }

 private:
  std::vector<sharding::Arc> arcs_;
};

TEST(DivideByShard, GivesEachShardOneArcFromItsFirstSlot) {
  const MapOfArcs map({SlotsFrom(0, 99), SlotsFrom(100, 199), SlotsFrom(200, 16383)});
  EXPECT_THAT(map.DivideByShard({SlotsFrom(5, 5), SlotsFrom(99, 99), SlotsFrom(300, 300)}),
              testing::ElementsAre(SlotsFrom(5, 99), SlotsFrom(300, 16383)));
  EXPECT_THAT(map.DivideByShard({SlotsFrom(50, 16383)}),
              testing::ElementsAre(SlotsFrom(50, 99), SlotsFrom(100, 199), SlotsFrom(200, 16383)));
}

TEST(DivideByShard, SlotsOfAnUnknownShardTakeTheRestOfTheRing) {
  EXPECT_THAT(MapOfArcs({}).DivideByShard({SlotsFrom(7, 7)}),
              testing::ElementsAre(SlotsFrom(7, 16383)));
  const MapOfArcs without_child({SlotsFrom(0, 49), SlotsFrom(100, 16383)});
  EXPECT_THAT(without_child.DivideByShard({sharding::Arc()}),
              testing::ElementsAre(SlotsFrom(0, 49), SlotsFrom(50, 16383)));
}

TEST(RemoveSlots, KeepsWhatLiesOnEitherSide) {
  std::vector<sharding::Arc> slots{SlotsFrom(0, 20), SlotsFrom(30, 30), SlotsFrom(40, 16383)};
  RemoveSlots(slots, SlotsFrom(10, 40));
  EXPECT_THAT(slots, testing::ElementsAre(SlotsFrom(0, 9), SlotsFrom(41, 16383)));
  RemoveSlots(slots, sharding::Arc());
  EXPECT_THAT(slots, testing::IsEmpty());
}

}  // namespace
}  // namespace flotilla::node
