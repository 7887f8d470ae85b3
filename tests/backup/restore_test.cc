#include "backup/restore.h"

#include "tests/backup/backup_rig.h"

namespace flotilla::backup {

namespace {

class ClockJump : public BackupRig, public testing::WithParamInterface<int> {
 protected:
  void SetUp() override {
    cluster_.Put("a", "v");
    Create();
  }
  void Jump() { cluster_.JumpClock(std::chrono::hours(GetParam())); }
  void PutRight() { cluster_.JumpClock(-std::chrono::hours(GetParam())); }
};

INSTANTIATE_TEST_SUITE_P(Hours, ClockJump, testing::Values(1, -1, 10'000, -10'000));

TEST_P(ClockJump, AWrongPointCostsOnlyTheTimesNextToIt) {
  const Moment before = Note();
  Create();
  Jump();
  cluster_.Put("b", "v");
  const Moment wrong = Create();
  PutRight();
  cluster_.Put("c", "v");
  const Moment next_to_it = Note();
  Create();
  cluster_.Put("d", "v");
  const Moment after = Note();
  cluster_.Put("a", "the accident");
  const Moment newest = Create();

  for (const Moment& moment : {before, wrong, after, newest}) EXPECT_TRUE(Restores(moment));
  EXPECT_TRUE(Refuses(next_to_it.time));
  EXPECT_TRUE(Refuses(Note().time));
  EXPECT_EQ(Load().newest().time, newest.time);
}

TEST_P(ClockJump, AWrongStampHidesNoLaterWrite) {
  Jump();
  cluster_.Put("b", "v");
  PutRight();
  cluster_.Put("c", "v");
  const Moment moment = Note();
  cluster_.Put("a", "the accident");
  Create();
  EXPECT_TRUE(Restores(moment));
}

TEST_P(ClockJump, AWriteThatCouldLieOnEitherSideIsNotGuessed) {
  const Moment moment = Note();
  Jump();
  cluster_.Put("a", "the accident");
  PutRight();
  const Moment newest = Create();
  EXPECT_TRUE(Refuses(moment.time));
  EXPECT_TRUE(Restores(newest));
}

TEST_P(ClockJump, AWrongStampOnUpkeepCostsNothing) {
  const Moment moment = Note();
  Jump();
  cluster_.Tick();
  PutRight();
  cluster_.Put("a", "the accident");
  Create();
  EXPECT_TRUE(Restores(moment));
}

TEST_P(ClockJump, ACheckpointWithAWrongStampServesLaterTimes) {
  Jump();
  cluster_.Put("b", "v");
  PutRight();
  cluster_.DropLogs();
  Create();
  cluster_.Put("c", "v");
  const Moment moment = Note();
  Create();
  EXPECT_TRUE(Restores(moment));
}

using RestoreTest = BackupRig;

TEST_F(RestoreTest, ATimeThatTheClocksShowedTwiceBetweenTwoPointsIsRefused) {
  Create();
  cluster_.Pause(std::chrono::hours(5));
  cluster_.Put("a", "v");
  const Moment twice = Note();
  cluster_.Put("b", "v");
  cluster_.JumpClock(-std::chrono::hours(1));
  cluster_.Put("a", "the accident");
  cluster_.Pause(std::chrono::hours(2));
  cluster_.Put("c", "v");
  const Moment once = Note();
  Create();
  EXPECT_TRUE(Refuses(twice.time));
  EXPECT_TRUE(Restores(once));
}

TEST_F(RestoreTest, TimesAroundSplitsHaveEveryKeyOnce) {
  Create();
  std::vector<Moment> moments;
  for (const uint64_t parent : {1, 2, 1}) {
    for (const char* key : {"a", "b", "c", "d"}) cluster_.Put(key, std::to_string(moments.size()));
    moments.push_back(Note());
    cluster_.Split(ShardId(parent));
    moments.push_back(Note());
  }
  Create();
  for (const Moment& moment : moments) EXPECT_TRUE(Restores(moment));
}

TEST_F(RestoreTest, ASecondRestoreGivesOutOtherVersionsAndTokens) {
  const uint64_t old = cluster_.Put("lock", "free");
  const WallTime time = Create().time;
  FakeCluster first(ClusterId(13));
  FakeCluster second(ClusterId(15));
  ASSERT_TRUE(RestoreInto(first, time).ok());
  ASSERT_TRUE(RestoreInto(second, time).ok());
  const uint64_t lost = first.Put("lock", "ada");
  EXPECT_GT(lost, old + (uint64_t{1} << 32));
  EXPECT_GT(second.Put("lock", "bob"), lost);
  EXPECT_LT(second.Put("lock", "bob"), uint64_t{1} << 53);
  first.Put("lock", "ada");
  EXPECT_NE(first.Do(ShardId(1), kv::OpenSession{}).session_token,
            second.Do(ShardId(1), kv::OpenSession{}).session_token);
}

TEST_F(RestoreTest, VersionsGrowAndDifferAlsoIfTheClockIsBehindThem) {
  const uint64_t ahead = uint64_t{1} << 52;
  for (const auto step : {kv::RestorePage::Step::kBegin, kv::RestorePage::Step::kEnd}) {
    cluster_.Do(ShardId(1), kv::RestorePage{.step = step, .id = 1, .revision = ahead});
  }
  const WallTime time = Create().time;
  FakeCluster first(ClusterId(13));
  FakeCluster second(ClusterId(15));
  ASSERT_TRUE(RestoreInto(first, time).ok());
  ASSERT_TRUE(RestoreInto(second, time).ok());
  const uint64_t lost = first.Put("lock", "ada");
  EXPECT_GT(lost, ahead + (uint64_t{1} << 32));
  EXPECT_GT(second.Put("lock", "bob"), lost);
}

TEST_F(RestoreTest, KeysThatAnOlderClusterCannotStoreAreRefusedBeforeItIsTouched) {
  cluster_.elapsed.majority.emplace();
  cluster_.cluster_version = 4;
  const auto back_up_after = [&](kv::redis::Words words, uint32_t database) {
    cluster_.Do(cluster_.OwnerOf(sharding::SlotOf("k")), kv::redis::Call{{std::move(words)}}, {},
                database);
    Create();
    Point point = Load().points().back();
    point.features.databases = false;  // as the CLI of release 0.3.0 writes it
    EXPECT_EQ(store_.Put(NameOfPoint(point.number), EncodePoint(point)), absl::OkStatus());
    return point.time;
  };
  FakeCluster older(ClusterId(12));
  EXPECT_TRUE(
      absl::IsFailedPrecondition(RestoreInto(older, back_up_after({"rpush", "k", "v"}, 0))));
  const WallTime only_strings = back_up_after({"set", "k", "v"}, 0);
  EXPECT_TRUE(absl::IsFailedPrecondition(RestoreInto(older, back_up_after({"set", "k", "w"}, 1))));
  EXPECT_EQ(RestoreInto(older, only_strings), absl::OkStatus());
  EXPECT_EQ(older.Keys()["k"], "v");
}

}  // namespace

}  // namespace flotilla::backup
