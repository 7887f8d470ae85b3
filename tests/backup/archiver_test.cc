#include "backup/archiver.h"

#include "tests/backup/backup_rig.h"

namespace flotilla::backup {

namespace {

class ArchiverTest : public BackupRig {
 protected:
  // The newest point needs every file.
  void MakeThreePoints() {
    for (const char* key : {"a", "b", "c"}) {
      cluster_.Put(key, "v");
      Create();
    }
  }
  WallTime Idle(Writer& writer, int intervals, Duration interval = std::chrono::seconds(5)) {
    WallTime reached;
    for (int i = 0; i < intervals; ++i) {
      cluster_.Pause(interval);
      cluster_.Tick();
      reached = writer.AddPoint().value();
    }
    return reached;
  }
  static bool Names(const absl::Status& status, const std::string& file) {
    return absl::IsDataLoss(status) && status.ToString().find(file) != std::string::npos;
  }
};

TEST_F(ArchiverTest, APowerCutDuringTheFirstRunLeavesADirThatTheNextTakes) {
  for (uint64_t seed = 0; seed < 200; ++seed) {
    simulation::SimDisk disk(seed);
    disk.DieAtCall(1 + seed % 10);
    DirStore(disk, "backup").Create().IgnoreError();
    disk.Crash({});
    EXPECT_EQ(DirStore(disk, "backup").Create(), absl::OkStatus()) << seed;
  }
}

TEST_F(ArchiverTest, APointThatReusesTheTablesOfAKilledRunSurvivesAPowerCut) {
  cluster_.Put("a", "v");
  for (uint64_t renames = 1;; ++renames) {
    ASSERT_TRUE(disk_.RemoveTree("backup").ok());
    bool has_finished = false;
    {
      Writer killed(cluster_, disk_);
      disk_.DieAfterCall(simulation::DiskCall::kName, renames, 0);
      has_finished = killed.AddPoint().ok();
    }
    disk_.KillProcess();
    const Moment newest = Create();
    disk_.Crash(simulation::CrashModel::LoseAllUnsynced());
    EXPECT_TRUE(Restores(newest)) << renames;
    if (has_finished) break;
  }
}

TEST_F(ArchiverTest, NoPointIsBuiltOnAFileThatIsMissingShortOrDamaged) {
  MakeThreePoints();
  const std::map<std::string, uint64_t> files = Files();
  for (const auto& [name, size] : files) {
    // The first log file has only the checkpoint's own entry, and nothing names the last point.
    if (name == "log/0000000001-0000000001" || name == NameOfPoint(3)) continue;
    const std::string whole = store_.Get(name).value();
    std::string flipped = whole;
    flipped[size / 2] ^= 1;
    for (const std::string& harmed : {flipped, whole.substr(0, size - 1)}) {
      ASSERT_TRUE(store_.Put(name, harmed).ok());
      EXPECT_PRED2(Names, Writer(cluster_, disk_).AddPoint().status(), name);
    }
    ASSERT_TRUE(store_.Remove(name).ok());
    EXPECT_PRED2(Names, Writer(cluster_, disk_).AddPoint().status(), name);
    ASSERT_TRUE(store_.Put(name, whole).ok());
  }
  EXPECT_EQ(Files(), files);
  EXPECT_TRUE(Restores(Create()));
}

TEST_F(ArchiverTest, AChildNeedsTheFilesOfItsParent) {
  MakeThreePoints();
  cluster_.Split(ShardId(1));
  Create();
  // Only the parent gets a new checkpoint.
  cluster_.Do(ShardId(1), kv::Reap{1});
  cluster_.DropLogs();
  ASSERT_TRUE(store_.Remove("log/0000000002-0000000001").ok());
  EXPECT_PRED2(Names, Writer(cluster_, disk_).AddPoint().status(), "log/0000000002");
}

TEST_F(ArchiverTest, AFollowerNoticesAFileThatGoesWhileItRuns) {
  MakeThreePoints();
  for (const std::string& name : {Files().rbegin()->first, NameOfPoint(1)}) {
    Writer follower(cluster_, disk_);
    Idle(follower, 2);
    const std::string whole = store_.Get(name).value();
    ASSERT_TRUE(store_.Remove(name).ok());
    EXPECT_PRED2(Names, follower.AddPoint().status(), name);
    ASSERT_TRUE(store_.Put(name, whole).ok());
  }
}

TEST_F(ArchiverTest, AnIdleClusterAddsNoFilesAndItsTimesCanBeRestored) {
  cluster_.Put("lease", "v", /*ttl_ms=*/1'000'000'000);
  Writer follower(cluster_, disk_);
  Idle(follower, 2);
  const std::map<std::string, uint64_t> files = Files();
  const Moment within = Note();
  const WallTime reached = Idle(follower, 50);
  EXPECT_EQ(Files(), files);
  EXPECT_TRUE(Restores(within));
  EXPECT_TRUE(Restores({reached, within.keys}));

  // The backup claims nothing about a time at which it has not looked.
  cluster_.Put("late", "v");
  const Moment later = Note();
  EXPECT_TRUE(Refuses(later.time));
  Idle(follower, 1);
  EXPECT_TRUE(Restores(within));
  EXPECT_TRUE(Restores(later));
}

TEST_F(ArchiverTest, TheEntriesOfAnIdleClusterAreWrittenOnceAnHour) {
  Writer follower(cluster_, disk_);
  Idle(follower, 19, std::chrono::minutes(10));
  EXPECT_EQ(Load().points().size(), 4);
  EXPECT_EQ(Load().Spans().size(), 1);
}

TEST_F(ArchiverTest, AnIdleTimeOutlastsItsFollowerAndTheLog) {
  cluster_.Put("a", "v");
  std::optional<Writer> follower(std::in_place, cluster_, disk_);
  Idle(*follower, 1);
  const Moment within = Note();
  Idle(*follower, 2);
  follower.reset();
  cluster_.Put("b", "v");
  cluster_.DropLogs();
  EXPECT_TRUE(Restores(Create()));
  EXPECT_TRUE(Restores(within));
}

TEST_F(ArchiverTest, ASplitEndsAnIdleTime) {
  MakeThreePoints();
  Writer follower(cluster_, disk_);
  Idle(follower, 2);
  cluster_.Split(ShardId(1));
  const Moment split = Note();
  Idle(follower, 2);
  EXPECT_EQ(Load().newest().marks.size(), 2);
  EXPECT_TRUE(Restores(split));
}

TEST_F(ArchiverTest, AClockThatJumpsInAnIdleTimeCostsNoLaterTime) {
  cluster_.Put("a", "v");
  Writer follower(cluster_, disk_);
  for (const Duration jump : {std::chrono::hours(1), std::chrono::hours(-1)}) {
    Idle(follower, 2);
    cluster_.JumpClock(jump);
    Idle(follower, 2);
    cluster_.JumpClock(-jump);
    Idle(follower, 1);
    const Moment later = Note();
    Idle(follower, 1);
    EXPECT_TRUE(Restores(later));
  }
}

TEST_F(ArchiverTest, AKeyThatExpiredInAnIdleTimeIsNotCounted) {
  cluster_.Put("lease", "v", /*ttl_ms=*/20'000);
  Writer follower(cluster_, disk_);
  const WallTime alive = Idle(follower, 2);
  const WallTime expired = Idle(follower, 5);
  EXPECT_EQ(Verify(Load(), workshop(), {.time = alive})->keys, 1);
  EXPECT_EQ(Verify(Load(), workshop(), {.time = expired})->keys, 0);
}

TEST_F(ArchiverTest, AHashThatExpiredInAnIdleTimeIsNotSent) {
  cluster_.Do(cluster_.GetLayout()->shards.front().shard,
              kv::redis::Call{.commands = {{"hset", "h", "f", "v"}, {"pexpire", "h", "20000"}}});
  Writer follower(cluster_, disk_);
  const WallTime alive = Idle(follower, 2);
  const WallTime expired = Idle(follower, 5);
  for (const WallTime time : {alive, expired}) {
    // Its clock is before the expiry, so it keeps all that it gets.
    FakeCluster target(ClusterId(12));
    ASSERT_EQ(RestoreInto(target, time), absl::OkStatus());
    EXPECT_EQ(target.Keys().size(), time == alive ? 1U : 0U);
  }
}

TEST_F(ArchiverTest, AllPointsFromTheUpgradeOnNoteDatabases) {
  Create();
  cluster_.cluster_version = 4;
  Create();
  cluster_.cluster_version = 3;  // from a node that has yet to learn of the upgrade
  Create();
  const Catalog catalog = Load();
  ASSERT_EQ(catalog.points().size(), 3);
  for (const Point& point : catalog.points()) {
    EXPECT_EQ(point.features.databases, point.number > 1);
    EXPECT_FALSE(point.features.transactions);
  }
}

}  // namespace

}  // namespace flotilla::backup
