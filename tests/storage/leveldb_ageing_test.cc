// Holds LevelDB to a model while its tables age: many tiny tables in many levels, views that stay
// open across compactions, reclaiming, checkpoints and reopening.
#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/random.h"
#include "tests/storage/engine_world.h"
#include "tests/support/tiny_leveldb.h"
#include <gtest/gtest.h>

namespace flotilla::storage {
namespace {

// While this is not 0, the redirected function below fills the deep levels.
int level_of_next_flush = 0;

}  // namespace

using PickLevel = int(void* version, const void* first_key, const void* last_key);
PickLevel PickDeepLevel asm(
    "__wrap__ZN7leveldb7Version26PickLevelForMemTableOutputERKNS_5SliceES3_");
PickLevel PickRealLevel asm(
    "__real__ZN7leveldb7Version26PickLevelForMemTableOutputERKNS_5SliceES3_");

// Each flush lands above the one before it, as LevelDB's order requires.
int PickDeepLevel(void* version, const void* first_key, const void* last_key) {
  if (level_of_next_flush > 0) return level_of_next_flush--;
  return PickRealLevel(version, first_key, last_key);
}

namespace {

class LevelDBAgeing : public ::testing::TestWithParam<uint64_t> {
 protected:
  static constexpr uint64_t kKeys = 60;

  void SetUp() override {
    SetLevelDBShape({.table_bytes = random_.Between(50, 250), .block_bytes = 1});
    level_of_next_flush = static_cast<int>(random_.Between(2, 5));
    engine_ = world_->Open().value();
    while (level_of_next_flush > 0) {
      Write();
      Flush();
    }
  }
  void TearDown() override {
    views_.clear();
    engine_.reset();
    SetLevelDBShape({});
  }

  static std::string KeyOf(uint64_t number) { return "k" + std::to_string(100 + number); }

  // Changes adjacent keys, so that compactions cover only a part of the next level.
  void Write() {
    WriteBatch batch;
    const bool deletes = random_.Chance(1, 2);
    const uint64_t first = random_.Below(kKeys);
    const uint64_t end = first + random_.Between(1, 20);
    for (uint64_t i = first; i < end; ++i) {
      deletes ? batch.Delete(KeyOf(i)) : batch.Put(KeyOf(i), std::to_string(index_));
    }
    ApplyTo(model_, batch);
    ASSERT_EQ(engine_->Write(batch, LogIndex(++index_)), absl::OkStatus());
  }
  void Flush() {
    ASSERT_EQ(engine_->Flush(), absl::OkStatus());
    world_->AwaitDurable(LogIndex(index_));
  }
  void Reclaim(std::optional<std::string> from) {
    while (from.has_value()) from = engine_->ReclaimSpace(*from);
  }
  void CloseOldestView() {
    if (views_.empty()) return;
    EXPECT_EQ(ReadAll(*views_.front().first), views_.front().second);
    views_.pop_front();
  }
  void CompactCheckpoint() {
    Flush();
    const std::string dir = world_->dir() + "-copy";
    const std::string note = engine_->Checkpoint(dir).value();
    std::unique_ptr<Engine> copy = world_->source().OpenCopy(dir, note).value();
    copy->ReclaimSpace("");
    EXPECT_EQ(ReadAll(*copy), model_);
    copy.reset();
    EXPECT_EQ(world_->disk().RemoveTree(dir), absl::OkStatus());
  }
  void Reopen() {
    Flush();
    while (!views_.empty()) CloseOldestView();
    engine_.reset();
    engine_ = world_->Open(/*create=*/false).value();
  }

  void TakeStep() {
    Write();
    if (random_.Chance(1, 2)) Flush();
    if (random_.Chance(1, views_.empty() ? 4 : 20))
      views_.emplace_back(engine_->OpenView().value(), model_);
    if (random_.Chance(1, 6)) CloseOldestView();
    if (random_.Chance(1, 4)) Reclaim(random_.Chance(1, 2) ? "" : KeyOf(random_.Below(kKeys)));
    if (random_.Chance(1, 40)) CompactCheckpoint();
    if (random_.Chance(1, 40)) Reopen();
  }

  Random random_{GetParam()};
  // Reclaiming waits for LevelDB's background thread, so the threads are real.
  const std::unique_ptr<EngineWorld> world_ = EngineWorld::Make(EngineKind::kLevelDBWithoutSyncs);
  std::unique_ptr<Engine> engine_;
  std::deque<std::pair<std::unique_ptr<StateReader>, Rows>> views_;
  Rows model_;
  uint64_t index_ = 0;
};

TEST_P(LevelDBAgeing, RowsMatchTheModelAndNoGarbageRemains) {
  for (int step = 0; step < 100 && !HasFailure(); ++step) {
    TakeStep();
    ASSERT_EQ(ReadAll(*engine_), model_) << "step " << step;
    const std::string key = KeyOf(random_.Below(kKeys));
    ASSERT_EQ(engine_->Get(key).value().has_value(), model_.contains(key)) << key;
  }
  Reopen();
  // The engine cannot rewrite its own row, whose old versions go only after another batch.
  Write();
  // A tombstone that one pass has to keep goes in the next.
  Reclaim("");
  Reclaim("");
  EXPECT_EQ(ReadAll(*engine_), model_);
  EXPECT_EQ(engine_->MeasureSpace().value().garbage_bytes, 0u);
}

INSTANTIATE_TEST_SUITE_P(Seeds, LevelDBAgeing, ::testing::Range<uint64_t>(1, 13));

TEST(LevelDBAgedQueue, IsCompactedWithoutTheTablesOfOtherKeys) {
  SetLevelDBShape({.table_bytes = 500, .block_bytes = 1});
  const std::unique_ptr<EngineWorld> world = EngineWorld::Make(EngineKind::kLevelDBWithoutSyncs);
  std::unique_ptr<Engine> engine = world->Open().value();
  // Each row ends a table of a deep level, so none of those tables covers the queue.
  level_of_next_flush = 5;
  for (uint64_t index = 1; index <= 2; ++index) {
    WriteBatch rows;
    for (const char key : std::string("aklmnopqrs")) rows.Put({key}, std::string(600, 'v'));
    EXPECT_EQ(engine->Write(rows, LogIndex(index)), absl::OkStatus());
    EXPECT_EQ(engine->ReclaimSpace(""), std::nullopt);
  }
  level_of_next_flush = 0;
  std::vector<std::string> tables = world->disk().List(world->dir()).value();
  std::erase_if(tables, [](const std::string& name) { return !name.ends_with(".ldb"); });
  EXPECT_GE(tables.size(), 10U);

  WriteBatch batch;
  for (int job = 0; job < 1000; ++job) batch.Delete("job/" + std::to_string(job));
  for (const char key : std::string("klmnopqrs")) batch.Put({key}, "v");
  EXPECT_EQ(engine->Write(batch, LogIndex(3)), absl::OkStatus());
  const auto reads_become_slow = [&engine] {
    for (int i = 0; i < 200; ++i) engine->NewIterator()->SeekWithin("job/", "job0");
    return engine->SkipsManyRows();
  };
  EXPECT_TRUE(reads_become_slow());
  engine->CompactSkippedRows();
  EXPECT_FALSE(reads_become_slow());
  const auto is_removed = [&world](const std::string& name) {
    return !world->disk().Exists(JoinPath(world->dir(), name)).value();
  };
  EXPECT_EQ(std::ranges::count_if(tables, is_removed), 0);
  engine.reset();
  SetLevelDBShape({});
}

}  // namespace
}  // namespace flotilla::storage
