#include "node/state/data_dir.h"

#include <memory>
#include <utility>

#include "base/coding.h"
#include "base/crc32c.h"
#include "tests/simulation/machine/sim_disk.h"
#include "tests/simulation/machine/sim_world.h"
#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

class DataDirTest : public testing::Test {
 protected:
  absl::StatusOr<std::unique_ptr<DataDir>> Open(uint64_t node = 1) {
    return DataDir::Open(disk_, "/data/n1", NodeId(node), random_);
  }
  void WriteFile(const std::string& path, std::string_view contents) {
    ASSERT_TRUE(disk_.CreateDir(ParentDir(path)).ok());
    auto file = disk_.Open(path, OpenMode::kCreateOrReuse);
    ASSERT_TRUE(file.ok()) << file.status();
    ASSERT_TRUE((*file)->Truncate(0).ok());
    ASSERT_TRUE((*file)->Write(0, contents).ok());
  }

  simulation::SimDisk disk_{1};
  Random random_{7};
};

TEST_F(DataDirTest, AnEmptyDirBecomesTheNodesForGood) {
  Incarnation incarnation;
  {
    auto dir = Open();
    ASSERT_TRUE(dir.ok()) << dir.status();
    incarnation = (*dir)->identity().incarnation;
    EXPECT_FALSE(incarnation.is_none());
  }
  auto again = Open();
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ((*again)->identity().incarnation, incarnation);
}

TEST_F(DataDirTest, TheIncarnationSurvivesAPowerCut) {
  auto dir = Open();
  ASSERT_TRUE(dir.ok());
  const Incarnation incarnation = (*dir)->identity().incarnation;
  dir->reset();
  disk_.Crash(simulation::CrashModel::LoseAllUnsynced());
  auto again = Open();
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_EQ((*again)->identity().incarnation, incarnation);
}

// Found by the simulator: the node could never start again.
TEST_F(DataDirTest, APowerCutBeforeTheFirstEntryIsNoLostLog) {
  auto dir = Open();
  ASSERT_TRUE(dir.ok());
  Identity identity = (*dir)->identity();
  identity.cluster = ClusterId(5);
  ASSERT_TRUE((*dir)->SaveIdentity(identity).ok());
  dir->reset();
  disk_.Crash(simulation::CrashModel::LoseAllUnsynced());
  auto again = Open();
  ASSERT_TRUE(again.ok()) << again.status();
  EXPECT_TRUE((*again)->CheckLogIsThere().ok()) << (*again)->CheckLogIsThere();
  ASSERT_TRUE(disk_.RemoveTree("/data/n1/log").ok());
  ASSERT_TRUE(disk_.CreateDir("/data/n1/log").ok());
  EXPECT_EQ((*again)->CheckLogIsThere().code(), absl::StatusCode::kDataLoss);
}

