#include "node/state/disk_space.h"

#include <chrono>
#include <list>

#include "gtest/gtest.h"

namespace flotilla::node {
namespace {

class DiskSpaceTest : public ::testing::Test {
 protected:
  static constexpr uint64_t kMiB = 1 << 20;

  // As after another program has filled the disk.
  void LeaveOnlyTheReserve() {
    space_.OnChecked({.free_bytes = limits_.reserve, .reserved_bytes = limits_.reserve},
                     {.replicas = 2});
  }

  const NodeOptions options_;
  const SpaceLimits& limits_ = options_.space;
  DiskSpace space_{options_, MonoTime()};
  ReplicaSpace one_{space_};
  ReplicaSpace other_{space_};
};

TEST_F(DiskSpaceTest, TheReserveCoversPendingWorkAndShrinksAfterIt) {
  const SpaceNeeds busy{.unflushed_bytes = 100 * kMiB, .shared_bytes = 200 * kMiB};
  EXPECT_GT(limits_.reserve + space_.ExtraReserve(busy, MonoTime()), 300 * kMiB);
  const auto idle_after = [&](int seconds) {
    return space_.ExtraReserve({}, MonoTime() + std::chrono::seconds(seconds));
  };
  EXPECT_GT(idle_after(5), 0u);
  EXPECT_EQ(idle_after(10), 0u);
}

TEST_F(DiskSpaceTest, WritesDoNotCountOnAnEnlargedReserve) {
  space_.OnChecked({.free_bytes = 300 * kMiB, .reserved_bytes = 150 * kMiB}, {});
  EXPECT_FALSE(space_.is_low());
  space_.OnChecked({.free_bytes = 150 * kMiB, .reserved_bytes = 150 * kMiB}, {});
  EXPECT_TRUE(space_.is_low());
}

TEST_F(DiskSpaceTest, TheQueueOfTheLogCountsAsUsedSpace) {
  const SpaceReading reading{.free_bytes = limits_.writes + kMiB};
  space_.OnChecked(reading, {});
  EXPECT_FALSE(space_.is_low());
  space_.OnChecked(reading, {.queued_bytes = 2 * kMiB});
  EXPECT_TRUE(space_.is_low());
}

TEST_F(DiskSpaceTest, TheEntriesBetweenTwoChecksAndTheirRowsFitIntoHalfOfTheReserve) {
  space_.OnChecked({.free_bytes = 100 * limits_.writes}, {});
  uint64_t accepted = 0;
  while (const uint64_t room = one_.RoomForEntries()) {
    one_.OnAccepted(room);
    accepted += room;
  }
  EXPECT_LE(2 * accepted, limits_.reserve / 2);
}

TEST_F(DiskSpaceTest, DeletesLeaveRoomForTheirFlushAndAStuckReplicaStopsNoOther) {
  LeaveOnlyTheReserve();
  uint64_t taken = 0;
  for (; one_.RoomForEntries() > 0 && taken < limits_.reserve; taken += 2 * 4000) {
    one_.OnAccepted(4000);
    one_.OnApplied(4000, 4000, 1000 * kMiB);
  }
  EXPECT_LT(taken, (limits_.reserve - limits_.tables) / 2);
  EXPECT_GT(other_.RoomForEntries(), 0u);
  one_.OnReleased(0, 0);
  EXPECT_GT(one_.RoomForEntries(), 0u);
}

TEST_F(DiskSpaceTest, ManyReplicasDoNotEachTakeAWholeMessage) {
  constexpr size_t kReplicas = 64;
  space_.OnChecked({.free_bytes = limits_.reserve, .reserved_bytes = limits_.reserve},
                   {.replicas = kReplicas});
  std::list<ReplicaSpace> replicas;
  uint64_t taken = 0;
  for (; replicas.size() < kReplicas && replicas.emplace_back(space_).RoomForEntries() > 0;
       taken += kMiB) {
    replicas.back().OnAccepted(kMiB);
  }
  EXPECT_LE(taken, (limits_.reserve - limits_.tables) / 2);
}

TEST_F(DiskSpaceTest, ALargeStuckBacklogStopsNoOtherReplicaWhileThereIsSpace) {
  LeaveOnlyTheReserve();
  one_.OnAccepted(limits_.reserve / 3);
  const uint64_t left = limits_.reserve - limits_.reserve / 3;
  space_.OnChecked({.free_bytes = left, .reserved_bytes = left}, {.replicas = 2});
  EXPECT_EQ(one_.RoomForEntries(), 0u);
  EXPECT_GT(other_.RoomForEntries(), 0u);
}

TEST_F(DiskSpaceTest, TombstonesUnderAViewStopDeletesUntilItEnds) {
  LeaveOnlyTheReserve();
  one_.OnApplied(8 * kMiB, 8 * kMiB, 1000 * kMiB);
  one_.OnCompacted(8 * kMiB, /*are_held=*/true);
  EXPECT_TRUE(one_.HoldsManyTombstones());
  EXPECT_FALSE(one_.MustAwaitCompaction()) << "the entry that drops the view must be applied";
  EXPECT_FALSE(other_.HoldsManyTombstones());
  one_.OnHoldEnded();
  EXPECT_FALSE(one_.HoldsManyTombstones());
  EXPECT_TRUE(one_.ShouldCompactTombstones());
}

}  // namespace
}  // namespace flotilla::node
