// Which compactions run, for the sizes of levels and for reads, and how fast writes may be.
#include "storage/leveldb/compaction_plan.h"

#include <memory>
#include <string>

#include "base/posix/posix_background_pool.h"
#include "base/posix/posix_clock.h"
#include "gtest/gtest.h"
#include "storage/leveldb/leveldb_engine_source.h"
#include "tests/storage/engine_world.h"

namespace flotilla::storage {

namespace {

// The sizes are MiB, and all flushes have the same.
CompactionPlan PlanAfterFlushes(int flushes, uint64_t flush, uint64_t level1, uint64_t level2) {
  CompactionPlan plan;
  plan.Update({}, UINT64_MAX);
  for (int files = 1; files <= flushes; ++files) {
    plan.Update({{files * flush << 20, level1 << 20, level2 << 20, 900 << 20}, files}, UINT64_MAX);
  }
  return plan;
}

TEST(CompactionPlanTest, LevelsGrowWithTheFlushes) {
  EXPECT_GT(PlanAfterFlushes(1, 4, 5, 500).Next().fullness, 1);
  EXPECT_GT(PlanAfterFlushes(1, 4, 5, 500).DebtBytes(), 400U << 20);
  EXPECT_LT(PlanAfterFlushes(1, 160, 5, 500).Next().fullness, 1);
  EXPECT_EQ(PlanAfterFlushes(1, 160, 5, 500).DebtBytes(), 0U);
}

TEST(CompactionPlanTest, ALateLevel0GoesFirst) {
  EXPECT_EQ(PlanAfterFlushes(4, 160, 100, 3000).Next().level, 2);
  EXPECT_EQ(PlanAfterFlushes(5, 160, 100, 3000).Next().level, 0);
}

TEST(CompactionPlanTest, DebtBelowLevel0LowersTheWriteLimitGradually) {
  EXPECT_EQ(PlanAfterFlushes(3, 160, 100, 1000).WriteLimit(0), 0U);
  uint64_t last = PlanAfterFlushes(3, 160, 100, 1500).WriteLimit(0);
  for (uint64_t level2 = 1600; level2 < 8000; level2 += 100) {
    const uint64_t limit = PlanAfterFlushes(3, 160, 100, level2).WriteLimit(0);
    EXPECT_LT(limit, last);
    EXPECT_GT(limit, last / 5 * 4);
    last = limit;
  }
  EXPECT_LT(last, 1U << 20);
}

TEST(CompactionPlanTest, ANewLevelBeginsBeforeTheLastOneHasMuchExcess) {
  CompactionPlan plan = PlanAfterFlushes(1, 160, 0, 0);
  plan.Update({{0, 800 << 20, 1100 << 20}}, UINT64_MAX);
  EXPECT_EQ(plan.Next().level, 2);
  plan.Update({{0, 800 << 20, 1090 << 20, 10 << 20}}, UINT64_MAX);
  EXPECT_EQ(plan.Next().level, 1);
}

TEST(CompactionPlanTest, ReopeningMakesNoDebt) {
  CompactionPlan plan;
  plan.Update({{0, 50 << 20, 900 << 20, uint64_t{7} << 30}}, 256 << 20);
  EXPECT_EQ(plan.DebtBytes(), 0U);
  EXPECT_EQ(plan.TableBytes(), 15U << 20);
}

TEST(SkippedRowsTest, ReadsOfAQueueGetItsDeletedRowsCompacted) {
  const std::unique_ptr<EngineWorld> world = EngineWorld::Make(EngineKind::kLevelDBOnPosix);
  PosixBackgroundPool pool(PosixBackgroundPool::Threads{.normal = 1});
  PosixClock clock;
  LevelDBEngineSource source({}, world->disk(), clock, pool, [](const absl::Status&) { FAIL(); });
  const std::unique_ptr<Engine> engine = *source.Open(world->dir(), "", /*create=*/true);
  const auto reads_become_slow = [&engine] {
    for (int i = 0; i < 40; ++i) {
      const std::unique_ptr<RowIterator> rows = engine->NewIterator();
      rows->Seek("job/");
      EXPECT_TRUE(rows->Valid() && rows->key() == "last");
      rows->Next();
    }
    return engine->SkipsManyRows();
  };
  for (uint64_t round = 1; round <= 3; ++round) {
    WriteBatch overwrites;
    WriteBatch deletions;
    for (int job = 0; job < 5000; ++job) {
      overwrites.Put("last", "v");
      deletions.Delete("job/" + std::to_string(job));
    }
    ASSERT_TRUE(engine->Write(overwrites, LogIndex(2 * round)).ok());
    EXPECT_FALSE(reads_become_slow());
    ASSERT_TRUE(engine->Write(deletions, LogIndex(2 * round + 1)).ok());
    // A range that ends before the deleted rows does not pay for them.
    for (int i = 0; i < 40; ++i) {
      const std::unique_ptr<RowIterator> rows = engine->NewIterator();
      rows->SeekWithin("a", "b");
      EXPECT_TRUE(!rows->Valid() && rows->status().ok());
      rows->Seek("last");
      EXPECT_TRUE(rows->Valid());
    }
    EXPECT_FALSE(engine->SkipsManyRows());
    EXPECT_TRUE(reads_become_slow());
    engine->CompactSkippedRows();
    EXPECT_FALSE(reads_become_slow());
  }
}

}  // namespace

}  // namespace flotilla::storage