TEST_F(DataDirTest, AnotherNodesDirIsRefusedByName) {
  ASSERT_TRUE(Open(1).ok());
  const auto other = Open(2);
  EXPECT_EQ(other.status().code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_NE(other.status().message().find("belongs to node 1"), absl::string_view::npos);
}

TEST_F(DataDirTest, ADirInUseIsRefused) {
  const auto first = Open();
  ASSERT_TRUE(first.ok());
  EXPECT_EQ(Open().status().code(), absl::StatusCode::kFailedPrecondition);
}

TEST_F(DataDirTest, ADirOfSomethingElseIsNotTouched) {
  WriteFile("/data/n1/photos.zip", "precious");
  EXPECT_EQ(Open().status().code(), absl::StatusCode::kFailedPrecondition);
  EXPECT_FALSE(*disk_.Exists("/data/n1/IDENTITY"));
}

TEST_F(DataDirTest, ShardsWithoutAnIdentityAreNotFormattedOver) {
  ASSERT_TRUE(Open().ok());
  WriteFile("/data/n1/shards/1/1/rows", "precious");
  ASSERT_TRUE(disk_.Remove("/data/n1/IDENTITY").ok());
  WriteFile("/data/n1/IDENTITY.copy", "rot");
  EXPECT_EQ(Open().status().code(), absl::StatusCode::kDataLoss);
  EXPECT_NE(Open().status().ToString().find("IDENTITY.copy is damaged"), std::string::npos);
  ASSERT_TRUE(disk_.Remove("/data/n1/IDENTITY.copy").ok());
  EXPECT_EQ(Open().status().code(), absl::StatusCode::kFailedPrecondition);
}

TEST_F(DataDirTest, AMissingIdentityIsRestoredFromItsCopy) {
  const Incarnation incarnation = (*Open())->identity().incarnation;
  for (const std::string file : {"/data/n1/IDENTITY", "/data/n1/IDENTITY.copy"}) {
    ASSERT_TRUE(disk_.Remove(file).ok());
    const auto dir = Open();
    ASSERT_TRUE(dir.ok()) << dir.status();
    EXPECT_EQ((*dir)->identity().incarnation, incarnation);
    (*dir)->RepairIdentityFiles();
    EXPECT_TRUE(*disk_.Exists(file));
  }
}

TEST_F(DataDirTest, ADamagedIdentityIsRefused) {
  ASSERT_TRUE(Open().ok());
  auto bytes = ReadWholeFile(disk_, "/data/n1/IDENTITY");
  ASSERT_TRUE(bytes.ok());
  for (size_t i = 0; i < bytes->size(); ++i) {
    std::string damaged = *bytes;
    damaged[i] = static_cast<char>(damaged[i] ^ 1);
    EXPECT_EQ(DecodeIdentity(damaged).status().code(), absl::StatusCode::kDataLoss) << i;
  }
}

TEST_F(DataDirTest, OneOfTwoFilesIsEnoughToKnowWhoseItIs) {
  const Incarnation incarnation = (*Open())->identity().incarnation;
  Identity formed = (*Open())->identity();
  formed.cluster = ClusterId(9);
  ASSERT_TRUE((*Open())->SaveIdentity(formed).ok());
  for (const std::string file : {"/data/n1/IDENTITY", "/data/n1/IDENTITY.copy"}) {
    ASSERT_TRUE(disk_.LoseSector(file, 0).ok());
    for (int start = 0; start < 2; ++start) {
      const auto dir = Open();
      ASSERT_TRUE(dir.ok()) << dir.status();
      EXPECT_EQ((*dir)->identity().incarnation, incarnation);
      EXPECT_EQ((*dir)->identity().cluster, ClusterId(9));
      (*dir)->RepairIdentityFiles();
    }
    EXPECT_TRUE(ReadWholeFile(disk_, file).ok()) << "it is written again";
  }
  WriteFile("/data/n1/IDENTITY", "rot");
  WriteFile("/data/n1/IDENTITY.copy", "rot");
  EXPECT_EQ(Open().status().code(), absl::StatusCode::kDataLoss);
}

TEST_F(DataDirTest, TheCopyExistsBeforeTheNodeHasJoined) {
  const Incarnation incarnation = (*Open())->identity().incarnation;
  ASSERT_TRUE(disk_.LoseSector("/data/n1/IDENTITY", 0).ok());
  const auto dir = Open();
  ASSERT_TRUE(dir.ok()) << dir.status();
  EXPECT_EQ((*dir)->identity().incarnation, incarnation);
}

TEST_F(DataDirTest, ANewerFormatIsRefusedByName) {
  ASSERT_TRUE(Open().ok());
  auto bytes = ReadWholeFile(disk_, "/data/n1/IDENTITY");
  ASSERT_TRUE(bytes.ok());
  (*bytes)[1] = 9;
  bytes->resize(bytes->size() - 4);
  PutFixed32(*bytes, Crc32c(*bytes));
  WriteFile("/data/n1/IDENTITY", *bytes);
  EXPECT_EQ(Open().status().code(), absl::StatusCode::kUnimplemented);
}

TEST_F(DataDirTest, OnlyNamedGenerationsSurviveAStart) {
  auto dir = Open();
  ASSERT_TRUE(dir.ok());
  WriteFile("/data/n1/shards/1/1/rows", "old");
  WriteFile("/data/n1/shards/1/2/rows", "live");
  WriteFile("/data/n1/shards/1/checkpoint-9/rows", "half");
  WriteFile("/data/n1/shards/2/1/rows", "gone");
  ASSERT_TRUE((*dir)->RemoveUnnamedGenerations({{ShardId(1), Generation(2)}}).ok());
  EXPECT_TRUE(*disk_.Exists("/data/n1/shards/1/2/rows"));
  EXPECT_FALSE(*disk_.Exists("/data/n1/shards/1/1"));
  EXPECT_FALSE(*disk_.Exists("/data/n1/shards/1/checkpoint-9"));
  EXPECT_FALSE(*disk_.Exists("/data/n1/shards/2/1"));
}

TEST_F(DataDirTest, OtherGenerationsOfOneShardAreRemoved) {
  auto dir = Open();
  ASSERT_TRUE(dir.ok());
  WriteFile("/data/n1/shards/1/2/rows", "live");
  WriteFile("/data/n1/shards/1/checkpoint-9/rows", "half");
  WriteFile("/data/n1/shards/2/1/rows", "another's");
  ASSERT_TRUE((*dir)->RemoveOtherGenerations(ShardId(1), Generation(2)).ok());
  EXPECT_TRUE(*disk_.Exists("/data/n1/shards/1/2/rows"));
  EXPECT_FALSE(*disk_.Exists("/data/n1/shards/1/checkpoint-9"));
  EXPECT_TRUE(*disk_.Exists("/data/n1/shards/2/1/rows"));
  EXPECT_TRUE((*dir)->RemoveOtherGenerations(ShardId(3), Generation(1)).ok());
}

}  // namespace
}  // namespace flotilla::node
