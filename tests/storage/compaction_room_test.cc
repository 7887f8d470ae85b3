// A background job that ran out of space is not repeated until something speaks for it.
#include "storage/leveldb/compaction_room.h"

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/background_pool.h"
#include "base/random.h"
#include "storage/leveldb/leveldb_engine_source.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_disk.h"
#include "tests/simulation/machine/sim_world.h"
#include "tests/storage/engine_world.h"
#include <gtest/gtest.h>

namespace flotilla::storage {
namespace {

class CompactionRoomTest : public ::testing::Test {
 protected:
  static CompactionRoom::Job Compaction(uint64_t free_bytes, uint64_t written_bytes = 0) {
    return {CompactionRoom::Kind::kCompaction, /*is_awaited=*/false, free_bytes, written_bytes};
  }
  static CompactionRoom::Job Awaited(CompactionRoom::Job job) {
    job.is_awaited = true;
    return job;
  }

  simulation::SimWorld sim_{1};
  simulation::SimClock clock_{sim_};
  CompactionRoom room_{10, clock_};
};

TEST_F(CompactionRoomTest, AFailureHoldsBackOnlyThatKindOfJobOfThatDatabase) {
  room_.RanOut("a", Compaction(1000, 900), 100);
  EXPECT_FALSE(room_.Admits("a", Compaction(1449)));
  EXPECT_TRUE(room_.Admits("a", Compaction(1450)));
  EXPECT_TRUE(room_.Admits("b", Compaction(1000)));
  EXPECT_TRUE(room_.Admits("a", {.kind = CompactionRoom::Kind::kFlush, .free_bytes = 1000}));
}

TEST_F(CompactionRoomTest, AJobRunsAgainOnceAnotherProgramHasFreedTheDisk) {
  room_.RanOut("a", Compaction(1000, 20), 0);
  EXPECT_TRUE(room_.Admits("a", Compaction(1000)));
}

TEST_F(CompactionRoomTest, JobsThatShareTheRoomStopFailing) {
  int failures = 0;
  for (; failures < 10 && room_.Admits("a", Compaction(1000)); ++failures) {
    room_.RanOut("a", Compaction(1000, 500), 0);
  }
  EXPECT_EQ(failures, 2);
}

TEST_F(CompactionRoomTest, AnAwaitedJobIsTriedAfterGrowingPauses) {
  room_.RanOut("a", Compaction(1000, 1000), 0);
  for (const int seconds : {10, 40, 160, 640, 2560, 3600, 3600}) {
    ASSERT_TRUE(room_.Admits("a", Awaited(Compaction(1000))));
    room_.RanOut("a", Awaited(Compaction(1000, 1000)), 0);
    sim_.RunFor(std::chrono::seconds(seconds - 1));
    EXPECT_FALSE(room_.Admits("a", Awaited(Compaction(1000))));
    sim_.RunFor(std::chrono::seconds(1));
    EXPECT_FALSE(room_.Admits("a", Compaction(1000)));
  }
}

TEST_F(CompactionRoomTest, OnlyAJobThatHadTheRoomOrTheSizeEndsAShortage) {
  room_.RanOut("a", Compaction(1000, 1000), 0);
  room_.Fitted("a", Compaction(1000, 10));
  EXPECT_FALSE(room_.Admits("a", Compaction(1000)));
  room_.Fitted("a", Compaction(2000, 10));
  EXPECT_TRUE(room_.Admits("a", Compaction(1000)));
}

TEST_F(CompactionRoomTest, FlushesDoNotCountOnTheSameFreeBytes) {
  EXPECT_TRUE(room_.Reserve("a", 600, 1000));
  EXPECT_FALSE(room_.Reserve("b", 600, 1000));
  EXPECT_TRUE(room_.Reserve("a", 700, 1000));
  EXPECT_TRUE(room_.Reserve("b", 300, 1000));
  room_.Release("a");
  EXPECT_TRUE(room_.Reserve("c", 700, 1000));
}

class PausablePool : public DeferredBackgroundPool {
 public:
  void Settle() override {
    if (!paused) DeferredBackgroundPool::Settle();
  }
  bool paused = false;
};

TEST_F(CompactionRoomTest, AFlushReleasesItsSpaceEvenIfALaterOneWasRefused) {
  simulation::SimDisk disk(1);
  PausablePool pool;
  LevelDBEngineSource source(SmallLevelDBOptions(), disk, clock_, pool,
                             [](const absl::Status& status) { ADD_FAILURE() << status; });
  const std::unique_ptr<Engine> a = source.Open("a", "", /*create=*/true).value();
  const std::unique_ptr<Engine> b = source.Open("b", "", /*create=*/true).value();
  const auto write_and_flush = [](Engine& engine, uint64_t index, size_t bytes) {
    WriteBatch batch;
    batch.Put("k", std::string(bytes, 'v'));
    EXPECT_EQ(engine.Write(batch, LogIndex(index)), absl::OkStatus());
    return engine.Flush();
  };
  // A flush reserves 64 KiB more than its rows take, so this is enough for two small ones.
  disk.SetCapacity(disk.UsedBytes() + 140'000);
  pool.paused = true;
  EXPECT_EQ(write_and_flush(*a, 1, 100), absl::OkStatus());
  EXPECT_EQ(write_and_flush(*b, 1, 100), absl::OkStatus());
  EXPECT_TRUE(absl::IsResourceExhausted(write_and_flush(*a, 2, 20'000)));
  pool.paused = false;
  pool.Settle();
  EXPECT_EQ(write_and_flush(*b, 2, 20'000), absl::OkStatus());
}

// An owner that writes on, and opens the engine again whenever it fails, as a replica does.
class EngineShortOfSpace : public CompactionRoomTest {
 protected:
  EngineShortOfSpace() { Reopen(); }

  void Reopen() {
    engine_.reset();
    engine_ = source_.Open("db", "", /*create=*/true).value();
    index_ = engine_->Durable().index;
  }
  // Writes 40 KB of new rows, and flushes them.
  absl::Status Step() {
    WriteBatch batch;
    for (int i = 0; i < 10; ++i) {
      batch.Put(std::to_string(i) + "-" + ToString(index_.next()), std::string(4000, 'v'));
    }
    absl::Status status = engine_->Write(batch, index_.next());
    if (status.ok()) {
      index_ = index_.next();
      status = engine_->Flush();
    }
    if (absl::IsUnavailable(status)) Reopen();
    return status;
  }
  // A flush always fits, and a compaction never.
  absl::Status StepsWithLittleRoom(int steps) {
    absl::Status last;
    for (int i = 0; i < steps; ++i) {
      disk_.SetCapacity(disk_.UsedBytes() + 190'000);
      last = Step();
      EXPECT_GT(disk_.FreeBytes("db").value(), 100'000u) << "a failed job has left its tables";
    }
    return last;
  }
  absl::Status Write(const WriteBatch& batch) {
    absl::Status status = engine_->Write(batch, index_.next());
    if (status.ok()) index_ = index_.next();
    if (absl::IsUnavailable(status)) Reopen();
    return status;
  }
  absl::Status Delete(const std::string& key) {
    WriteBatch batch;
    batch.Delete(key);
    return Write(batch);
  }
  // Writes, with little room, until level 0 has so many files and its compaction is held back.
  void FillLevel0(int files) {
    for (int i = 0; i < 100 && engine_->Stats().level0_files < files; ++i) {
      StepsWithLittleRoom(1).IgnoreError();
    }
    ASSERT_EQ(engine_->Stats().level0_files, files);
    ASSERT_EQ(disk_.counts().no_space, 2u);
    disk_.SetCapacity(disk_.UsedBytes() + 190'000);
  }

  simulation::SimDisk disk_{1};
  DeferredBackgroundPool pool_;
  LevelDBEngineSource source_{SmallLevelDBOptions(), disk_, clock_, pool_,
                              [](const absl::Status& status) { ADD_FAILURE() << status; }};
  std::unique_ptr<Engine> engine_;
  LogIndex index_;
};

TEST_F(EngineShortOfSpace, FlushesEarlyWhenAFullMemtableWouldNotFit) {
  disk_.SetCapacity(disk_.UsedBytes() + 130'000);
  WriteBatch batch;
  batch.Put("k", std::string(25'000, 'v'));
  ASSERT_EQ(engine_->Write(batch, LogIndex(1)), absl::OkStatus());
  EXPECT_EQ(engine_->Write(batch, LogIndex(2)).code(), absl::StatusCode::kResourceExhausted);
  EXPECT_EQ(engine_->Durable().index, LogIndex(1));
  EXPECT_EQ(engine_->Write(batch, LogIndex(2)), absl::OkStatus());
}

class LargeMemtable : public CompactionRoomTest {
 protected:
  LargeMemtable() { disk_.SetCapacity(20 << 20); }

  void PutMegabyte(const std::string& key, char byte) {
    WriteBatch batch;
    batch.Put(key, std::string(1 << 20, byte));
    index_ = index_.next();
    ASSERT_EQ(engine_->Write(batch, index_), absl::OkStatus());
  }

  simulation::SimDisk disk_{1};
  DeferredBackgroundPool pool_;
  LevelDBEngineSource source_{{.write_buffer_bytes = 128 << 20, .reserved_disk_bytes = 0},
                              disk_,
                              clock_,
                              pool_,
                              [](const absl::Status& status) { ADD_FAILURE() << status; }};
  std::unique_ptr<Engine> engine_ = source_.Open("db", "", /*create=*/true).value();
  LogIndex index_;
};

TEST_F(LargeMemtable, NeedsNoRoomForWhatWasReplacedBeforeTheOldestView) {
  for (int i = 0; i < 30; ++i) PutMegabyte("k", 'a');
  PutMegabyte("k", 'b');
  const auto oldest = engine_->OpenView().value();
  PutMegabyte("k", 'c');
  engine_->OpenView().value().reset();
  EXPECT_EQ(engine_->Durable().index, LogIndex());
  ASSERT_EQ(engine_->Flush(), absl::OkStatus());
  EXPECT_EQ(engine_->Durable().index, index_);
  EXPECT_LT(disk_.UsedBytes(), 3u << 20);
  EXPECT_EQ(oldest->Get("k").value().value_or("-").front(), 'b');
  EXPECT_EQ(engine_->Get("k").value().value_or("-").front(), 'c');
}

TEST_F(LargeMemtable, IsFlushedBeforeItOutgrowsTheRoom) {
  const auto keeps_all_versions = engine_->OpenView().value();
  for (int i = 0; i < 10; ++i) PutMegabyte("k", 'a');
  EXPECT_GT(engine_->Durable().index, LogIndex());
}

class CompactionInSteps : public LargeMemtable {
 protected:
  // Flushes a table of about 10 MB, and leaves too little room to compact two of those.
  void AddTable() {
    index_ = index_.next();
    WriteBatch batch;
    for (int i = 0; i < 300; ++i) {
      const std::string key = std::to_string(random_.Below(2000));
      if (random_.Chance(1, 4)) {
        batch.Delete(key);
      } else {
        batch.Put(key, std::string(45'000, static_cast<char>('a' + index_.value())));
      }
    }
    ApplyTo(rows_, batch);
    disk_.SetCapacity(disk_.UsedBytes() + batch.bytes() + (16 << 20));
    ASSERT_EQ(engine_->Write(batch, index_), absl::OkStatus());
    ASSERT_EQ(engine_->Flush(), absl::OkStatus());
  }

  static void ExpectRows(const StateReader& state, const Rows& rows) {
    ASSERT_TRUE(ReadAll(state) == rows);
    // Unlike an iterator, a get relies on the order of the levels.
    for (const auto& [key, value] : rows) ASSERT_TRUE(state.Get(key).value() == value) << key;
  }

  Random random_{1};
  Rows rows_;
};

TEST_F(CompactionInSteps, GoesOnWhereNoTwoTablesFit) {
  for (int i = 0; i < 10; ++i) {
    AddTable();
    ExpectRows(*engine_, rows_);
  }
  EXPECT_LT(engine_->Stats().level0_files, 4);
  EXPECT_EQ(disk_.counts().no_space, 0u);
}

TEST_F(CompactionInSteps, KeepsTheRowsOfAnOpenView) {
  for (int i = 0; i < 3; ++i) AddTable();
  const auto view = engine_->OpenView().value();
  const Rows viewed = rows_;
  for (int i = 0; i < 5; ++i) AddTable();
  EXPECT_LT(engine_->Stats().level0_files, 4);
  EXPECT_EQ(disk_.counts().no_space, 0u);
  ExpectRows(*view, viewed);
  ExpectRows(*engine_, rows_);
  const std::string note = view->SaveTo(disk_, "view").value();
  ExpectRows(*source_.OpenReadOnly("view", note).value(), viewed);
}

// The child of a split and the copy for a backup link the tables, so a step frees none of them.
TEST_F(CompactionInSteps, LosesNothingIfACheckpointHoldsItsInputsAndGoesOnAfterwards) {
  for (int i = 0; i < 3; ++i) AddTable();
  const std::string note = engine_->Checkpoint("copy").value();
  const Rows copied = rows_;
  for (int i = 0; i < 5 && disk_.counts().no_space == 0; ++i) AddTable();
  ASSERT_EQ(disk_.counts().no_space, 1u);
  ExpectRows(*source_.OpenReadOnly("copy", note).value(), copied);

  ASSERT_EQ(disk_.RemoveTree("copy"), absl::OkStatus());
  engine_.reset();
  engine_ = source_.Open("db", "", /*create=*/false).value();
  for (int i = 0; i < 3; ++i) AddTable();
  EXPECT_LT(engine_->Stats().level0_files, 4);
  EXPECT_EQ(disk_.counts().no_space, 1u);
  ExpectRows(*engine_, rows_);
}

TEST_F(EngineShortOfSpace, RefusesWritesInsteadOfFailingAgainAndGoesOnWithMoreRoom) {
  EXPECT_EQ(StepsWithLittleRoom(40).code(), absl::StatusCode::kResourceExhausted);
  EXPECT_EQ(disk_.counts().no_space, 2u) << "by itself, and once for the writer";
  EXPECT_EQ(ReadAll(*engine_).size(), 10 * index_.value());

  sim_.RunFor(std::chrono::seconds(10));
  EXPECT_EQ(StepsWithLittleRoom(20).code(), absl::StatusCode::kResourceExhausted);
  EXPECT_EQ(disk_.counts().no_space, 3u);

  disk_.SetOptions({});
  for (int i = 0; i < 3; ++i) EXPECT_EQ(Step(), absl::OkStatus());
  EXPECT_LT(engine_->Stats().level0_files, 4);
  EXPECT_EQ(ReadAll(*engine_).size(), 10 * index_.value());
}

TEST_F(EngineShortOfSpace, TakesWhatFitsTheMemtableWhenLevel0IsFull) {
  ASSERT_NO_FATAL_FAILURE(FillLevel0(11));
  Reopen();
  EXPECT_EQ(Write(WriteBatch()), absl::OkStatus());
  ASSERT_TRUE(engine_->Get("0-1").value().has_value());
  EXPECT_EQ(Delete("0-1"), absl::OkStatus());
  EXPECT_EQ(engine_->Get("0-1").value(), std::nullopt);

  // Neither the reclaiming nor a run of the smallest rows comes to wait for the compaction.
  EXPECT_EQ(engine_->ReclaimSpace(""), "");
  absl::Status status;
  for (int i = 0; i < 10'000 && status.ok(); ++i) status = Delete("k");
  EXPECT_EQ(status.code(), absl::StatusCode::kResourceExhausted);
  EXPECT_EQ(engine_->Stats().level0_files, 11);
  EXPECT_EQ(disk_.counts().no_space, 2u);
}

TEST_F(EngineShortOfSpace, SpendsNoFileOfLevel0OnASmallFlush) {
  ASSERT_NO_FATAL_FAILURE(FillLevel0(9));
  ASSERT_EQ(Write(WriteBatch()), absl::OkStatus());
  EXPECT_EQ(engine_->Flush().code(), absl::StatusCode::kResourceExhausted);
  EXPECT_EQ(Step(), absl::OkStatus());
  EXPECT_EQ(engine_->Stats().level0_files, 10);
}

TEST_F(EngineShortOfSpace, DeletionsLetAHeldBackCompactionFitBeforeItsPauseEnds) {
  ASSERT_NO_FATAL_FAILURE(FillLevel0(10));
  Reopen();
  WriteBatch batch;
  for (const auto& [key, value] : ReadAll(*engine_)) batch.Delete(key);
  ASSERT_EQ(Write(batch), absl::OkStatus());
  EXPECT_EQ(engine_->ReclaimSpace(""), "");
  EXPECT_EQ(engine_->Durable().index, index_);

  EXPECT_EQ(Write(WriteBatch()), absl::OkStatus());
  EXPECT_EQ(engine_->Stats().level0_files, 0);
  EXPECT_LT(disk_.UsedBytes(), 100'000u);
  EXPECT_EQ(disk_.counts().no_space, 2u);
}

TEST_F(EngineShortOfSpace, OnlyNewDeletionsBringAnEarlyTryAndOnlyOne) {
  ASSERT_NO_FATAL_FAILURE(FillLevel0(9));
  Reopen();
  const auto reclaim_and_write = [this] {
    for (int i = 0; i < 3; ++i) {
      EXPECT_EQ(engine_->ReclaimSpace(""), "");
      Write(WriteBatch()).IgnoreError();
    }
  };
  reclaim_and_write();
  EXPECT_EQ(disk_.counts().no_space, 2u);
  EXPECT_EQ(engine_->Stats().level0_files, 9);

  ASSERT_EQ(Delete("0-1"), absl::OkStatus());
  reclaim_and_write();
  EXPECT_EQ(disk_.counts().no_space, 3u);
  EXPECT_EQ(engine_->Get("0-1").value(), std::nullopt);
}

}  // namespace
}  // namespace flotilla::storage
