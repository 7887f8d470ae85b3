#include "backup/prune.h"

#include "tests/backup/backup_rig.h"

namespace flotilla::backup {

namespace {

class PruneTest : public BackupRig {
 protected:
  void Overwrite() {
    ++rounds_;
    for (const char* key : {"a", "b", "c", "d"}) {
      cluster_.Put(key, "round " + std::to_string(rounds_) + ";");
    }
  }
  // Five points a day apart, with a gap in the log and two splits. Point n has moments_[2 * n - 1],
  // and the moment before lies between it and the point before.
  void MakeHistory() {
    for (int point = 1; point <= 5; ++point) {
      cluster_.Pause(std::chrono::hours(24));
      if (point == 3 || point == 5) cluster_.Split(ShardId(1));
      Overwrite();
      moments_.push_back(Note());
      Overwrite();
      if (point == 2) cluster_.DropLogs();
      cluster_.Tick();
      moments_.push_back(Create());
    }
  }
  const Moment& At(size_t point) const { return moments_[2 * point - 1]; }
  void ExpectKeptFrom(size_t point) {
    for (size_t i = 2 * point - 1; i < moments_.size(); ++i)
      EXPECT_TRUE(Restores(moments_[i])) << i;
  }
  absl::StatusOr<Pruned> TryPrune(PruneOptions options) {
    if (options.now == WallTime()) options.now = cluster_.WallNow();
    options.wait = [this](Duration time) { scratch_.pool.Sleep(time); };
    return Prune(store_, workshop(), options);
  }
  uint64_t KeptWithin(Duration time, WallTime now = {}) {
    return TryPrune({.keep_within = time, .now = now, .dry_run = true}).value().kept_points;
  }

