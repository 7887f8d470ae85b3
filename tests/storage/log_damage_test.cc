// Damage of every place of a small log: what was acknowledged is found, or the log says loudly that
// it is not. The last batch without a later one that vouches for it is the one exception, because a
// flipped bit there cannot be told from a torn write.
#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "storage/wal/log_recovery.h"
#include "storage/wal/log_segment_reader.h"
#include "tests/storage/log_model.h"
#include "tests/storage/log_rig.h"
#include <gtest/gtest.h>

namespace flotilla::storage {
namespace {

using simulation::CrashModel;

class LogDamageTest : public ::testing::Test {
 protected:
  // One batch for each record.
  void Write(ShardId group, const LogRecord& record) {
    history_.Add(group, record);
    ASSERT_TRUE(rig_.Append(group, record));
    history_.Acknowledge(history_.size() - 1);
  }

  // Several groups and every kind of record; several segments, of which the first are deleted.
  void WriteSmallLog() {
    ASSERT_TRUE(rig_.Open().ok());
    Write(kGroup, Create());
    Write(kOtherGroup, Create(2));
    for (uint64_t i = 1; i <= 8; ++i) Write(kGroup, Append(i, i));
    Write(kGroup, Compact(8));
    Write(ShardId(9), TombstoneRecord{ReplicaId(3)});
    Write(kOtherGroup, Create(2, 50, 2));
    ASSERT_TRUE(rig_.Rewrite(kGroup));
    Write(kGroup, Append(9, 10));
    Write(kOtherGroup, Vote(7, 3));
    Write(kGroup, Append(10, 10, 2));
  }

  // Ends the process before a marker vouches for the last batch.
  void StopUnvouched() { rig_.PowerCut(CrashModel::LoseAllUnsynced()); }
  void StopVouched() {
    rig_.RunFor(rig_.options().marker_delay * 3);
    StopUnvouched();
  }

  std::vector<BatchPlace> Batches() { return rig_.Batches(); }

  Recovery Undamaged() { return ReadLog(rig_.options(), rig_.disk())->recovery; }

  // Empty when nothing was lost silently, compared with `truth`; else what was.
  std::string SilentLoss(const absl::StatusOr<RecoveredLog>& log, const Recovery& truth) {
    if (!log.ok()) return "";
    std::map<ShardId, const RecoveredGroup*> found;
    for (const RecoveredGroup& group : log->recovery.groups) found[group.group] = &group;
    if (found.size() != truth.groups.size()) return "another number of groups";
    for (const RecoveredGroup& group : truth.groups) {
      if (!found.contains(group.group)) return "group " + ToString(group.group) + " is gone";
      if (found[group.group]->suspect) continue;
      const Recovery expected{.groups = {group}, .tombstones = {}};
      const Recovery actual{.groups = {*found[group.group]}, .tombstones = {}};
      if (Describe(expected) != Describe(actual)) return Describe(actual);
    }
    if (log->recovery.tombstones.size() != truth.tombstones.size()) return "a tombstone is gone";
    for (size_t i = 0; i < truth.tombstones.size(); ++i) {
      if (log->recovery.tombstones[i].lowest_allowed != truth.tombstones[i].lowest_allowed) {
        return "a tombstone differs";
      }
    }
    return "";
  }

  static int Suspects(const RecoveredLog& log) {
    return static_cast<int>(std::count_if(log.recovery.groups.begin(), log.recovery.groups.end(),
                                          [](const auto& group) { return group.suspect; }));
  }

  // Calls check(path, byte, recovered) with every bit of the headers and batches flipped, and with
  // every 61st of the padding.
  template <typename Check>
  void FlipEveryBit(const Check& check) {
    for (const BatchPlace& batch : Batches()) {
      FlipBits(batch.path, batch.offset, batch.offset + batch.used_bytes, 1, check);
      FlipBits(batch.path, batch.offset + batch.used_bytes, batch.offset + batch.bytes, 61, check);
    }
    for (const std::string& path : rig_.Segments()) {
      FlipBits(path, 0, 64, 1, check);
      FlipBits(path, 64, kLogBlockBytes, 61, check);
    }
  }

