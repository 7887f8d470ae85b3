// Fails when the linker no longer redirects LevelDB's calls.
#include "storage/leveldb/leveldb_overrides.h"

#include <memory>
#include <string>
#include <vector>

#include "tests/storage/engine_world.h"
#include <gtest/gtest.h>

namespace flotilla::storage {
namespace {

class LevelDBOverridesTest : public ::testing::Test {
 protected:
  void StoreTable(const std::string& key) {
    WriteBatch batch;
    batch.Put(key, std::string(10'000, 'v'));
    ASSERT_TRUE(engine_->Write(batch, LogIndex(++index_)).ok() && engine_->Flush().ok());
  }
  std::vector<std::string> Files() { return world_->disk().List(world_->dir()).value(); }

  const std::unique_ptr<EngineWorld> world_ = EngineWorld::Make(EngineKind::kLevelDBInSimulator);
  const std::unique_ptr<Engine> engine_ = world_->Open().value();
  uint64_t index_ = 0;
};

TEST_F(LevelDBOverridesTest, BlocksAreCheckedWithOurChecksum) {
  StoreTable("k");
  const uint64_t before = BytesChecksummedForLevelDB();
  ASSERT_TRUE(engine_->Get("k").ok());
  EXPECT_GE(BytesChecksummedForLevelDB(), before + 10'000);
}

TEST_F(LevelDBOverridesTest, GetsInVainCauseACompactionButOnlyVeryManyOfThem) {
  // LevelDB's allowance for a small table.
  constexpr uint32_t kSeeks = 100;
  StoreTable("a");
  StoreTable("z");
  const std::vector<std::string> files = Files();
  const auto get = [this](uint32_t times) {
    for (uint32_t i = 0; i < times; ++i) ASSERT_TRUE(engine_->Get("a").ok());
  };
  get((kSeeks - 2) * kGetsPerCountedSeek);
  EXPECT_EQ(Files(), files);
  get(4 * kGetsPerCountedSeek);
  EXPECT_NE(Files(), files);
}

}  // namespace
}  // namespace flotilla::storage
