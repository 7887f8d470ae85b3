// The calls of the LevelDB engine that keep to memory.
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "storage/leveldb/leveldb_overrides.h"
#include "storage/leveldb/row_cache.h"
#include "tests/storage/engine_world.h"
#include <gtest/gtest.h>

namespace flotilla::storage {
namespace {

class LevelDBMemoryTest : public ::testing::Test {
 protected:
  static void Store(Engine& engine, uint64_t index, std::string key, std::string value) {
    WriteBatch batch;
    batch.Put(std::move(key), std::move(value));
    ASSERT_TRUE(engine.Write(batch, LogIndex(index)).ok() && engine.Flush().ok());
  }
  // Returns the number of rows, or nullopt if the scan was refused.
  static std::optional<int> CountInMemory(Engine& engine, size_t bytes, bool reverse = false) {
    std::optional<int> count;
    engine.ScanMemory(bytes, [&](const StateReader& state) {
      const std::unique_ptr<RowIterator> rows = state.NewIterator();
      int seen = 0;
      reverse ? rows->SeekForPrev("z") : rows->Seek("");
      for (; rows->Valid(); reverse ? rows->Prev() : rows->Next()) ++seen;
      if (rows->status().ok()) count = seen;
    });
    return count;
  }
  std::vector<std::string> Files() { return world_->sim_disk()->List(world_->dir()).value(); }

