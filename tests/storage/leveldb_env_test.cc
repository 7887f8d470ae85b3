// The rules by which LevelDB's crash holes are closed, one by one.
#include "storage/leveldb/leveldb_env.h"

#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "storage/leveldb/leveldb_database.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_disk.h"
#include "tests/simulation/machine/sim_world.h"
#include <gtest/gtest.h>

namespace flotilla::storage {
namespace {

using simulation::CrashModel;

constexpr char kDir[] = "db";
constexpr char kTable[] = "db/000005.ldb";

class LevelDBEnvTest : public ::testing::Test {
 protected:
  LevelDBEnvTest() {
    EXPECT_TRUE(disk_.CreateDir(kDir).ok());
    EXPECT_TRUE(disk_.SyncDir(".").ok());
  }

  std::unique_ptr<leveldb::WritableFile> Create(LevelDBEnv& env, const std::string& path) {
    leveldb::WritableFile* file = nullptr;
    EXPECT_TRUE(env.NewWritableFile(path, &file).ok());
    return std::unique_ptr<leveldb::WritableFile>(file);
  }
  void WriteSynced(LevelDBEnv& env, const std::string& path, const std::string& contents) {
    const auto file = Create(env, path);
    EXPECT_TRUE(file->Append(contents).ok());
    EXPECT_TRUE(file->Sync().ok());
    EXPECT_TRUE(file->Close().ok());
  }
  bool Exists(const std::string& path) { return disk_.Exists(path).value(); }
  std::string Contents(const std::string& path) {
    return ReadWholeFile(disk_, path).value_or("<missing>");
  }

