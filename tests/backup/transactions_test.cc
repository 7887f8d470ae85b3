// A restore has all of a transaction across shards or none of it, wherever the logs are cut.
#include <algorithm>
#include <chrono>
#include <functional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "tests/backup/backup_rig.h"
#include "tests/backup/scripted_commit.h"

namespace flotilla::backup {

namespace {

// Longer than a commit, and within kClockTolerance.
constexpr Duration kSkew = std::chrono::seconds(1);
// Of a commit in two shards: begin, prepare, decide, finish and forget.
constexpr int kCommitSteps = 5;

std::string KeyInQuarter(uint32_t quarter, std::string key = "k") {
  while (sharding::SlotOf(key).value * 4 / sharding::kSlotCount != quarter) key += 'x';
  return key;
}

// Shard 1 has the first two quarters of the slots, and shard 2 the others.
class BackupOfTxns : public BackupRig {
 protected:
  BackupOfTxns() {
    cluster_.elapsed.majority.emplace();
    cluster_.Split(ShardId(1));
  }

  kv::TxnBody AppendToAll(const std::string& text) const {
    kv::TxnBody body;
    for (const std::string& key : keys_) body.operations.emplace_back(kv::Append{key, text});
    return body;
  }
  KeyValues KeysAt(WallTime time) {
    KeyValues keys;
    const absl::Status visited = VisitKeys(
        Load(), {store_, memory_.disk, memory_.engines, "shard"}, {.time = time},
        [&keys](const RebuiltShard&, uint32_t, std::string_view key, const kv::DataRow& row) {
          keys.emplace(key, row.value);
          return absl::OkStatus();
        });
    EXPECT_TRUE(visited.ok()) << visited;
    return keys;
  }
  // Expects the same value in all keys.
  std::string ValueAt(WallTime time) {
    KeyValues keys = KeysAt(time);
    for (const std::string& key : keys_) EXPECT_EQ(keys[key], keys[keys_.front()]) << key;
    return keys[keys_.front()];
  }
  void PruneToLast(uint64_t points) {
    const absl::StatusOr<Pruned> pruned =
        Prune(store_, workshop(),
              {.keep_last = points, .wait = [this](Duration time) { scratch_.pool.Sleep(time); }});
    ASSERT_TRUE(pruned.ok()) << pruned.status();
  }
  // Runs `action` before the probe with that number, counted from now.
  void AtProbe(int number, std::function<void()> action) {
    cluster_.on_probe = [number, action = std::move(action)]() mutable {
      if (--number == 0) action();
      return absl::OkStatus();
    };
  }

