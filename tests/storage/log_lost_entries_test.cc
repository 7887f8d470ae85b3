// What a log with restatements makes of damaged batches, and how its lost entries are repaired.
#include <algorithm>
#include <initializer_list>
#include <string>
#include <vector>

#include "tests/storage/log_rig.h"
#include <gtest/gtest.h>

namespace flotilla::storage {
namespace {

class LogLostEntriesTest : public ::testing::Test {
 protected:
  void SetUp() override { Start(/*restatements=*/true); }

  void Start(bool restatements) {
    rig_.options().restatements = restatements;
    ASSERT_TRUE(rig_.Open().ok());
    Write(Create());
    Write(Create(), kOtherGroup);
  }

  void StartAnOlderLog() {
    rig_.Close();
    ASSERT_TRUE(rig_.disk().RemoveTree(rig_.options().dir).ok());
    Start(/*restatements=*/false);
  }

  // Returns the record's batch.
  Lsn Write(const LogRecord& record, ShardId group = kGroup) {
    EXPECT_TRUE(rig_.Append(group, record));
    return rig_.log().Status().durable_lsn;
  }
  Lsn WriteOther() {
    const uint64_t index = other_next_++;
    return Write(Append(index, index), kOtherGroup);
  }
  void AwaitMarker() { rig_.RunFor(rig_.options().marker_delay * 3); }

  // The power fails before a marker is due.
  void RestartWithout(std::initializer_list<Lsn> lost) {
    rig_.PowerCut(simulation::CrashModel::LoseAllUnsynced());
    for (const BatchPlace& batch : rig_.Batches()) {
      if (batch.header.kind == BatchKind::kFooter) continue;
      if (std::ranges::count(lost, batch.header.lsn) > 0) rig_.Flip(batch);
    }
    const absl::Status opened = rig_.Open();
    ASSERT_TRUE(opened.ok()) << opened;
  }

  // Entries 1 to 6, of which 3 to 5 are lost.
  void LoseTheMiddle() {
    Write(Append(1, 2));
    const Lsn lost = Write(Append(3, 5));
    Write(Append(6, 6));
    RestartWithout({lost});
    ASSERT_EQ(Lost(), "3-5");
  }

  // Lets the log release every segment that it has now, if kGroup allows that.
  void MoveOn() {
    for (int i = 0; i < 8; ++i) WriteOther();
    Write(Compact(other_next_ - 1), kOtherGroup);
  }

  const RecoveredGroup& group() { return rig_.recovered(kGroup); }
  std::string Lost() { return Describe(rig_.log().Recall(kGroup)->group.lost); }