  int rounds_ = 0;
  std::vector<Moment> moments_;
};

TEST_F(PruneTest, EveryKeptTimeIsRestoredAndEveryOtherRefused) {
  MakeHistory();
  for (const size_t first : {2, 3, 4, 5}) {
    const absl::StatusOr<Pruned> pruned = TryPrune({.keep_last = 6 - first});
    ASSERT_TRUE(pruned.ok()) << pruned.status();
    EXPECT_EQ(pruned->removed_points, 1);
    EXPECT_EQ(Load().Spans(), (std::vector{TimeSpan{At(first).time, At(5).time}}));
    ExpectKeptFrom(first);
    EXPECT_TRUE(Refuses(At(first).time - Duration(1)));
    EXPECT_TRUE(Verify(Load(), workshop(), {.time = At(5).time}).ok());
  }
}

TEST_F(PruneTest, NoLogFromBeforeTheFirstPointStays) {
  MakeHistory();
  ASSERT_TRUE(TryPrune({}).ok());
  EXPECT_THAT(store_.List(kPointsDir).value(), testing::ElementsAre("0000000005", "first"));
  const std::vector<std::string> logs = store_.List(kLogDir).value();
  ASSERT_EQ(logs.size(), 1);
  EXPECT_THAT(store_.Get(JoinPath(kLogDir, logs[0])).value(),
              testing::Not(testing::HasSubstr("round 9;")));
  EXPECT_EQ(Load().points().front().bases.size(), 3);
}

TEST_F(PruneTest, ASecondRunChangesNothing) {
  MakeHistory();
  ASSERT_TRUE(TryPrune({.keep_last = 2}).ok());
  const Pruned again = TryPrune({.keep_last = 2}).value();
  EXPECT_EQ(again.removed_points + again.removed_bytes + again.written_bytes, 0);
}

TEST_F(PruneTest, APrunedBackupGoesOnWithoutAGap) {
  MakeHistory();
  ASSERT_TRUE(TryPrune({}).ok());
  cluster_.Split(ShardId(2));
  Overwrite();
  moments_.push_back(Note());
  Overwrite();
  moments_.push_back(Create());
  ExpectKeptFrom(5);
  EXPECT_EQ(Load().points().back().number, 6);
}

TEST_F(PruneTest, AnAgeKeepsThePointBeforeIt) {
  MakeHistory();
  EXPECT_EQ(KeptWithin(std::chrono::hours(1)), 2);
  EXPECT_EQ(KeptWithin(std::chrono::hours(25)), 3);
  EXPECT_EQ(KeptWithin(std::chrono::hours(1000)), 5);
  EXPECT_EQ(TryPrune({.keep_last = 4, .keep_within = std::chrono::hours(1)})->kept_points, 4);
}

TEST_F(PruneTest, OneWrongClockNeitherRemovesNorKeepsEverything) {
  const Duration year = std::chrono::hours(24 * 365);
  cluster_.JumpClock(year);
  Create();
  cluster_.JumpClock(-year);
  MakeHistory();
  EXPECT_EQ(KeptWithin(std::chrono::hours(25)), 3);
  EXPECT_GE(KeptWithin(std::chrono::hours(25), cluster_.WallNow() + 2 * year), 3);
  cluster_.JumpClock(year);
  Create();
  cluster_.JumpClock(-year);
  EXPECT_GE(KeptWithin(std::chrono::hours(25)), 4);
}

TEST_F(PruneTest, ADryRunChangesNothingAndTellsWhatWouldGo) {
  MakeHistory();
  const std::map<std::string, uint64_t> files = Files();
  const Pruned planned = TryPrune({.keep_last = 2, .dry_run = true}).value();
  EXPECT_EQ(Files(), files);
  const Pruned done = TryPrune({.keep_last = 2}).value();
  EXPECT_EQ(planned.removed_points, 3);
  EXPECT_EQ(planned.first_time, done.first_time);
  EXPECT_EQ(planned.removed_bytes, done.removed_bytes);
}

TEST_F(PruneTest, NothingGoesIfWhatStaysIsDamaged) {
  MakeHistory();
  ASSERT_TRUE(store_.Remove("log/0000000005-0000000001").ok());
  const std::map<std::string, uint64_t> files = Files();
  EXPECT_TRUE(absl::IsDataLoss(TryPrune({}).status()));
  EXPECT_EQ(Files(), files);
}

TEST_F(PruneTest, NothingGoesForAFileThatTheDiskHasNotStored) {
  MakeHistory();
  for (const char* dir : {kPointsDir, kTablesDir, kLogDir}) {
    SCOPED_TRACE(dir);
    disk_.MisdirectNextWrite(JoinPath("backup", dir), /*until_vouched=*/false);
    EXPECT_TRUE(absl::IsDataLoss(TryPrune({}).status()));
    ASSERT_TRUE(Restores(At(5)));
  }
  ASSERT_TRUE(TryPrune({}).ok());
  EXPECT_TRUE(Restores(At(5)));
}

TEST_F(PruneTest, AScratchDirectoryWithOtherFilesIsRefusedAndKept) {
  MakeHistory();
  const std::string file = JoinPath(workshop().dir, "notes");
  ASSERT_TRUE(scratch_.disk.CreateDir(workshop().dir).ok());
  ASSERT_TRUE(ReplaceFileDurably(scratch_.disk, file, "x").ok());
  EXPECT_TRUE(absl::IsAlreadyExists(TryPrune({}).status()));
  EXPECT_TRUE(scratch_.disk.Exists(file).value());
}

TEST_F(PruneTest, OnlyTheLeftoversOfABackupGoWithItsFiles) {
  MakeHistory();
  for (const char* name : {"tables/0000000001-0000000001-x.tmp", "tables/README", "log/notes",
                           "log/0000000006-0000000001"}) {
    ASSERT_TRUE(store_.Put(name, "x").ok());
  }
  EXPECT_EQ(TryPrune({.keep_last = 5})->removed_bytes, 1);
  EXPECT_FALSE(Files().contains("tables/0000000001-0000000001-x.tmp"));
}

TEST_F(PruneTest, ADiskWithoutRoomForCheckpointsStillLosesItsOldFiles) {
  MakeHistory();
  cluster_.Put("large", std::string(100'000, 'x'));
  const Moment newest = Create();
  const auto bytes = [this] {
    uint64_t sum = 0;
    for (const auto& [name, size] : Files()) sum += size;
    return sum;
  };
  const uint64_t before = bytes();
  disk_.SetCapacity(before + 20'000);
  EXPECT_TRUE(absl::IsResourceExhausted(TryPrune({}).status()));
  EXPECT_FALSE(Files().contains(NameOfPoint(1)));
  EXPECT_FALSE(Files().contains("log/0000000001-0000000001"));
  EXPECT_TRUE(Restores(newest));
}

TEST_F(PruneTest, ACrashAtAnyStepKeepsAllAndTheNextRunFinishes) {
  MakeHistory();
  std::map<std::string, std::string> whole;
  for (const auto& [name, size] : Files()) whole[name] = store_.Get(name).value();
  using simulation::DiskCall;
  for (const DiskCall step : {DiskCall::kName, DiskCall::kRemove}) {
    for (uint64_t count = 1;; ++count) {
      for (const auto& [name, size] : Files()) ASSERT_TRUE(store_.Remove(name).ok());
      for (const auto& [name, bytes] : whole) ASSERT_TRUE(store_.Put(name, bytes).ok());
      disk_.DieAfterCall(step, count, 0);
      const bool has_finished = TryPrune({.keep_last = 2}).ok();
      disk_.Crash({});
      SCOPED_TRACE(count);
      ExpectKeptFrom(4);
      ASSERT_TRUE(TryPrune({.keep_last = 2}).ok());
      EXPECT_EQ(store_.List(kLogDir)->size(), 2);
      EXPECT_TRUE(Restores(At(4)));
      if (!has_finished) continue;
      EXPECT_GT(count, 3);
      break;
    }
  }
}

TEST_F(PruneTest, NothingIsRemovedForAFirstPointThatAPowerCutTakesBack) {
  MakeHistory();
  disk_.DieAfterCall(simulation::DiskCall::kName, 1, 0);
  ASSERT_FALSE(TryPrune({.keep_last = 2}).ok());
  disk_.KillProcess();
  disk_.DieAfterCall(simulation::DiskCall::kRemove, 1, 0);
  ASSERT_FALSE(TryPrune({.keep_last = 2}).ok());
  disk_.KillProcess();
  // The system writes the removal back, and not the other directories.
  ASSERT_TRUE(store_.Sync(kTablesDir).ok());
  disk_.Crash(simulation::CrashModel::LoseAllUnsynced());
  EXPECT_EQ(Verify(Load(), workshop(), {.time = At(5).time}).status(), absl::OkStatus());
}

TEST_F(PruneTest, AFollowerGoesOnBesideIt) {
  MakeHistory();
  Writer follower(cluster_, disk_);
  for (int round = 0; round < 4; ++round) {
    ASSERT_TRUE(follower.AddPoint().ok());
    // The follower holds these entries only in memory.
    cluster_.Tick();
    ASSERT_TRUE(follower.AddPoint().ok());
    ASSERT_TRUE(TryPrune({}).ok());
    if (round == 1) cluster_.Split(ShardId(2));
    Overwrite();
    const Moment between = Note();
    Overwrite();
    if (round == 2) cluster_.DropLogs();
    EXPECT_TRUE(Restores({follower.AddPoint().value(), cluster_.Keys()}));
    EXPECT_TRUE(round == 2 ? Refuses(between.time) : Restores(between));
  }
}

TEST_F(PruneTest, TheTablesOfAnUnfinishedPointStay) {
  MakeHistory();
  Writer follower(cluster_, disk_);
  Overwrite();
  cluster_.DropLogs();
  const size_t tables = store_.List(kTablesDir)->size();
  cluster_.on_probe = [&] {
    const bool has_copied = store_.List(kTablesDir)->size() > tables;
    return has_copied ? absl::UnavailableError("no leader") : absl::OkStatus();
  };
  ASSERT_TRUE(absl::IsUnavailable(follower.AddPoint().status()));
  EXPECT_TRUE(absl::IsUnavailable(TryPrune({}).status()));
  cluster_.on_probe = [] { return absl::OkStatus(); };
  const Moment newest{follower.AddPoint().value(), cluster_.Keys()};
  EXPECT_TRUE(Restores(newest));
  ASSERT_TRUE(TryPrune({}).ok());
  EXPECT_TRUE(Restores(newest));
}

TEST_F(PruneTest, AnotherRunAndAWriterOfTheLastReleaseKeepItOut) {
  MakeHistory();
  const std::map<std::string, uint64_t> files = Files();
  for (const char* name : {kPruneLock, kWriterLock}) {
    const auto held = store_.Lock(name);
    EXPECT_TRUE(absl::IsUnavailable(TryPrune({}).status())) << name;
  }
  EXPECT_EQ(Files(), files);
}

}  // namespace

}  // namespace flotilla::backup