  std::vector<std::string> keys_{KeyInQuarter(0), KeyInQuarter(1), KeyInQuarter(2),
                                 KeyInQuarter(3)};
  EngineDisk memory_;
};

// The shard that splits (0: none), the step before which it does, and the quarter of the home slot.
class SkewedCommit : public BackupOfTxns,
                     public testing::WithParamInterface<std::tuple<int, int, int>> {};

INSTANTIATE_TEST_SUITE_P(NoSplit, SkewedCommit, testing::Values(std::tuple(0, 0, 0)));
INSTANTIATE_TEST_SUITE_P(HomeSplits, SkewedCommit,
                         testing::Combine(testing::Values(1), testing::Range(0, kCommitSteps),
                                          testing::Values(0, 1)));
INSTANTIATE_TEST_SUITE_P(OtherSplits, SkewedCommit,
                         testing::Combine(testing::Values(2), testing::Range(0, kCommitSteps),
                                          testing::Values(0)));

// One shard is cut behind each of its entries, while the others have all of theirs or none.
TEST_P(SkewedCommit, IsWholeAtEveryCut) {
  const auto [parent, split_step, home] = GetParam();
  keys_.erase(keys_.begin(), keys_.begin() + home);
  for (uint64_t shard = 1; shard <= 3; ++shard) {
    for (const Duration skew : {-kSkew, kSkew}) {
      FakeCluster cluster;
      cluster.elapsed.majority.emplace();
      cluster.Split(ShardId(1));
      ASSERT_TRUE(disk_.RemoveTree("backup").ok());
      Writer writer(cluster, disk_);
      ASSERT_TRUE(writer.AddPoint().ok());
      cluster.Pause(2 * kSkew);
      cluster.skews[ShardId(shard)] = skew;
      ScriptedCommit commit(cluster, AppendToAll("a"));
      std::vector<WallTime> times;
      for (int step = 0; !commit.is_done(); ++step) {
        if (parent != 0 && step == split_step) cluster.Split(ShardId(parent));
        times.push_back(cluster.WallNow());
        commit.Step();
      }
      times.push_back(cluster.WallNow());
      cluster.Pause(2 * kSkew);
      ASSERT_TRUE(writer.AddPoint().ok());

      SCOPED_TRACE(testing::Message() << "shard " << shard << ", skew " << skew.count());
      EXPECT_EQ(ValueAt(times.front() - kSkew), "");
      std::string before;
      for (const Duration shift : {std::min(skew, Duration(0)), std::max(skew, Duration(0))}) {
        for (const WallTime time : times) {
          const std::string value = ValueAt(time + shift);
          EXPECT_GE(value, before);
          before = value;
        }
      }
      EXPECT_EQ(before, "a");
    }
  }
}

TEST_F(BackupOfTxns, TheDecisionOfASharedCommitBringsAlongItsOtherParts) {
  const std::string token = cluster_.Do(ShardId(1), kv::OpenSession{}).session_token;
  Create();
  cluster_.skews = {{ShardId(2), kSkew}};
  kv::TxnBody body = AppendToAll("a");
  body.shares.emplace(1, body.size());
  ScriptedCommit(cluster_, body, {kv::DecodeSessionToken(token).value(), 1, 1}).StepUntilDecided();
  const WallTime time = cluster_.WallNow();
  cluster_.Pause(2 * kSkew);
  Create();
  EXPECT_EQ(ValueAt(time), "a");
}

TEST_F(BackupOfTxns, ARetryInTheRestoredClusterTakesEffectOnce) {
  const std::string token = cluster_.Do(ShardId(1), kv::OpenSession{}).session_token;
  const kv::WriteIdentity identity{kv::DecodeSessionToken(token).value(), 1, 1};
  ScriptedCommit commit(cluster_, AppendToAll("a"), identity);
  while (!commit.is_done()) {
    commit.Step();
    FakeCluster target(ClusterId(13));
    ASSERT_TRUE(RestoreInto(target, Create().time).ok());
    const kv::CommandResult retry = target.Do(ShardId(1), kv::BeginTxn{AppendToAll("a")}, identity);
    EXPECT_EQ(retry.code, kv::ResultCode::kOk);
    EXPECT_EQ(retry.replayed, commit.is_decided());
    for (const std::string& key : keys_) EXPECT_EQ(target.Keys()[key], "a");
  }
}

TEST_F(BackupOfTxns, ATransactionBringsAlongThoseWhoseWritesItHasRead) {
  cluster_.Split(ShardId(2));
  Create();
  const std::string copy = KeyInQuarter(2, "copy");
  const std::string other_copy = KeyInQuarter(3, "copy");
  cluster_.skews = {{ShardId(1), kSkew}, {ShardId(3), kSkew}};
  keys_ = {keys_[0], keys_[3]};
  ScriptedCommit(cluster_, AppendToAll("a")).StepUntilDone();
  ScriptedCommit(cluster_, {.operations = {kv::ReadKey{keys_[1]}, kv::Put{copy, "a"},
                                           kv::Put{other_copy, "a"}}})
      .StepUntilDecided();
  const WallTime time = cluster_.WallNow();
  cluster_.Put(keys_[0], "the accident");
  cluster_.Pause(2 * kSkew);
  Create();
  EXPECT_EQ(KeysAt(time),
            (KeyValues{{keys_[0], "a"}, {keys_[1], "a"}, {copy, "a"}, {other_copy, "a"}}));
}

TEST_F(BackupOfTxns, UnfinishedIntentsDeleteKeysAndSetTheirExpiry) {
  const std::string brief = KeyInQuarter(2, "brief");
  cluster_.Put(keys_[2], "old");
  cluster_.Put(brief, "v");
  ScriptedCommit(cluster_, {.operations = {kv::Put{keys_[0], "v"}, kv::Delete{keys_[2]},
                                           kv::Expire{brief, 5000}}})
      .StepUntilDecided();
  Writer writer(cluster_, disk_);
  EXPECT_EQ(KeysAt(writer.AddPoint().value()), (KeyValues{{keys_[0], "v"}, {brief, "v"}}));
  cluster_.Pause(std::chrono::seconds(6));
  FakeCluster target(ClusterId(13));
  target.JumpClock(std::chrono::seconds(7));
  EXPECT_TRUE(RestoreInto(target, writer.AddPoint().value()).ok());
  EXPECT_EQ(target.Keys(), (KeyValues{{keys_[0], "v"}}));
}

// A point probes two shards five times, first to compare their history.
class CommitAtProbe : public BackupOfTxns, public testing::WithParamInterface<int> {};

INSTANTIATE_TEST_SUITE_P(Probes, CommitAtProbe, testing::Range(1, 11));

TEST_P(CommitAtProbe, IsWholeAtThatPointAlsoAfterPruning) {
  Create();
  ScriptedCommit(cluster_, AppendToAll("a")).StepUntilDecided();
  keys_ = {KeyInQuarter(0, "other"), KeyInQuarter(3, "other")};
  // The stamps put shard 2's part before the point, and the decision behind it.
  cluster_.skews = {{ShardId(1), kSkew}, {ShardId(2), -kSkew}};
  AtProbe(GetParam(), [this] { ScriptedCommit(cluster_, AppendToAll("b")).StepUntilDone(); });
  Writer writer(cluster_, disk_);
  const WallTime time = writer.AddPoint().value();
  const KeyValues keys = KeysAt(time);
  EXPECT_EQ(keys.at(KeyInQuarter(3)), "a");
  ValueAt(time);
  cluster_.Pause(2 * kSkew);
  const WallTime later = writer.AddPoint().value();
  for (int run = 0; run < 2; ++run) {
    PruneToLast(Load().points().back().number - 1);
    EXPECT_EQ(KeysAt(time), keys);
    EXPECT_EQ(ValueAt(later), "b");
  }
}

TEST_P(CommitAtProbe, IsWholeIfItsShardHasJustSplit) {
  Create();
  cluster_.skews = {{ShardId(1), kSkew}, {ShardId(2), -kSkew}, {ShardId(3), kSkew}};
  AtProbe(GetParam(), [this] {
    cluster_.Split(ShardId(1));
    keys_.erase(keys_.begin());
    ScriptedCommit(cluster_, AppendToAll("a")).StepUntilDone();
  });
  ValueAt(Create().time);
}

TEST_F(BackupOfTxns, ACheckpointServesOnlyFromItsOwnPointOn) {
  Create();
  cluster_.skews[ShardId(1)] = kSkew;
  ScriptedCommit commit(cluster_, AppendToAll("a"));
  commit.StepUntilDecided();
  commit.Step();
  // Shard 2's next checkpoint has the writes, and nothing that names the decision.
  cluster_.Put(KeyInQuarter(2, "other"), "v");
  cluster_.DropLog(ShardId(2));
  const WallTime time = cluster_.WallNow();
  cluster_.Pause(2 * kSkew);
  const WallTime point = Create().time;
  EXPECT_TRUE(Refuses(time));
  EXPECT_EQ(Load().Spans().back(), (TimeSpan{point, point}));
  EXPECT_EQ(ValueAt(point), "a");
}

TEST_F(BackupOfTxns, ACheckpointDoesNotServeTheIdlePointThatListsIt) {
  Writer writer(cluster_, disk_);
  ASSERT_TRUE(writer.AddPoint().ok());
  cluster_.Pause(kSkew);
  ASSERT_TRUE(writer.AddPoint().ok());
  ASSERT_TRUE(Load().idle_point().has_value());
  cluster_.skews[ShardId(1)] = kSkew;
  ScriptedCommit(cluster_, AppendToAll("a")).StepUntilDone();
  cluster_.DropLog(ShardId(2));
  const WallTime time = cluster_.WallNow();
  cluster_.Pause(2 * kSkew);
  EXPECT_EQ(ValueAt(writer.AddPoint().value()), "a");
  EXPECT_TRUE(Refuses(time));
}

TEST_F(BackupOfTxns, OnlyTransactionsNeedTheNewFormat) {
  Create();
  cluster_.Put("k", "v");
  Create();
  ScriptedCommit(cluster_, AppendToAll("a")).StepUntilDone();
  Create();
  cluster_.cluster_version = 4;  // its format has a flag for transactions
  Create();
  const Catalog catalog = Load();
  for (const Point& point : catalog.points())
    EXPECT_EQ(point.features.transactions, point.number > 2);
}

TEST_F(BackupOfTxns, WhatAnOlderReleaseHasArchivedIsRestoredOnlyAtItsPoints) {
  Create();
  ScriptedCommit(cluster_, AppendToAll("a")).StepUntilDone();
  const WallTime time = Note().time;
  Create();
  Point point = Load().points().back();
  point.features.transactions = false;
  ASSERT_TRUE(store_.Put(NameOfPoint(point.number), EncodePoint(point)).ok());
  EXPECT_TRUE(Refuses(time));
  EXPECT_EQ(ValueAt(point.time), "a");
}

TEST_F(BackupOfTxns, ADecisionEndsAnIdlePeriodAndASnapshotReadDoesNot) {
  ScriptedCommit commit(cluster_, AppendToAll("a"));
  commit.Step();
  Writer writer(cluster_, disk_);
  ASSERT_TRUE(writer.AddPoint().ok());
  const uint64_t hold = cluster_.Do(ShardId(1), kv::HoldRanges{.ranges = {{"y", "z"}}}).version;
  cluster_.Do(ShardId(1), kv::ReleaseHold{.hold_index = hold});
  cluster_.Do(ShardId(1), kv::DropView{.view = 1});
  commit.Step();
  EXPECT_EQ(ValueAt(writer.AddPoint().value()), "");
  EXPECT_EQ(Load().points().size(), 1);
  commit.StepUntilDecided();
  EXPECT_EQ(ValueAt(writer.AddPoint().value()), "a");
}

}  // namespace

}  // namespace flotilla::backup
