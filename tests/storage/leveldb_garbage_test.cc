// What the engines know of their garbage, and that they can get rid of all of it.
#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "tests/storage/engine_world.h"
#include <gtest/gtest.h>

namespace flotilla::storage {
namespace {

class EngineGarbage : public ::testing::TestWithParam<EngineKind> {
 protected:
  static constexpr int kRows = 200;

  // Sets every `step`-th row, or deletes it.
  void Change(int step, const std::optional<std::string>& value, size_t key_bytes = 0) {
    WriteBatch batch;
    for (int i = 0; i < kRows; i += step) {
      const std::string key = std::string(key_bytes, 'k') + std::to_string(1'000 + i);
      value.has_value() ? batch.Put(key, *value) : batch.Delete(key);
    }
    ApplyTo(model_, batch);
    ASSERT_EQ(engine_->Write(batch, LogIndex(++index_)), absl::OkStatus());
  }
  void Flush() {
    ASSERT_EQ(engine_->Flush(), absl::OkStatus());
    world_->AwaitDurable(LogIndex(index_));
  }
  void Fill(size_t value_bytes, size_t key_bytes = 0) {
    Change(1, std::string(value_bytes, 'v'), key_bytes);
    Flush();
  }
  double Share() {
    const SpaceUse use = engine_->MeasureSpace().value();
    return use.bytes == 0 ? 0
                          : static_cast<double>(use.garbage_bytes) / static_cast<double>(use.bytes);
  }
  void Reclaim() {
    for (std::optional<std::string> from = ""; from.has_value();) {
      from = engine_->ReclaimSpace(*from);
    }
    EXPECT_EQ(ReadAll(*engine_), model_);
  }

  const std::unique_ptr<EngineWorld> world_ = EngineWorld::Make(GetParam());
  std::unique_ptr<Engine> engine_ = world_->Open().value();
  Rows model_;
  uint64_t index_ = 0;
};

TEST_P(EngineGarbage, NewRowsAreNone) {
  Fill(500);
  EXPECT_GT(engine_->MeasureSpace()->bytes, 100'000u);
  EXPECT_EQ(Share(), 0);
}

TEST_P(EngineGarbage, DeletionsCountBeforeTheyAreFlushed) {
  Fill(500);
  Change(2, std::nullopt);
  EXPECT_NEAR(Share(), 0.5, 0.15);
  Reclaim();
  EXPECT_EQ(Share(), 0);
}

TEST_P(EngineGarbage, LargeValuesReplacedBySmallOnesCountAfterAReopening) {
  Fill(20'000);
  Change(1, "small");
  Flush();
  engine_.reset();
  engine_ = world_->Open().value();
  EXPECT_GT(Share(), 0.9);
  Reclaim();
  EXPECT_LT(engine_->MeasureSpace()->bytes, 20'000u);
}

TEST_P(EngineGarbage, AValueThatIsWrittenAgainCounts) {
  Fill(50);
  Fill(50);
  EXPECT_NEAR(Share(), 0.5, 0.15);
}

TEST_P(EngineGarbage, VeryLongKeysAreMeasuredToo) {
  Fill(10, 20'000);
  EXPECT_EQ(Share(), 0);
  Change(2, std::nullopt, 20'000);
  EXPECT_GT(Share(), 0.3);
}

// LevelDB puts the first table of a database into its deepest level.
TEST_P(EngineGarbage, WhatNeverLeftTheFirstTableIsReclaimed) {
  Change(1, std::string(20, 'v'));
  Change(1, std::nullopt);
  Flush();
  EXPECT_GT(Share(), 0.9);
  Reclaim();
  EXPECT_EQ(Share(), 0);
}

TEST_P(EngineGarbage, WhatAViewHasHeldIsReclaimedAfterwards) {
  Fill(500);
  {
    const auto view = engine_->OpenView();
    Change(2, std::nullopt);
    Reclaim();
  }
  Reclaim();
  EXPECT_EQ(Share(), 0);
}

TEST_P(EngineGarbage, ALaterPartSeesTheDeletionsThatWereMeasured) {
  Fill(500);
  Reclaim();
  Change(1, std::nullopt);
  ASSERT_GT(Share(), 0.9);
  EXPECT_GT(engine_->MeasurePart("1")->garbage_bytes, 90'000u);
  for (std::optional<std::string> from = "1"; from.has_value();) {
    from = engine_->ReclaimSpace(*from);
  }
  EXPECT_LT(engine_->MeasureSpace()->bytes, 5'000u);
}

INSTANTIATE_TEST_SUITE_P(, EngineGarbage,
                         ::testing::Values(EngineKind::kLevelDBOnPosix, EngineKind::kMap),
                         ::testing::PrintToStringParamName());

}  // namespace
}  // namespace flotilla::storage