  template <typename Check>
  void FlipBits(const std::string& path, uint64_t from, uint64_t to, uint64_t stride,
                const Check& check) {
    for (uint64_t bit = from * 8; bit < to * 8; bit += stride) {
      ASSERT_TRUE(rig_.disk().FlipBit(path, bit / 8, bit % 8).ok());
      check(path, bit / 8, ReadLog(rig_.options(), rig_.disk()));
      ASSERT_TRUE(rig_.disk().FlipBit(path, bit / 8, bit % 8).ok());
    }
  }

  LogRig rig_;
  RecordHistory history_;
};

// With restatements, one damaged batch costs commands and no replica.
class RestatingLogDamageTest : public LogDamageTest {
 protected:
  void SetUp() override {
    rig_.options().restatements = true;
    WriteSmallLog();
    Write(kGroup, AppendOther(11, 3, raft::EntryKind::kConfiguration));
    Write(kGroup, Append(12, 13, 3));
    Write(kGroup, GenerationRecord{.meta = Compact(9).meta, .generation = Generation(4)});
    Write(ShardId(9), Create(3));
    Write(ShardId(9), SuspectRecord());
    StopVouched();
    model_ = history_.After(history_.size());
  }

  void ExpectNoReplicaIsLost(absl::StatusOr<RecoveredLog> log, Disk& disk, const std::string& at) {
    ASSERT_TRUE(log.ok()) << at << ": " << log.status();
    ASSERT_EQ(model_.WhatIsWrong(*log, disk, rig_.options().dir), "") << at;
    ASSERT_EQ(model_.NewSuspects(log->recovery), 0) << at;
    with_lost_entries_ += log->recovery.groups[0].lost.empty() ? 0 : 1;
  }