  const std::unique_ptr<EngineWorld> world_ = EngineWorld::Make(EngineKind::kLevelDBInSimulator);
};

TEST_F(LevelDBMemoryTest, ARowOnDiskIsRefusedUntilItIsCachedAndNeverTakenForMissing) {
  auto engine = world_->Open().value();
  Store(*engine, 1, "k1", "older");
  Store(*engine, 2, "k2", "newer");
  EXPECT_FALSE(engine->GetFromMemory("k2").ok());
  engine.reset();
  engine = world_->Open().value();  // which leaves the older table closed
  EXPECT_FALSE(engine->GetFromMemory("k1").ok());
  EXPECT_EQ(engine->Get("k1").value(), "older");
  EXPECT_EQ(engine->GetFromMemory("k1").value(), "older");
  EXPECT_EQ(engine->GetFromMemory("k3").value(), std::nullopt);
}

TEST_F(LevelDBMemoryTest, AnUncachedWalkLeavesItsRowsOnDisk) {
  const auto engine = world_->Open().value();
  Store(*engine, 1, "k", "v");
  const auto view = engine->OpenView().value();
  const auto first_value = [](const std::unique_ptr<RowIterator>& rows) {
    rows->Seek("");
    return rows->Valid() ? std::string(rows->value()) : "";
  };
  EXPECT_EQ(first_value(view->NewUncachedIterator()), "v");
  EXPECT_FALSE(engine->GetFromMemory("k").ok());
  EXPECT_EQ(first_value(view->NewIterator()), "v");
  EXPECT_TRUE(engine->GetFromMemory("k").ok());
}

TEST_F(LevelDBMemoryTest, AScanIsRefusedUntilAllItsRowsAreCached) {
  const auto engine = world_->Open().value();
  Store(*engine, 1, "k1", "on disk");
  Store(*engine, 2, "k2", "cached");
  EXPECT_EQ(engine->Get("k2").value(), "cached");
  EXPECT_EQ(CountInMemory(*engine, 1 << 20), std::nullopt);
  EXPECT_EQ(engine->Get("k1").value(), "on disk");
  EXPECT_EQ(CountInMemory(*engine, 1 << 20), 2);
}

TEST_F(LevelDBMemoryTest, DeletedRowsCountAgainstTheLimitOfAScan) {
  const auto engine = world_->Open().value();
  WriteBatch batch;
  batch.Put("a", "v");
  for (int i = 0; i < 500; ++i) batch.Delete("k" + std::to_string(i));
  batch.Put("y", "v");
  ASSERT_TRUE(engine->Write(batch, LogIndex(1)).ok());
  for (const bool reverse : {false, true}) {
    EXPECT_EQ(CountInMemory(*engine, 10'000, reverse), std::nullopt);
    EXPECT_EQ(CountInMemory(*engine, 1 << 20, reverse), 2);
  }
}

TEST_F(LevelDBMemoryTest, AScanThatReachesItsLimitAnywhereNeverPassesForComplete) {
  const auto engine = world_->Open().value();
  for (uint64_t i = 1; i <= 6; ++i) {
    const std::string key = "k" + std::to_string(i % 5);
    Store(*engine, i, key, "v");
  }
  const auto caching = engine->NewIterator();
  caching->Seek("");
  while (caching->Valid()) caching->Next();
  for (const bool reverse : {false, true}) {
    for (size_t bytes = 0; bytes < 10'000; bytes += 50)
      ASSERT_EQ(CountInMemory(*engine, bytes, reverse).value_or(5), 5) << bytes;
    EXPECT_EQ(CountInMemory(*engine, 1 << 20, reverse), 5);
  }
}

TEST_F(LevelDBMemoryTest, WritesToMemoryLeaveNewMemtablesToWriteAndBecomeDurable) {
  auto engine = world_->Open().value();
  int in_memory = 0;
  for (uint64_t index = 1; index <= 500; ++index) {
    const std::string key = std::to_string(index);
    WriteBatch batch;
    batch.Put(key, std::string(1000, 'v'));
    const std::vector<std::string> files = Files();
    const bool written = engine->WriteToMemory(batch, LogIndex(index));
    ASSERT_EQ(Files(), files);
    ASSERT_EQ(engine->Get(key)->has_value(), written);
    in_memory += written ? 1 : 0;
    ASSERT_TRUE(written || engine->Write(batch, LogIndex(index)).ok());
    engine->Stats();
  }
  EXPECT_GT(in_memory, 400);
  ASSERT_TRUE(engine->Flush().ok());
  EXPECT_EQ(world_->last_report().index, LogIndex(500));
}

TEST_F(LevelDBMemoryTest, ARowThatWasReadFollowsEveryKindOfWrite) {
  const auto engine = world_->Open().value();
  Random random(1);
  for (uint64_t index = 1; index <= 300; ++index) {
    std::optional<std::string> value;
    WriteBatch batch;
    batch.Delete("k");
    if (random.Chance(2, 3)) batch.Put("k", value.emplace(std::to_string(index)));
    const bool written = random.Chance(1, 2) && engine->WriteToMemory(batch, LogIndex(index));
    ASSERT_TRUE(written || engine->Write(batch, LogIndex(index)).ok());
    engine->Stats();
    ASSERT_EQ(engine->GetFromMemory("k").value(), value);
    ASSERT_EQ(engine->GetFromMemory("k").value(), value);
  }
}

class LevelDBPageCacheTest : public LevelDBMemoryTest {
 protected:
  void SetUp() override {
    Store(*engine_, 1, "k", std::string(3'000, 'v'));
    real_->AwaitDurable(LogIndex(1));
    const std::vector<std::string> names = real_->disk().List(real_->dir()).value();
    for (const std::string& name : names) {
      if (!name.ends_with(".ldb")) continue;
      table_ = real_->disk().Open(JoinPath(real_->dir(), name), OpenMode::kReadWrite).value();
    }
    char byte = 0;
    if (!table_->ReadCached(0, 1, &byte)) GTEST_SKIP() << "the file system lacks RWF_NOWAIT";
  }

  const std::unique_ptr<EngineWorld> real_ = EngineWorld::Make(EngineKind::kLevelDBOnPosix);
  const std::unique_ptr<Engine> engine_ = real_->Open().value();
  std::unique_ptr<File> table_;
};

TEST_F(LevelDBPageCacheTest, ARowInThePageCacheCountsAsInMemory) {
  EXPECT_EQ(engine_->GetFromMemory("k").value(), std::string(3'000, 'v'));
}

TEST_F(LevelDBPageCacheTest, ALargeRowIsLeftToAnotherThread) {
  Store(*engine_, 2, "large", std::string(100'000, 'v'));
  real_->AwaitDurable(LogIndex(2));
  EXPECT_FALSE(engine_->GetFromMemory("large").ok());
}

// LevelDB would try all later blocks of the table, in search of one that it can read.
TEST_F(LevelDBPageCacheTest, AScanReadsNoBlockAfterOneThatWasRefused) {
  WriteBatch batch;
  batch.Put("m1", std::string(100'000, 'v'));
  batch.Put("m2", "v");
  ASSERT_TRUE(engine_->Write(batch, LogIndex(2)).ok() && engine_->Flush().ok());
  real_->AwaitDurable(LogIndex(2));
  const auto bytes_read_by_seek = [this](std::string_view key) {
    const uint64_t before = BytesChecksummedForLevelDB();
    size_t bytes = 1 << 20;
    engine_->ScanMemory(bytes, [&](const StateReader& state) { state.NewIterator()->Seek(key); });
    return BytesChecksummedForLevelDB() - before;
  };
  EXPECT_EQ(bytes_read_by_seek("m1"), 0u);
  EXPECT_GT(bytes_read_by_seek("m2"), 0u);
}

TEST_F(LevelDBPageCacheTest, ADamagedOrMissingBlockIsNeverServed) {
  ASSERT_TRUE(table_->Write(1'000, "x").ok());
  EXPECT_FALSE(engine_->GetFromMemory("k").ok());
  ASSERT_TRUE(table_->Truncate(500).ok());
  EXPECT_FALSE(engine_->GetFromMemory("k").ok());
  EXPECT_TRUE(absl::IsDataLoss(engine_->Get("k").status()));
}

TEST(RowCache, DatabasesShareTheBudgetAndKeepTheirRowsApart) {
  const std::unique_ptr<leveldb::Cache> shared(leveldb::NewLRUCache(64 << 10));
  RowCache one(*shared);
  RowCache other(*shared);
  one.Add("k", "v");
  EXPECT_EQ(one.Find("k"), "v");
  EXPECT_EQ(other.Find("k"), std::nullopt);
  for (int i = 0; i < 10'000; ++i) other.Add(std::to_string(i), "v");
  EXPECT_EQ(one.Find("k"), std::nullopt);
}

}  // namespace
}  // namespace flotilla::storage
