#include "storage/disks/reserved_disk.h"

#include <memory>
#include <string>
#include <utility>

#include "base/status_macros.h"
#include "tests/simulation/machine/sim_disk.h"
#include <gtest/gtest.h>

namespace flotilla::storage {
namespace {

constexpr uint64_t kMiB = 1 << 20;
constexpr uint64_t kReserve = 8 * kMiB;

class ReservedDiskTest : public ::testing::Test {
 protected:
  ReservedDiskTest() { EXPECT_TRUE(disk_.CreateDir("/data").ok()); }
  void SetFree(uint64_t bytes) { disk_.SetCapacity(disk_.UsedBytes() + bytes); }
  uint64_t Size() { return disk_.Peek("/data/RESERVE").size(); }
  absl::Status Write(const std::string& path, uint64_t bytes) {
    const auto file = reserved_.Open(path, OpenMode::kCreate);
    return file.ok() ? (*file)->Write(0, std::string(bytes, 'x')) : file.status();
  }

  simulation::SimDisk disk_{1};
  ReservedDisk reserved_{disk_, "/data/RESERVE", kReserve};
};

TEST_F(ReservedDiskTest, WhatFindsNoSpaceGetsItFromTheReserve) {
  ASSERT_TRUE(reserved_.FreeBytes("/data/").ok());
  ASSERT_EQ(Size(), kReserve);
  SetFree(0);
  EXPECT_EQ(*reserved_.FreeBytes("/data/"), kReserve) << "which is there for whoever asks";
  EXPECT_TRUE(Write("a", kMiB).ok());
  EXPECT_TRUE(Write("b", 3 * kMiB).ok());
  EXPECT_EQ(Size(), kReserve - 4 * kMiB) << "no more than was needed: others may take the rest";
  EXPECT_TRUE(absl::IsResourceExhausted(Write("c", kReserve)));
  EXPECT_EQ(Size(), 0u);
}

TEST_F(ReservedDiskTest, ItIsFilledAgainWhenSpaceReturnsAndOutlivesTheProcess) {
  ASSERT_TRUE(reserved_.FreeBytes("/data/").ok());
  SetFree(0);
  ASSERT_TRUE(Write("a", 2 * kMiB).ok());
  const uint64_t left = Size();
  ASSERT_TRUE(reserved_.FreeBytes("/data/").ok());
  EXPECT_LE(Size(), left + kMiB) << "out of nothing";
  SetFree(100 * kMiB);
  ASSERT_TRUE(reserved_.FreeBytes("/data/").ok());
  EXPECT_EQ(Size(), kReserve);
  SetFree(0);
  ReservedDisk next(disk_, "/data/RESERVE", kReserve);
  EXPECT_EQ(*next.FreeBytes("/data/"), kReserve);
  EXPECT_TRUE(next.CreateDir("folder").ok());
}

TEST_F(ReservedDiskTest, WhatIsRemovedFillsItBeforeOthersDo) {
  ASSERT_TRUE(reserved_.FreeBytes("/data/").ok());
  ASSERT_TRUE(Write("old", 3 * kMiB).ok());
  ASSERT_TRUE(reserved_.CreateDir("folder").ok());
  ASSERT_TRUE(Write("folder/old", 6 * kMiB).ok());
  SetFree(0);
  // As a process that has died left it.
  ReservedDisk next(disk_, "/data/RESERVE", kReserve);
  ASSERT_TRUE((*next.Open("new", OpenMode::kCreate))->Write(0, std::string(5 * kMiB, 'x')).ok());
  ASSERT_EQ(Size(), 3 * kMiB);
  ASSERT_TRUE(next.Remove("old").ok());
  EXPECT_EQ(Size(), 6 * kMiB);
  ASSERT_TRUE((*next.Open("new", OpenMode::kReadWrite))->Truncate(4 * kMiB).ok());
  EXPECT_EQ(Size(), 7 * kMiB);
  ASSERT_TRUE(next.RemoveTree("folder").ok());
  EXPECT_EQ(Size(), kReserve) << "and what is more is free";
  EXPECT_EQ(*disk_.FreeBytes("/data/"), 5 * kMiB);
}

TEST_F(ReservedDiskTest, AProgramThatWritesDuringARemovalTakesLittleOfTheFile) {
  // Once armed, it takes the first free space that the node looks at.
  class SharedDisk : public simulation::SimDisk {
   public:
    using SimDisk::SimDisk;
    absl::StatusOr<uint64_t> FreeBytes(const std::string& dir) override {
      if (*SimDisk::FreeBytes(dir) > 0 && std::exchange(is_armed, false)) SetCapacity(UsedBytes());
      return SimDisk::FreeBytes(dir);
    }
    // The simulated disk frees a file with its name, so the file keeps another one.
    absl::StatusOr<std::unique_ptr<File>> RemoveAndHold(const std::string& path) override {
      FLOTILLA_RETURN_IF_ERROR(Rename(path, "held"));
      return Open("held", OpenMode::kReadWrite);
    }
    bool is_armed = false;
  };
  SharedDisk disk(1);
  ASSERT_TRUE(disk.CreateDir("/data").ok());
  ReservedDisk reserved(disk, "/data/RESERVE", kReserve);
  ASSERT_TRUE(reserved.FreeBytes("/data/").ok());
  disk.SetCapacity(disk.UsedBytes());
  ASSERT_TRUE((*reserved.Open("a", OpenMode::kCreate))->Write(0, std::string(4 * kMiB, 'x')).ok());
  disk.is_armed = true;
  ASSERT_TRUE(reserved.RemoveGradually("a").ok());
  EXPECT_FALSE(disk.is_armed);
  EXPECT_EQ(disk.Peek("/data/RESERVE").size(), kReserve - kMiB / 8);
}

TEST_F(ReservedDiskTest, AProgramThatTakesEveryReleasedPieceGetsLittle) {
  class SharedDisk : public simulation::SimDisk {
   public:
    using SimDisk::SimDisk;
    // The node looks for the second file of the reserve after it has shrunk the first.
    absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override {
      if (is_filling) SetCapacity(UsedBytes());
      return SimDisk::Open(path, mode);
    }
    bool is_filling = false;
  };
  SharedDisk disk(1);
  ASSERT_TRUE(disk.CreateDir("/data").ok());
  ReservedDisk reserved(disk, "/data/RESERVE", kReserve);
  ASSERT_TRUE(reserved.FreeBytes("/data/").ok());
  disk.is_filling = true;
  EXPECT_TRUE(absl::IsResourceExhausted((*reserved.Open("a", OpenMode::kCreate))->Write(0, "x")));
  EXPECT_GT(disk.Peek("/data/RESERVE").size(), kReserve - 2 * kMiB);
}

TEST_F(ReservedDiskTest, WhatFindsNoSpaceInVainCostsNothing) {
  ASSERT_TRUE(reserved_.FreeBytes("/data/").ok());
  SetFree(0);
  ASSERT_TRUE(absl::IsResourceExhausted(Write("large", 2 * kReserve)));
  ASSERT_TRUE(reserved_.Remove("large").ok());
  EXPECT_EQ(Size(), kReserve);
}

TEST_F(ReservedDiskTest, ASmallDiskKeepsHalfOfWhatIsFree) {
  SetFree(2 * kMiB);
  ASSERT_TRUE(reserved_.FreeBytes("/data/").ok());
  EXPECT_EQ(Size(), kMiB);
  EXPECT_EQ(*reserved_.FreeBytes("/data/"), 2 * kMiB);
}

TEST_F(ReservedDiskTest, ItHoldsExtraBytesUntilTheOwnerNeedsFewer) {
  SetFree(100 * kMiB);
  reserved_.ResizeReserve(20 * kMiB, 1);
  SetFree(0);
  ReservedDisk next(disk_, "/data/RESERVE", kReserve);
  EXPECT_EQ(*next.FreeBytes("/data/"), kReserve + 20 * kMiB);
  ASSERT_TRUE(Write("a", 15 * kMiB).ok());
  EXPECT_EQ(Size(), kReserve) << "the extra bytes go first";
  ASSERT_TRUE(reserved_.Remove("a").ok());
  EXPECT_EQ(reserved_.ReservedBytes(), kReserve + 20 * kMiB);
  reserved_.ResizeReserve(0, 1);
  EXPECT_EQ(*disk_.FreeBytes("/data/"), 20 * kMiB);
}

TEST_F(ReservedDiskTest, ExtraBytesLeaveHalfOfTheFreeSpace) {
  SetFree(40 * kMiB);
  for (int check = 0; check < 3; ++check) reserved_.ResizeReserve(100 * kMiB, 1);
  EXPECT_EQ(reserved_.ReservedBytes(), 20 * kMiB);
}

TEST_F(ReservedDiskTest, FilesGetInodesFromTheReserveAndReturnThem) {
  reserved_.ResizeReserve(0, 2);
  disk_.SetCapacity(UINT64_MAX, disk_.UsedInodes());
  EXPECT_EQ(*ReservedDisk(disk_, "/data/RESERVE", kReserve).FreeInodes("/data"), 2u);
  EXPECT_TRUE(Write("a", 1).ok());
  EXPECT_TRUE(reserved_.CreateDir("b").ok());
  EXPECT_TRUE(absl::IsResourceExhausted(Write("c", 1)));
  ASSERT_TRUE(reserved_.Remove("a").ok());
  EXPECT_EQ(*disk_.FreeInodes("/data"), 0u) << "others must not get it";
  EXPECT_TRUE(Write("c", 1).ok());
}

// It has the same code as a full disk.
TEST_F(ReservedDiskTest, AMissingDescriptorCostsNothing) {
  class WithoutDescriptors : public simulation::SimDisk {
   public:
    using SimDisk::SimDisk;
    absl::StatusOr<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override {
      if (path == "a") return absl::ResourceExhaustedError("too many open files");
      return SimDisk::Open(path, mode);
    }
  };
  WithoutDescriptors disk(1);
  ASSERT_TRUE(disk.CreateDir("/data").ok());
  ReservedDisk reserved(disk, "/data/RESERVE", kReserve);
  ASSERT_TRUE(reserved.FreeBytes("/data/").ok());
  EXPECT_TRUE(absl::IsResourceExhausted(reserved.Open("a", OpenMode::kCreate).status()));
  EXPECT_EQ(disk.Peek("/data/RESERVE").size(), kReserve);
}

}  // namespace
}  // namespace flotilla::storage