  LogRig rig_;
  uint64_t other_next_ = 1;
};

TEST_F(LogLostEntriesTest, TheNextBatchSufficesAlsoForGroupsThatWriteNoMore) {
  Write(Create(), ShardId(9));
  Write(Append(1, 1));
  const Lsn lost = Write(Append(2, 3));
  WriteOther();
  RestartWithout({lost});
  EXPECT_EQ(Describe(group().entries), "1@1 2@1 3@1");
  EXPECT_EQ(Describe(group().lost), "2-3");
  EXPECT_FALSE(rig_.recovered(ShardId(9)).suspect);
}

TEST_F(LogLostEntriesTest, ManyLostBatchesOfPlainItemsCostOnlyCommands) {
  Write(Append(1, 1));
  const Lsn first = Write(Append(2, 2));
  const Lsn second = Write(Append(3, 3));
  const Lsn third = WriteOther();
  Write(Append(4, 4));
  AwaitMarker();
  RestartWithout({first, second, third});
  EXPECT_EQ(Describe(group().entries), "1@1 2@1 3@1 4@1");
  EXPECT_EQ(Describe(group().lost), "2-3");
  EXPECT_EQ(Describe(rig_.recovered(kOtherGroup).lost), "1-1");
}

TEST_F(LogLostEntriesTest, AnItemThatIsLostWithItsRestatementMakesTheGroupSuspect) {
  const std::vector<LogRecord> records = {
      Vote(1, 2),
      Vote(2, 0),
      Append(3, 3, 2),
      Append(2, 2),
      AppendOther(3, 1, raft::EntryKind::kNoop),
      Compact(1),
      GenerationRecord{.meta = Compact(0).meta, .generation = Generation(2)}};
  uint64_t replica = 1;
  for (const LogRecord& record : records) {
    Write(Create(++replica));
    Write(Append(1, 2));
    const Lsn item = Write(record);
    const Lsn restatement = WriteOther();
    AwaitMarker();
    RestartWithout({item, restatement});
    EXPECT_TRUE(group().suspect) << "replica " << replica;
    EXPECT_FALSE(rig_.recovered(kOtherGroup).suspect);
  }
}

TEST_F(LogLostEntriesTest, OverwrittenEntriesDoNotStandInForLostOnes) {
  Write(Append(1, 5));
  const Lsn lost = Write(Append(3, 4, 2));
  WriteOther();
  RestartWithout({lost});
  EXPECT_EQ(Describe(group().entries), "1@1 2@1 3@2 4@2");
  EXPECT_EQ(Describe(group().lost), "3-4");
}

// After a fork, another history may use the same indexes and terms.
TEST_F(LogLostEntriesTest, EntriesOfAnEarlierReplicaDoNotStandInForLostOnes) {
  Write(Append(1, 2));
  rig_.Queue(kGroup, Create(2));
  const Lsn lost = Write(Append(1, 2, 1, 20));
  WriteOther();
  RestartWithout({lost});
  EXPECT_EQ(group().replica, ReplicaId(2));
  EXPECT_EQ(Describe(group().lost), "1-2");
}

TEST_F(LogLostEntriesTest, ItemsFromBeforeTheSwitchAreNeverPlain) {
  StartAnOlderLog();
  const Lsn old = Write(Append(1, 1));
  rig_.log().BeginRestatements();
  const Lsn first = WriteOther();
  const Lsn second = WriteOther();
  AwaitMarker();
  RestartWithout({old, first, second});
  EXPECT_TRUE(group().suspect);
}

TEST_F(LogLostEntriesTest, TheFirstBatchAfterTheSwitchMayBeLostToo) {
  StartAnOlderLog();
  Write(Append(1, 2));
  MoveOn();
  Write(Compact(2));
  rig_.log().BeginRestatements();
  const Lsn lost = Write(Append(3, 3));
  WriteOther();
  RestartWithout({lost});
  EXPECT_EQ(Describe(group().lost), "3-3");
}

TEST_F(LogLostEntriesTest, ACrashBeforeTheMarkIsWrittenDoesNotClearASuspicion) {
  Write(Create(), ShardId(9));
  const Lsn first = WriteOther();
  const Lsn second = Write(Append(1, 1), ShardId(9));
  const Lsn last = Write(Append(2, 2), ShardId(9));
  // The first new batch restates all groups, and has room only for the mark of kGroup.
  rig_.options().max_batch_bytes = 1;
  RestartWithout({first, second});
  ASSERT_TRUE(group().suspect && rig_.recovered(kOtherGroup).suspect);
  rig_.Submit();
  rig_.Settle();
  ASSERT_EQ(rig_.log().Status().durable_lsn, last + 1);
  RestartWithout({});
  EXPECT_TRUE(rig_.recovered(kOtherGroup).suspect);
}

TEST_F(LogLostEntriesTest, ALostTombstoneIsKnownAlthoughTheNextReplicaHasAppended) {
  const Lsn buried = Write(TombstoneRecord{ReplicaId(2)});
  const Lsn created = Write(Create(2, 5));
  const Lsn restated = WriteOther();
  Write(Append(6, 6));
  AwaitMarker();
  RestartWithout({buried, created, restated});
  EXPECT_TRUE(group().suspect);
  ASSERT_EQ(rig_.recovery().tombstones.size(), 1u);
  EXPECT_EQ(rig_.recovery().tombstones[0].lowest_allowed, ReplicaId(2));
}

TEST_F(LogLostEntriesTest, AnIdleLogRestatesItsLastBatchAfterACrash) {
  const Lsn last = Write(Append(1, 1));
  RestartWithout({});
  AwaitMarker();
  RestartWithout({last});
  EXPECT_EQ(Describe(group().lost), "1-1");
}

TEST_F(LogLostEntriesTest, ReadsStopBeforeALostEntry) {
  LoseTheMiddle();
  EXPECT_EQ(rig_.log().LoadEntries(kGroup, LogIndex(1), LogIndex(6)).value(), Append(1, 2).entries);
  EXPECT_EQ(rig_.Read(kGroup, 2, 6).value(), Append(2, 2).entries);
  EXPECT_EQ(rig_.Read(kGroup, 4, 6).status().code(), absl::StatusCode::kDataLoss);
  EXPECT_EQ(rig_.Read(kGroup, 6, 6).value(), Append(6, 6).entries);
}

TEST_F(LogLostEntriesTest, ARestoreTakesOnlyEntriesThatTheLogHas) {
  LoseTheMiddle();
  Write(RestoreRecord{{MakeEntry(7, 1), MakeEntry(4, 1), MakeEntry(3, 2), MakeEntry(4, 1),
                       AppendOther(5, 1, raft::EntryKind::kNoop).entries[0]}});
  EXPECT_EQ(Lost(), "3-3 5-5");
  RestartWithout({});
  EXPECT_EQ(Describe(group().entries), "1@1 2@1 3@1 4@1 5@1 6@1");
  EXPECT_EQ(Lost(), "3-3 5-5");
  EXPECT_EQ(rig_.Read(kGroup, 4, 6).value(), Append(4, 4).entries);
}

TEST_F(LogLostEntriesTest, ARestoredEntryDoesNotReleaseTheSegmentOfLaterOnes) {
  Write(Append(1, 2));
  MoveOn();
  Write(RestoreRecord{Append(1, 1).entries});
  Write(Compact(0));
  for (int restarts = 0; restarts < 2; ++restarts) {
    MoveOn();
    RestartWithout({});
    ASSERT_EQ(rig_.Read(kGroup, 1, 2).value(), Append(1, 2).entries);
  }
}

TEST_F(LogLostEntriesTest, ARewriteCarriesLostEntriesOutOfTheDamagedSegment) {
  LoseTheMiddle();
  const std::string damaged = rig_.Segments().front();
  ASSERT_TRUE(rig_.Rewrite(kGroup));
  MoveOn();
  RestartWithout({});
  EXPECT_NE(rig_.Segments().front(), damaged);
  EXPECT_EQ(Describe(group().entries), "1@1 2@1 3@1 4@1 5@1 6@1");
  EXPECT_EQ(Lost(), "3-5");
}

TEST_F(LogLostEntriesTest, ARewriteKeepsWhatIsRestoredWhileItReads) {
  LoseTheMiddle();
  rig_.log().Rewrite(kGroup, [] {});
  Write(RestoreRecord{Append(3, 5).entries});
  RestartWithout({});
  EXPECT_EQ(rig_.Read(kGroup, 1, 6).value(), Append(1, 6).entries);
}

TEST_F(LogLostEntriesTest, ACrashAfterACompactionKeepsTheTermsOfLostEntries) {
  LoseTheMiddle();
  Write(RestoreRecord{Append(6, 6).entries});
  MoveOn();
  Write(RestoreRecord{Append(6, 6).entries});
  const size_t segments = rig_.Segments().size();
  Write(Compact(3));
  ASSERT_LT(rig_.Segments().size(), segments);
  RestartWithout({});
  EXPECT_EQ(Describe(group().entries), "4@1 5@1 6@1");
  EXPECT_EQ(Lost(), "4-5");
}

TEST_F(LogLostEntriesTest, LostRangesGoWithTheirEntries) {
  LoseTheMiddle();
  Write(Compact(3));
  EXPECT_EQ(Lost(), "4-5");
  Write(Append(5, 5, 2));
  EXPECT_EQ(Lost(), "4-4");
  Write(Create(1, 9, 2));
  EXPECT_EQ(Lost(), "");
}

}  // namespace
}  // namespace flotilla::storage
