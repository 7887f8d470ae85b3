// Compressed tables, and the code that parses tables without LevelDB.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/random.h"
#include "storage/leveldb/leveldb_engine_source.h"
#include "storage/leveldb/leveldb_table_check.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_world.h"
#include "tests/storage/engine_world.h"
#include <gtest/gtest.h>

namespace flotilla::storage {
namespace {

// The parameter is the size of a value: many in a block, or one that is more than a block.
class LevelDBCompressionTest : public ::testing::TestWithParam<size_t> {
 protected:
  static constexpr int kRows = 100;

  // Half of each value is noise. Stores or deletes every `step`-th row, and flushes.
  void Change(int step, bool deletes = false) {
    WriteBatch batch;
    for (int i = 0; i < kRows; i += step) {
      std::string value(GetParam(), 'v');
      for (size_t at = 0; at < value.size() / 2; ++at)
        value[at] = static_cast<char>(random_.Next());
      const std::string key = std::to_string(1'000 + i);
      deletes ? batch.Delete(key) : batch.Put(key, value);
    }
    ApplyTo(model_, batch);
    ASSERT_TRUE(engine_->Write(batch, LogIndex(++index_)).ok() && engine_->Flush().ok());
    world_->AwaitDurable(LogIndex(index_));
  }
  std::vector<std::string> Tables() {
    std::vector<std::string> names = world_->disk().List(world_->dir()).value();
    std::erase_if(names, [](const std::string& name) { return !IsLevelDBTable(name); });
    for (std::string& name : names) name = JoinPath(world_->dir(), name);
    return names;
  }

  const std::unique_ptr<EngineWorld> world_ = EngineWorld::Make(EngineKind::kCompressedLevelDB);
  std::unique_ptr<Engine> engine_ = world_->Open().value();
  Random random_{1};
  Rows model_;
  uint64_t index_ = 0;
};

TEST_P(LevelDBCompressionTest, TablesShrinkAndStayReadableWithoutTheSetting) {
  Change(1);
  EXPECT_LT(engine_->Stats().bytes, kRows * GetParam() * 3 / 4);
  for (const std::string& table : Tables()) {
    EXPECT_EQ(CheckLevelDBTable(world_->disk(), table), absl::OkStatus());
  }
  engine_.reset();
  simulation::SimWorld time(1);
  simulation::SimClock clock(time);
  DeferredBackgroundPool pool;
  LevelDBEngineSource plain(SmallLevelDBOptions(), world_->disk(), clock, pool,
                            [](const absl::Status&) {});
  EXPECT_EQ(ReadAll(*plain.Open(world_->dir(), world_->last_report().note, false).value()), model_);
}

TEST_P(LevelDBCompressionTest, GarbageIsMeasuredAndReclaimed) {
  Change(1);
  const SpaceUse full = engine_->MeasureSpace().value();
  EXPECT_EQ(full.garbage_bytes, 0);
  Change(2, /*deletes=*/true);
  const SpaceUse half = engine_->MeasureSpace().value();
  EXPECT_NEAR(
      static_cast<double>(half.bytes - half.garbage_bytes) / static_cast<double>(full.bytes), 0.5,
      0.15);
  for (std::optional<std::string> from = ""; from.has_value();) from = engine_->ReclaimSpace(*from);
  EXPECT_LT(engine_->MeasureSpace()->bytes, full.bytes * 6 / 10);
  EXPECT_EQ(ReadAll(*engine_), model_);
}

TEST_P(LevelDBCompressionTest, ADamagedFirstBlockIsDataLoss) {
  Change(1);
  const std::string table = Tables().front();
  const auto file = world_->disk().Open(table, OpenMode::kReadWrite).value();
  ASSERT_TRUE(file->Write(20, "damage").ok());
  EXPECT_TRUE(absl::IsDataLoss(IdentifyTable(*file, table).status()));
  EXPECT_TRUE(absl::IsDataLoss(CheckLevelDBTable(world_->disk(), table)));
}

INSTANTIATE_TEST_SUITE_P(Values, LevelDBCompressionTest, ::testing::Values(400, 50'000));

}  // namespace
}  // namespace flotilla::storage