  LogModel model_;
  int with_lost_entries_ = 0;
};

TEST_F(RestatingLogDamageTest, NoFlippedBitCostsAReplica) {
  FlipEveryBit([&](const std::string& path, uint64_t byte, absl::StatusOr<RecoveredLog> log) {
    if (HasFatalFailure()) return;
    ExpectNoReplicaIsLost(std::move(log), rig_.disk(), path + " byte " + std::to_string(byte));
  });
  EXPECT_GT(with_lost_entries_, 1000);
}

TEST_F(RestatingLogDamageTest, NoUnreadableSectorCostsAReplica) {
  for (const std::string& path : rig_.Segments()) {
    for (uint64_t offset = 0; offset < rig_.disk().Peek(path).size(); offset += kLogBlockBytes) {
      const auto disk = rig_.disk().CloneAfterCrash(1, CrashModel::LoseAllUnsynced());
      ASSERT_TRUE(disk->LoseSector(path, offset).ok());
      ExpectNoReplicaIsLost(ReadLog(rig_.options(), *disk), *disk,
                            path + " + " + std::to_string(offset));
    }
  }
  EXPECT_GT(with_lost_entries_, 0);
}

TEST_F(LogDamageTest, NoFlippedBitLosesAnythingSilently) {
  WriteSmallLog();
  StopVouched();
  const Recovery truth = Undamaged();
  ASSERT_EQ(Describe(truth), history_.After(history_.size()).Describe());
  int unharmed = 0;
  int suspect = 0;
  int refused = 0;
  FlipEveryBit([&](const std::string& path, uint64_t byte, const auto& log) {
    ASSERT_EQ(SilentLoss(log, truth), "") << path << " byte " << byte;
    if (!log.ok()) {
      ++refused;
    } else if (Describe(log->recovery) == Describe(truth)) {
      ++unharmed;
    } else {
      ++suspect;
    }
  });
  // Each outcome is a real one, and no bit costs a node.
  EXPECT_GT(unharmed, 100);
  EXPECT_GT(suspect, 1000);
  EXPECT_EQ(refused, 0);
}

TEST_F(LogDamageTest, AnUnreadableSectorCostsNoMoreThanTheGroupsInIt) {
  WriteSmallLog();
  StopVouched();
  const Recovery truth = Undamaged();
  std::map<ShardId, int> suspect;
  for (const std::string& path : rig_.Segments()) {
    const uint64_t size = rig_.disk().Peek(path).size();
    for (uint64_t offset = 0; offset < size; offset += kLogBlockBytes) {
      const auto disk = rig_.disk().CloneAfterCrash(1, CrashModel::LoseAllUnsynced());
      ASSERT_TRUE(disk->LoseSector(path, offset).ok());
      const auto log = ReadLog(rig_.options(), *disk);
      ASSERT_TRUE(log.ok()) << path << " + " << offset << ": " << log.status();
      ASSERT_EQ(SilentLoss(log, truth), "") << path << " + " << offset;
      const int suspects = Suspects(*log);
      // What the oldest segment begins with may have been the last word on any of them.
      const bool beginning = path == rig_.Segments().front() && offset == kLogBlockBytes;
      EXPECT_LE(suspects, beginning ? 2 : 1) << path << " + " << offset;
      for (const RecoveredGroup& group : log->recovery.groups)
        suspect[group.group] += group.suspect;
    }
  }
  EXPECT_GT(suspect[kGroup], 0);
  EXPECT_GT(suspect[kOtherGroup], 0);
}

// Found by the simulator: the node could not start, because no two batches of that segment were
// left to tell where the log begins.
TEST_F(LogDamageTest, DamageToTheOnlyBatchOfTheOldestSegmentCostsNoNode) {
  ASSERT_TRUE(rig_.Open().ok());
  Write(kGroup, Create());
  const size_t whole_segment = rig_.options().segment_bytes - 3 * kLogBlockBytes;
  for (uint64_t i = 1; i <= 3; ++i) Write(kGroup, Append(i, i, 1, whole_segment));
  Write(kGroup, Compact(1));
  Write(kOtherGroup, Create(2));
  Write(kOtherGroup, Append(1, 1));
  StopVouched();
  const std::vector<BatchPlace> batches = Batches();
  const std::string oldest = batches[0].path;
  ASSERT_FALSE(oldest.ends_with(SegmentFileName(SegmentNumber(1))));
  ASSERT_EQ(batches[1].header.kind, BatchKind::kFooter);
  const Recovery truth = Undamaged();

  ASSERT_TRUE(rig_.disk().FlipBit(oldest, 3 * kLogBlockBytes, 0).ok());
  const auto log = ReadLog(rig_.options(), rig_.disk());
  ASSERT_TRUE(log.ok()) << log.status();
  EXPECT_EQ(SilentLoss(log, truth), "");
  EXPECT_EQ(Suspects(*log), 1);

  // Even an idle log drops the damaged segment.
  ASSERT_TRUE(rig_.Open().ok());
  rig_.Submit();
  rig_.RunFor(std::chrono::seconds(1));
  EXPECT_NE(rig_.Segments().front(), oldest);
  EXPECT_TRUE(rig_.Append(kOtherGroup, Append(2, 2)));
}

// Found by the simulator: a bad sector was taken for a disk in trouble when the one that was read
// for comparison was bad as well.
TEST_F(LogDamageTest, TwoUnreadableSectorsAreNoDiskInTrouble) {
  WriteSmallLog();
  StopVouched();
  const Recovery truth = Undamaged();
  for (const std::string& path : rig_.Segments()) {
    const uint64_t size = rig_.disk().Peek(path).size();
    for (uint64_t first = 0; first < size; first += kLogBlockBytes) {
      for (uint64_t second = first + kLogBlockBytes; second < size; second += kLogBlockBytes) {
        const auto disk = rig_.disk().CloneAfterCrash(1, CrashModel::LoseAllUnsynced());
        ASSERT_TRUE(disk->LoseSector(path, first).ok());
        ASSERT_TRUE(disk->LoseSector(path, second).ok());
        const auto log = ReadLog(rig_.options(), *disk);
        ASSERT_EQ(log.status().message().find("I/O error"), std::string::npos)
            << path << " + " << first << " and " << second << ": " << log.status();
        ASSERT_EQ(SilentLoss(log, truth), "") << path << " + " << first << " and " << second;
      }
    }
  }
}

// As where a part of the disk is bad: then its end may hide more than a torn write would.
TEST_F(LogDamageTest, AnUnreadableRegionLosesNothingSilently) {
  WriteSmallLog();
  StopVouched();
  const Recovery truth = Undamaged();
  int refused = 0;
  for (const std::string& path : rig_.Segments()) {
    const uint64_t size = rig_.disk().Peek(path).size();
    for (uint64_t begin = 0; begin < size; begin += kLogBlockBytes) {
      const auto disk = rig_.disk().CloneAfterCrash(1, CrashModel::LoseAllUnsynced());
      for (uint64_t end = begin; end < size; end += kLogBlockBytes) {
        ASSERT_TRUE(disk->LoseSector(path, end).ok());
        const auto log = ReadLog(rig_.options(), *disk);
        ASSERT_EQ(SilentLoss(log, truth), "") << path << " from " << begin << " to " << end;
        if (!log.ok()) ++refused;
      }
    }
  }
  EXPECT_GT(refused, 0);
}

TEST_F(LogDamageTest, OnlyTheUnvouchedLastBatchCanBeLostToAFlippedBit) {
  WriteSmallLog();
  StopUnvouched();
  const Recovery truth = Undamaged();
  const BatchPlace last = Batches().back();
  ASSERT_EQ(last.header.kind, BatchKind::kItems);
  ASSERT_GT(last.header.item_count, 0u);
  const std::string without_last = history_.After(history_.size() - 1).Describe();
  int lost = 0;
  FlipEveryBit([&](const std::string& path, uint64_t byte, const auto& log) {
    const bool in_last =
        path == last.path && byte >= last.offset && byte < last.offset + last.used_bytes;
    if (in_last) {
      ASSERT_TRUE(log.ok());
      ASSERT_EQ(Describe(log->recovery), without_last) << path << " byte " << byte;
      ++lost;
    } else {
      ASSERT_EQ(SilentLoss(log, truth), "") << path << " byte " << byte;
    }
  });
  EXPECT_EQ(lost, static_cast<int>(last.used_bytes * 8));
}

TEST_F(LogDamageTest, ADamagedBatchIsSuspicionOnlyForGroupsThatItMayHaveHeld) {
  ASSERT_TRUE(rig_.Open().ok());
  Write(kGroup, Create());
  Write(kOtherGroup, Create());
  Write(ShardId(9), Create());
  Write(kGroup, Append(1, 1));
  Write(kOtherGroup, Append(1, 1));  // damaged below
  Write(kGroup, Append(2, 2));
  Write(kOtherGroup, Append(2, 2));
  StopVouched();
  const BatchPlace damaged = Batches()[4];
  ASSERT_TRUE(rig_.disk().FlipBit(damaged.path, damaged.offset + 70, 0).ok());
  ASSERT_TRUE(rig_.Open().ok());
  EXPECT_FALSE(rig_.recovered(kGroup).suspect) << "its next item follows without a gap";
  EXPECT_EQ(Describe(rig_.recovered(kGroup).entries), "1@1 2@1");
  EXPECT_TRUE(rig_.recovered(kOtherGroup).suspect);
  EXPECT_FALSE(rig_.recovered(ShardId(9)).suspect) << "the marker says that it came no further";
}

TEST_F(LogDamageTest, WithoutAnIndexRecordAGroupThatIsNotHeardOfAgainIsSuspect) {
  ASSERT_TRUE(rig_.Open().ok());
  Write(kGroup, Create());
  Write(kOtherGroup, Create());
  Write(kGroup, Append(1, 1));
  Write(kGroup, Append(2, 2));  // damaged below
  Write(kGroup, Append(3, 3));
  StopUnvouched();
  const BatchPlace damaged = Batches()[3];
  ASSERT_TRUE(rig_.disk().FlipBit(damaged.path, damaged.offset + 70, 0).ok());
  ASSERT_TRUE(rig_.Open().ok());
  EXPECT_TRUE(rig_.recovered(kOtherGroup).suspect);
}

// Its records were written again, in one batch, when their segments were released.
TEST_F(LogDamageTest, AnIdleGroupOfWhichNothingIsLeftIsNamedByTheNextBatch) {
  ASSERT_TRUE(rig_.Open().ok());
  Write(kOtherGroup, Create(2));
  Write(ShardId(9), TombstoneRecord{ReplicaId(3)});
  Write(kGroup, Create());
  for (uint64_t i = 1; i <= 8; ++i) Write(kGroup, Append(i, i));
  // In another life of the process.
  StopVouched();
  ASSERT_TRUE(rig_.Open().ok());
  ASSERT_TRUE(rig_.Rewrite(ShardId(9)));
  Write(kGroup, Compact(8));
  Write(kGroup, Append(9, 9));
  ASSERT_TRUE(rig_.Rewrite(kOtherGroup));
  for (uint64_t i = 10; i <= 14; ++i) Write(kGroup, Append(i, i));
  StopUnvouched();
  ASSERT_EQ(rig_.Segments().front().find("0001.wal"), std::string::npos) << "it is not released";
  const Recovery truth = Undamaged();
  int named = 0;
  std::vector<BatchPlace> batches = Batches();
  batches.pop_back();
  for (const BatchPlace& batch : batches) {
    FlipBits(batch.path, batch.offset + 8, batch.offset + 9, 8,
             [&](const std::string& path, uint64_t byte, const auto& log) {
               ASSERT_EQ(SilentLoss(log, truth), "") << path << " byte " << byte;
               ASSERT_TRUE(log.ok()) << log.status();
               for (const RecoveredGroup& group : log->recovery.groups) {
                 if (group.group == kOtherGroup && group.generation.is_none()) ++named;
               }
             });
  }
  EXPECT_EQ(named, 1);
}

TEST_F(LogDamageTest, ALostVoteIsNoticedAlthoughTheEntriesGoOn) {
  ASSERT_TRUE(rig_.Open().ok());
  Write(kGroup, Create());
  Write(kGroup, Append(1, 1));
  Write(kGroup, Vote(5, 2));  // damaged below
  Write(kGroup, Append(2, 2));
  StopVouched();
  const BatchPlace damaged = Batches()[2];
  ASSERT_TRUE(rig_.disk().FlipBit(damaged.path, damaged.offset + 70, 0).ok());
  ASSERT_TRUE(rig_.Open().ok());
  EXPECT_TRUE(rig_.recovered(kGroup).suspect);
}

TEST_F(LogDamageTest, ARewriteOrASnapshotAfterTheDamageClearsTheSuspicion) {
  ASSERT_TRUE(rig_.Open().ok());
  Write(kGroup, Create());
  Write(kOtherGroup, Create());
  Write(kGroup, Append(1, 2));  // damaged below
  Write(kOtherGroup, Append(1, 1));
  ASSERT_TRUE(rig_.Rewrite(kGroup));
  Write(kOtherGroup, Create(1, 9, 2));
  StopVouched();
  const BatchPlace damaged = Batches()[2];
  ASSERT_TRUE(rig_.disk().FlipBit(damaged.path, damaged.offset, 3).ok());
  ASSERT_TRUE(rig_.Open().ok());
  EXPECT_FALSE(rig_.recovered(kGroup).suspect);
  EXPECT_EQ(Describe(rig_.recovered(kGroup).entries), "1@1 2@1");
  EXPECT_FALSE(rig_.recovered(kOtherGroup).suspect);
}

TEST_F(LogDamageTest, ALostCreationIsRefusedBecauseNobodyKnowsWhoWasCreated) {
  ASSERT_TRUE(rig_.Open().ok());
  Write(kGroup, Create());
  Write(kOtherGroup, Create());  // damaged below, and so is the next one, which has an index record
  Write(kGroup, Append(1, 2));
  Write(kGroup, Append(3, 3));
  StopUnvouched();
  const std::vector<BatchPlace> batches = Batches();
  for (const size_t i : {1, 2}) {
    ASSERT_TRUE(rig_.disk().FlipBit(batches[i].path, batches[i].offset + 80, 3).ok());
  }
  EXPECT_EQ(rig_.Open().code(), absl::StatusCode::kDataLoss);
}

TEST_F(LogDamageTest, WhoWasCreatedAndRemovedInALostPartIsKnownFromTheNextIndexRecord) {
  ASSERT_TRUE(rig_.Open().ok());
  Write(kGroup, Create());
  Write(kOtherGroup, Create());
  // All damaged below.
  Write(ShardId(9), Create(4));
  Write(kOtherGroup, TombstoneRecord{ReplicaId(2)});
  Write(kOtherGroup, Create(5));
  Write(kGroup, TombstoneRecord{ReplicaId(3)});
  Write(ShardId(10), Create());  // and this is not
  StopVouched();
  const std::vector<BatchPlace> batches = Batches();
  for (size_t i = 2; i < 6; ++i) {
    ASSERT_TRUE(rig_.disk().FlipBit(batches[i].path, batches[i].offset + 80, 3).ok());
  }
  for (int start = 0; start < 3; ++start) {
    ASSERT_TRUE(rig_.Open().ok());
    EXPECT_FALSE(rig_.HasRecovered(kGroup)) << "start " << start;
    ASSERT_EQ(rig_.recovery().tombstones.size(), 2u);
    EXPECT_EQ(rig_.recovery().tombstones[0].lowest_allowed, ReplicaId(3));
    EXPECT_EQ(rig_.recovery().tombstones[1].lowest_allowed, ReplicaId(2));
    EXPECT_TRUE(rig_.recovered(kOtherGroup).suspect);
    EXPECT_EQ(rig_.recovered(kOtherGroup).replica, ReplicaId(5)) << "which must not vote again";
    EXPECT_TRUE(rig_.recovered(ShardId(9)).suspect);
    EXPECT_EQ(rig_.recovered(ShardId(9)).replica, ReplicaId(4));
    EXPECT_FALSE(rig_.recovered(ShardId(10)).suspect);
    // What was found is written again, so that it outlives the damaged segment.
    for (uint64_t i = 1; i <= 20; ++i) {
      const uint64_t index = 20 * static_cast<uint64_t>(start) + i;
      ASSERT_TRUE(rig_.Append(ShardId(10), Append(index, index)));
    }
    ASSERT_TRUE(rig_.Append(ShardId(10), Compact(20 * static_cast<uint64_t>(start) + 20)));
    StopVouched();
  }
  EXPECT_NE(rig_.Segments().front(), batches[2].path) << "the damage is gone";
}

TEST_F(LogDamageTest, ASuspicionOutlivesTheDamagedSegment) {
  ASSERT_TRUE(rig_.Open().ok());
  Write(kGroup, Create());
  Write(kOtherGroup, Create());
  Write(kOtherGroup, Append(1, 2));  // damaged below
  Write(kGroup, Append(1, 1));
  StopVouched();
  const BatchPlace damaged = Batches()[2];
  ASSERT_TRUE(rig_.disk().FlipBit(damaged.path, damaged.offset, 3).ok());
  ASSERT_TRUE(rig_.Open().ok());
  ASSERT_TRUE(rig_.recovered(kOtherGroup).suspect);
  EXPECT_TRUE(rig_.recovered(kOtherGroup).entries.empty());
  EXPECT_EQ(rig_.recovered(kOtherGroup).generation, Generation(1)) << "a source of snapshot files";
  ASSERT_FALSE(rig_.recovered(kGroup).suspect);
  for (uint64_t i = 2; i <= 20; ++i) ASSERT_TRUE(rig_.Append(kGroup, Append(i, i)));
  ASSERT_TRUE(rig_.Append(kGroup, Create(1, 100, 2)));
  StopVouched();
  ASSERT_NE(rig_.Segments().front(), damaged.path) << "the damage is gone";
  ASSERT_TRUE(rig_.Open().ok());
  EXPECT_TRUE(rig_.recovered(kOtherGroup).suspect);
  EXPECT_FALSE(rig_.recovered(kGroup).suspect);
  ASSERT_TRUE(rig_.Rewrite(kOtherGroup)) << "which does not whitewash it";
  StopVouched();
  ASSERT_TRUE(rig_.Open().ok());
  EXPECT_TRUE(rig_.recovered(kOtherGroup).suspect);
  ASSERT_TRUE(rig_.Append(kOtherGroup, Create(5)));
  StopVouched();
  ASSERT_TRUE(rig_.Open().ok());
  EXPECT_FALSE(rig_.recovered(kOtherGroup).suspect) << "another replica, above suspicion";
}

TEST_F(LogDamageTest, AReplicaThatIsSaidToBeSuspectStaysSo) {
  ASSERT_TRUE(rig_.Open().ok());
  Write(kGroup, Create());
  Write(kOtherGroup, Create());
  Write(kOtherGroup, Append(1, 2));
  Write(kOtherGroup, SuspectRecord());
  Write(kGroup, Append(1, 1));
  ASSERT_TRUE(rig_.Rewrite(kOtherGroup));
  StopVouched();
  ASSERT_TRUE(rig_.Open().ok());
  EXPECT_TRUE(rig_.recovered(kOtherGroup).suspect);
  EXPECT_TRUE(rig_.recovered(kOtherGroup).entries.empty());
  EXPECT_FALSE(rig_.recovered(kGroup).suspect);
  ASSERT_TRUE(rig_.Append(kOtherGroup, Create(5)));
  StopVouched();
  ASSERT_TRUE(rig_.Open().ok());
  EXPECT_FALSE(rig_.recovered(kOtherGroup).suspect);
}

TEST_F(LogDamageTest, AnImageOfTheLogInsideAValueIsNotTakenForTheLog) {
  rig_.options().segment_bytes = 16 * kLogBlockBytes;
  ASSERT_TRUE(rig_.Open().ok());
  Write(kGroup, Create());
  Write(kOtherGroup, Create());
  Write(kGroup, Append(1, 1));  // with an index record
  // Where a payload begins inside its batch is the same for the next one of its size.
  Write(kGroup, Append(2, 2, 1, 9000));
  const BatchPlace probe = Batches()[3];
  const std::string file = *ReadWholeFile(rig_.disk(), probe.path);
  const uint64_t skew = file.find("2@1.") % kLogBlockBytes;
  std::string payload(9000, 'x');
  payload.replace(kLogBlockBytes - skew, kLogBlockBytes,
                  file.substr(kLogBlockBytes, kLogBlockBytes));
  AppendRecord record = Append(3, 3);
  record.entries[0].payload = MakeBytes(payload);
  Write(kGroup, record);
  Write(kOtherGroup, Append(1, 1));
  StopVouched();
  const BatchPlace holder = Batches()[4];
  auto reader = SegmentReader::Open(rig_.disk(), holder.path);
  ASSERT_TRUE((*reader->BatchAt(holder.offset + kLogBlockBytes)).has_value()) << "a good forgery";
  ASSERT_TRUE(rig_.disk().FlipBit(holder.path, holder.offset + 20, 0).ok());
  ASSERT_TRUE(rig_.Open().ok());
  EXPECT_TRUE(rig_.recovered(kGroup).suspect);
  EXPECT_FALSE(rig_.recovered(kOtherGroup).suspect);
}

// A crash never shortens a segment. A file system's repair or an interrupted copy does, and takes
// acknowledged batches along with those that vouched for them.
TEST_F(LogDamageTest, ATruncatedSegmentLosesNothingSilently) {
  WriteSmallLog();
  Write(kGroup, Append(11, 400, 2));
  StopVouched();
  const Recovery truth = Undamaged();
  uint64_t largest = 0;
  for (const BatchPlace& batch : Batches()) {
    largest = std::max(largest, batch.bytes);
    for (uint64_t size = batch.offset; size <= batch.offset + batch.bytes; size += 32) {
      const auto disk = rig_.disk().CloneAfterCrash(1, {});
      ASSERT_TRUE((*disk->Open(batch.path, OpenMode::kReadWrite))->Truncate(size).ok());
      ASSERT_EQ(SilentLoss(ReadLog(rig_.options(), *disk), truth), "")
          << batch.path << " cut at " << size;
    }
  }
  EXPECT_GT(largest, kLogBlockBytes) << "a cut between two blocks of one batch";
}

TEST_F(LogDamageTest, ASegmentThatLostOnlyUnusedBlocksIsWhole) {
  WriteSmallLog();
  StopVouched();
  const Recovery truth = Undamaged();
  const BatchPlace last = Batches().back();
  const auto file = rig_.disk().Open(last.path, OpenMode::kReadWrite);
  ASSERT_TRUE((*file)->Truncate(last.offset + last.bytes + kLogBlockBytes).ok());
  EXPECT_EQ(Describe(Undamaged()), Describe(truth));
}

// raft-engine: tail_corruption; LogCabin: loadOpenSegment_{corruptDelete,truncateZeroAndOk};
// tan: RecoverLastPartialBlock.
TEST_F(LogDamageTest, ATornBatchIsCutWhateverItsMissingPartHolds) {
  WriteSmallLog();
  StopUnvouched();
  const BatchPlace last = Batches().back();
  const std::string before = history_.After(history_.size() - 1).Describe();
  Random random(1);
  for (uint64_t cut = last.offset; cut < last.offset + last.used_bytes; ++cut) {
    for (const bool garbage : {false, true}) {
      const auto disk = rig_.disk().CloneAfterCrash(1, {});
      std::string rest(last.offset + last.bytes - cut, '\0');
      if (garbage) {
        for (char& c : rest) c = static_cast<char>(random.Next());
      }
      ASSERT_TRUE((*disk->Open(last.path, OpenMode::kReadWrite))->Write(cut, rest).ok());
      const auto log = ReadLog(rig_.options(), *disk);
      ASSERT_TRUE(log.ok()) << log.status();
      ASSERT_EQ(Describe(log->recovery), before) << "torn at " << cut;
      ASSERT_EQ(log->tail->offset, last.offset);
    }
  }
}

}  // namespace
}  // namespace flotilla::storage