  simulation::SimWorld sim_{1};
  simulation::SimClock clock_{sim_};
  simulation::SimDisk disk_{1};
  DeferredBackgroundPool pool_;
  std::vector<absl::Status> fatal_;
  const std::function<void(const absl::Status&)> on_fatal_ = [this](const absl::Status& status) {
    fatal_.push_back(status);
  };
  OpenFiles files_{disk_, 2};
  CompactionRoom room_{1 << 20, clock_};
  const LevelDBWorld world_{disk_, clock_, pool_, files_, on_fatal_, room_};
  std::vector<std::pair<WrittenPoint, ManifestPosition>> reports_;
  LevelDBEnv env_{world_, kDir, LevelDBEnv::Mode::kReadWrite, DirState{},
                  [this](WrittenPoint point, ManifestPosition position) {
                    reports_.emplace_back(point, position);
                  }};
};

// leveldb#196: the directory was never synced after a file was created in it.
TEST_F(LevelDBEnvTest, ASyncedTableHasADurableName) {
  WriteSynced(env_, kTable, "rows");
  disk_.Crash(CrashModel::LoseAllUnsynced());
  EXPECT_EQ(Contents(kTable), "rows");
}

TEST_F(LevelDBEnvTest, ASyncedManifestHasADurableName) {
  WriteSynced(env_, "db/MANIFEST-000004", "edits");
  disk_.Crash(CrashModel::LoseAllUnsynced());
  EXPECT_EQ(Contents("db/MANIFEST-000004"), "edits");
}

// leveldb#195: CURRENT was renamed into place without a sync of the directory.
TEST_F(LevelDBEnvTest, ARenameIsDurableWhenItReturns) {
  WriteSynced(env_, "db/000004.dbtmp", "MANIFEST-000004\n");
  ASSERT_TRUE(env_.RenameFile("db/000004.dbtmp", "db/CURRENT").ok());
  disk_.Crash(CrashModel::LoseAllUnsynced());
  EXPECT_EQ(Contents("db/CURRENT"), "MANIFEST-000004\n");
}

// leveldb#193: a log was closed without a sync, so that a newer one could outlive it. Here no log
// has contents; only its entry in the directory, which LevelDB must find and remove, is real.
TEST_F(LevelDBEnvTest, ALogIsAnEmptyFileWhateverIsWritten) {
  const auto log = Create(env_, "db/000003.log");
  ASSERT_TRUE(log->Append("batch").ok());
  ASSERT_TRUE(log->Sync().ok());
  EXPECT_EQ(Contents("db/000003.log"), "");
  ASSERT_TRUE(env_.RemoveFile("db/000003.log").ok());
  EXPECT_FALSE(Exists("db/000003.log"));
}

TEST_F(LevelDBEnvTest, TheRemovalOfALogIsReportedWithTheSyncedManifest) {
  Create(env_, "db/000003.log");
  env_.Opened(LogIndex(10));
  env_.BatchReturned(LogIndex(11), 1);
  Create(env_, "db/000006.log");
  const auto manifest = Create(env_, "db/MANIFEST-000004");
  ASSERT_TRUE(manifest->Append("12345").ok());
  ASSERT_TRUE(manifest->Sync().ok());
  ASSERT_TRUE(manifest->Append("not synced yet").ok());
  ASSERT_TRUE(env_.RemoveFile("db/000003.log").ok());
  ASSERT_EQ(reports_.size(), 1u);
  EXPECT_EQ(reports_[0].first.index, LogIndex(11));
  EXPECT_EQ(reports_[0].second, (ManifestPosition{.number = 4, .synced_bytes = 5}));
}

TEST_F(LevelDBEnvTest, ALogThatCannotBeRemovedIsProofAllTheSame) {
  Create(env_, "db/000003.log");
  env_.Opened(LogIndex(10));
  env_.BatchReturned(LogIndex(11), 1);
  Create(env_, "db/000006.log");
  ASSERT_TRUE(disk_.Remove("db/000003.log").ok());
  EXPECT_FALSE(env_.RemoveFile("db/000003.log").ok());
  EXPECT_EQ(reports_.size(), 1u);
}

// An fsync that failed once may succeed the next time without having written anything.
TEST_F(LevelDBEnvTest, AfterAFailedSyncNothingIsWrittenAnyMore) {
  const auto table = Create(env_, kTable);
  const auto other = Create(env_, "db/000006.ldb");
  ASSERT_TRUE(table->Append("rows").ok());
  disk_.FailNextSync();
  EXPECT_FALSE(table->Sync().ok());
  ASSERT_EQ(fatal_.size(), 1u);

  EXPECT_FALSE(table->Sync().ok());
  EXPECT_TRUE(other->Append("rows").ok()) << "into a buffer";
  EXPECT_FALSE(other->Flush().ok());
  EXPECT_FALSE(other->Sync().ok());
  leveldb::WritableFile* file = nullptr;
  EXPECT_FALSE(env_.NewWritableFile("db/000007.ldb", &file).ok());
  EXPECT_FALSE(env_.RenameFile(kTable, "db/CURRENT").ok());
  EXPECT_FALSE(env_.RemoveFile(kTable).ok());
  EXPECT_EQ(Contents("db/000006.ldb"), "");
  EXPECT_TRUE(Exists(kTable));
  EXPECT_EQ(fatal_.size(), 1u) << "reported once";
}

TEST_F(LevelDBEnvTest, AFailedSyncOfTheDirIsAsFatal) {
  WriteSynced(env_, "db/000004.dbtmp", "MANIFEST-000004\n");
  disk_.FailNextSync();
  EXPECT_FALSE(env_.RenameFile("db/000004.dbtmp", "db/CURRENT").ok());
  EXPECT_EQ(fatal_.size(), 1u);
}

TEST_F(LevelDBEnvTest, AFullDiskIsRememberedAsTheReason) {
  disk_.SetOptions({.capacity_bytes = 100});
  const auto table = Create(env_, kTable);
  ASSERT_TRUE(table->Append(std::string(200, 'x')).ok());
  EXPECT_FALSE(table->Sync().ok());
  EXPECT_EQ(env_.failure().code(), absl::StatusCode::kResourceExhausted);
  EXPECT_TRUE(fatal_.empty());
}

TEST_F(LevelDBEnvTest, WithoutRoomAJobWaitsForAFlushOrForSomebodyWhoNeedsIt) {
  LevelDBEnv env(world_, kDir, LevelDBEnv::Mode::kReadWrite, DirState{}, nullptr);
  Create(env, "db/000003.log");
  env.Opened(LogIndex(1));
  int runs = 0;
  const auto schedule = [&] {
    env.Schedule([](void* count) { ++*static_cast<int*>(count); }, &runs);
    pool_.Settle();
    return runs;
  };
  EXPECT_EQ(schedule(), 1);
  disk_.SetOptions({.capacity_bytes = 1 << 19});
  EXPECT_EQ(schedule(), 1);
  {
    const LevelDBEnv::CompactionNeed need(env);
    pool_.Settle();
    EXPECT_EQ(runs, 2);
    EXPECT_EQ(schedule(), 3);
  }
  EXPECT_EQ(schedule(), 3);
  Create(env, "db/000004.log");
  pool_.Settle();
  EXPECT_EQ(runs, 4);
  EXPECT_EQ(schedule(), 5);
}

TEST_F(LevelDBEnvTest, AJobThatFilledTheDiskWaitsForMoreRoomAfterTheNextOpening) {
  // Opens the database with so much space, and tells whether its job runs. The job needs 3 MiB.
  const auto runs_with = [&](uint64_t bytes) {
    disk_.SetOptions({.capacity_bytes = bytes});
    LevelDBEnv env(world_, kDir, LevelDBEnv::Mode::kReadWrite, DirState{}, nullptr);
    bool runs = false;
    env.Schedule([](void* flag) { *static_cast<bool*>(flag) = true; }, &runs);
    pool_.Settle();
    if (!runs) return false;
    const auto table = Create(env, kTable);
    const bool fits = table->Append(std::string(3 << 20, 'x')).ok() && table->Close().ok();
    EXPECT_EQ(fits, bytes > 3 << 20);
    EXPECT_TRUE(disk_.Remove(kTable).ok());
    return true;
  };
  EXPECT_TRUE(runs_with(2 << 20));
  EXPECT_FALSE(runs_with(2 << 20));
  EXPECT_FALSE(runs_with(4 << 20));
  EXPECT_TRUE(runs_with(5 << 20));
}

// LevelDB finishes a compaction though a flush in the middle of it has failed.
TEST_F(LevelDBEnvTest, AFailedRecordOfTheManifestIsNeverWrittenLater) {
  const auto manifest = Create(env_, "db/MANIFEST-000004");
  disk_.SetCapacity(2);
  ASSERT_TRUE(manifest->Append("failed").ok());
  ASSERT_FALSE(manifest->Sync().ok());
  disk_.SetOptions({});
  EXPECT_FALSE(manifest->Sync().ok());
  EXPECT_EQ(Contents("db/MANIFEST-000004"), "fa");
  leveldb::WritableFile* file = nullptr;
  EXPECT_FALSE(env_.NewWritableFile(kTable, &file).ok());
}

TEST_F(LevelDBEnvTest, AFailedJobFreesItsTablesExceptThatOfAFlushInItsMiddle) {
  LevelDBOpener opener{world_, {}};
  opener.options.compression = leveldb::kNoCompression;
  opener.options.max_file_size = 1 << 20;
  const auto open = opener
                        .Open("other", LevelDBEnv::Mode::kReadWrite, "", /*create=*/true,
                              [](WrittenPoint, ManifestPosition) {})
                        .value();
  leveldb::DB& db = *open->db;
  // Each flush writes 500 KB, so only the compaction gets this far. Two flushes interrupt its
  // second table, and the second of them is empty.
  int flushes = 0;
  std::set<std::string> outputs;
  disk_.WatchWrites([&](const std::string& path, uint64_t offset, std::string_view) {
    if (offset < 600'000) return;
    outputs.insert(path);
    if (outputs.size() < 2) return;
    if (flushes == 0) flushes += db.Put({}, "k", "flushed").ok() && db.Write({}, nullptr).ok();
    if (offset > 750'000 && flushes == 1) flushes += db.Write({}, nullptr).ok();
    if (offset > 900'000) disk_.SetCapacity(disk_.UsedBytes());
  });
  for (int table = 0; table < 6; ++table) {
    for (int row = table; row < 600; row += 6) {
      ASSERT_TRUE(db.Put({}, std::to_string(row), std::string(5000, 'v')).ok());
    }
    ASSERT_TRUE(db.Write({}, nullptr).ok());
    pool_.Settle();
  }
  EXPECT_EQ(flushes, 2);
  EXPECT_EQ(disk_.counts().no_space, 1u);
  EXPECT_GT(disk_.FreeBytes("other").value(), 1'900'000u);
  std::string value;
  EXPECT_TRUE(db.Get({}, "k", &value).ok());
  EXPECT_EQ(value, "flushed");
}

// A network file system can report an error for a call that it has carried out.
TEST_F(LevelDBEnvTest, ARenameThatFailsButTakesEffectLeavesTheDatabaseWhole) {
  struct UnsureDisk : simulation::SimDisk {
    using SimDisk::SimDisk;
    absl::Status Rename(const std::string& from, const std::string& to) override {
      const absl::Status renamed = SimDisk::Rename(from, to);
      return is_unsure ? absl::InternalError("timed out") : renamed;
    }
    bool is_unsure = false;
  } disk(1);
  OpenFiles files{disk, 2};
  LevelDBOpener opener{{disk, clock_, pool_, files, on_fatal_, room_}, {}};
  const auto open = [&](bool create) {
    return opener
        .Open(kDir, LevelDBEnv::Mode::kReadWrite, "", create, [](WrittenPoint, ManifestPosition) {})
        .status();
  };
  ASSERT_EQ(open(/*create=*/true), absl::OkStatus());
  disk.is_unsure = true;
  ASSERT_FALSE(open(/*create=*/false).ok());
  disk.is_unsure = false;
  EXPECT_EQ(open(/*create=*/false), absl::OkStatus());
}

TEST_F(LevelDBEnvTest, FilesThatTheDatabaseMayNameAreNeitherReplacedNorRemoved) {
  WriteSynced(env_, kTable, "rows");
  WriteSynced(env_, "db/MANIFEST-000004", "edits");
  LevelDBEnv env(world_, kDir, LevelDBEnv::Mode::kReadWrite,
                 DirState{.exists = true, .manifest_number = 4, .tables = {{5, {}}}}, nullptr);
  leveldb::WritableFile* file = nullptr;
  EXPECT_FALSE(env.RemoveFile("db/MANIFEST-000004").ok());
  EXPECT_FALSE(env.NewWritableFile(kTable, &file).ok());
  EXPECT_FALSE(env.RemoveFile(kTable).ok()) << "after a failed write";
  EXPECT_EQ(Contents(kTable), "rows");
  EXPECT_EQ(Contents("db/MANIFEST-000004"), "edits");
}

// A checkpoint shares tables by hard links.
TEST_F(LevelDBEnvTest, ATableCreatedAgainLeavesItsOldContentsToOthers) {
  WriteSynced(env_, kTable, "shared");
  ASSERT_TRUE(disk_.Link(kTable, "copy").ok());
  WriteSynced(env_, kTable, "new");
  EXPECT_EQ(Contents("copy"), "shared");
  EXPECT_EQ(Contents(kTable), "new");
}

TEST_F(LevelDBEnvTest, WhileACheckpointIsMadeNoTableIsRemoved) {
  WriteSynced(env_, kTable, "rows");
  {
    const LevelDBEnv::RemovalPause outer(env_);
    {
      const LevelDBEnv::RemovalPause inner(env_);
      ASSERT_TRUE(env_.RemoveFile(kTable).ok());
    }
    EXPECT_TRUE(Exists(kTable)) << "another checkpoint still runs";
  }
  EXPECT_FALSE(Exists(kTable));
}

// LevelDB would take NotFound for a missing row.
TEST_F(LevelDBEnvTest, AMissingTableIsCorruption) {
  leveldb::RandomAccessFile* file = nullptr;
  EXPECT_TRUE(env_.NewRandomAccessFile(kTable, &file).IsCorruption());
}

// LevelDB creates a database where it finds none.
TEST_F(LevelDBEnvTest, ADiskThatCannotTellDoesNotLookEmpty) {
  disk_.DieAtCall(1);
  EXPECT_TRUE(env_.FileExists("db/CURRENT"));
}

TEST_F(LevelDBEnvTest, TheHiddenEndOfTheManifestIsNotRead) {
  WriteSynced(env_, "db/MANIFEST-000004", "soundtorn");
  LevelDBEnv env(world_, kDir, LevelDBEnv::Mode::kReadWrite,
                 DirState{.exists = true, .manifest_number = 4, .manifest_bytes = 5}, nullptr);
  leveldb::SequentialFile* opened = nullptr;
  ASSERT_TRUE(env.NewSequentialFile("db/MANIFEST-000004", &opened).ok());
  const std::unique_ptr<leveldb::SequentialFile> file(opened);
  char scratch[100];
  leveldb::Slice read;
  ASSERT_TRUE(file->Read(3, &read, scratch).ok());
  EXPECT_EQ(read.ToString(), "sou");
  ASSERT_TRUE(file->Read(100, &read, scratch).ok());
  EXPECT_EQ(read.ToString(), "nd");
}

TEST_F(LevelDBEnvTest, OpenedReadOnlyItForgetsWhatIsWritten) {
  WriteSynced(env_, kTable, "rows");
  LevelDBEnv env(world_, kDir, LevelDBEnv::Mode::kReadOnly, DirState{}, nullptr);
  WriteSynced(env, "db/MANIFEST-000009", "edits");
  WriteSynced(env, "db/000009.dbtmp", "MANIFEST-000009\n");
  EXPECT_TRUE(env.RenameFile("db/000009.dbtmp", "db/CURRENT").ok());
  EXPECT_TRUE(env.RemoveFile(kTable).ok());
  leveldb::WritableFile* file = nullptr;
  EXPECT_FALSE(env.NewWritableFile("db/000010.ldb", &file).ok()) << "a compaction must not succeed";
  EXPECT_EQ(disk_.List(kDir).value(), std::vector<std::string>{"000005.ldb"});
}

TEST_F(LevelDBEnvTest, AJobNeverRunsInsideSchedule) {
  bool ran = false;
  env_.Schedule([](void* flag) { *static_cast<bool*>(flag) = true; }, &ran);
  EXPECT_FALSE(ran) << "LevelDB schedules under the lock that the job takes";
  pool_.Settle();
  EXPECT_TRUE(ran);
}

}  // namespace
}  // namespace flotilla::storage
