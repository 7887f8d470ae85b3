// What a shard records of the changes to watched keys, and how it reads and trims that history.
#include "kv/history.h"

#include <cstdint>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kv/rows/kept_ranges.h"
#include "tests/kv/shard_fixture.h"
#include "tests/support/slot_halves.h"

namespace flotilla::kv {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class History : public testing::Test {
 protected:
  History() { shard_.UseVersion3(); }

  uint64_t Keep(const std::string& from = "", const std::string& to = "") {
    return shard_.Do(KeepHistory{from, to}).version;
  }
  void Pass(uint64_t ms) {
    const Elapsed elapsed{.measured_ms = ms, .majority = MajorityTime()};
    ASSERT_TRUE(shard_.TryApply({shard_.MakeEntry({}, elapsed)}).ok());
  }
  static ChangePage PageOf(const TestShard& shard, const ReadChanges& read) {
    return shard.Read({.operation = read}).change_pages.at(0);
  }
  ChangePage Page(const ReadChanges& read) const { return PageOf(shard_, read); }
  static std::vector<std::string> Texts(const ChangePage& page) {
    constexpr const char* kTypes[] = {"", "put ", "delete ", "expire ", "lapse "};
    std::vector<std::string> texts;
    texts.reserve(page.changes.size());
    for (const Change& change : page.changes) {
      texts.push_back(kTypes[static_cast<int>(change.type)] + change.row.key);
    }
    return texts;
  }
  std::vector<std::string> Recorded(uint64_t after = 0) const {
    return Texts(Page({.after = after, .is_shared = true}));
  }

  TestShard shard_;
};

TEST_F(History, OnlyKeysOfKeptRangesAreRecordedAlsoAfterARestart) {
  shard_.Do(Put{"b", "before"});
  Keep("b", "d");
  Keep("f", "g");
  Keep("c", "e");
  Keep("x", "");
  shard_.Restart();
  for (const char* key : {"a", "b", "d", "e", "f", "g", "z"}) shard_.Do(Put{key, "v"});
  EXPECT_THAT(Recorded(), ElementsAre("put b", "put d", "put f", "put z"));
}

TEST_F(History, AChangeHasTheVersionThatItsWriterSaw) {
  const uint64_t start = Keep();
  const uint64_t put = shard_.Do(Put{"k", "v"}).version;
  const uint64_t deleted = shard_.Do(Delete{"k"}).version;
  shard_.Do(Delete{"k"});
  EXPECT_THAT(Page({.after = start}).changes,
              ElementsAre(Change{Change::Type::kPut, start, {"k", "v", put, put}},
                          Change{Change::Type::kDelete, put, {"k", "", deleted}}));
  EXPECT_THAT(Texts(Page({.after = put})), ElementsAre("delete k"));
}

TEST_F(History, AFailedBatchAndSystemRowsLeaveNothing) {
  Keep();
  shard_.Do(Batch{{Put{"{t}a", "text"}, Increment{"{t}a"}}});
  shard_.Apply({{.keyspace = kSystemKeyspace, .operation = Put{"k", "v"}}});
  EXPECT_THAT(Recorded(), IsEmpty());
  EXPECT_EQ(shard_.applied().history.bytes, 0U);
}

TEST_F(History, AnExpiryIsReportedOnceWhoeverMeetsItFirst) {
  const uint64_t start = Keep();
  shard_.Do(Put{"reaped", "v", 10});
  shard_.Do(Put{"replaced", "v", 10});
  Pass(11);
  EXPECT_FALSE(shard_.machine().AreBlind({{shard_.MakeEntry({{.operation = Put{"k", "v"}}})}}));
  shard_.Do(Put{"replaced", "w"});
  shard_.Do(Reap{.rows = 10});
  EXPECT_THAT(Recorded(start), ElementsAre("put reaped", "put replaced", "expire replaced",
                                           "put replaced", "expire reaped"));
}

TEST_F(History, BothHalvesOfASplitReportTheirOwnSlotsAndSweepsNothing) {
  const uint64_t start = Keep();
  shard_.Do(Put{tests::Lower(), "v"});
  shard_.Do(Put{tests::Upper(), "v"});
  shard_.Do(SplitShard{ShardId(8), tests::kMiddle, shard_.applied().descriptor.version});
  TestShard child = TestShard::ChildOf(shard_);
  EXPECT_EQ(shard_.Do(KeepHistory{.slot = tests::kMiddle}).code, ResultCode::kWrongShard);
  EXPECT_EQ(shard_.Do(SweepShard{}).deleted, 1U);
  child.Do(Delete{tests::Upper()});
  EXPECT_THAT(Texts(Page({.after = start})), ElementsAre("put " + tests::Lower()));
  EXPECT_THAT(Texts(PageOf(child, {.slots = {.first = tests::kMiddle}, .after = start})),
              ElementsAre("put " + tests::Upper(), "delete " + tests::Upper()));
  EXPECT_EQ(shard_.applied().history.newest, start + 2);
}

TEST_F(History, TrimmingCompactsExactlyTheCursorsBeforeTheFloor) {
  const uint64_t start = Keep();
  const uint64_t old = shard_.Do(Put{"old", "v"}).version;
  Pass(2000);
  Keep();
  shard_.Do(Put{"new", "v"});
  EXPECT_TRUE(shard_.Do(TrimHistory{1000, 1 << 20, 10}).conditions_held);
  EXPECT_TRUE(Page({.after = start}).is_compacted);
  EXPECT_THAT(Texts(Page({.after = old})), ElementsAre("put new"));
  shard_.Do(Put{"newer", "v"});
  EXPECT_FALSE(shard_.Do(TrimHistory{1000, 0, 1}).conditions_held);
  EXPECT_TRUE(shard_.Do(TrimHistory{1000, 0, 1}).conditions_held);
  EXPECT_EQ(shard_.applied().history.bytes, 0U);
  EXPECT_FALSE(Page({.after = shard_.applied().revision}).is_compacted);
  EXPECT_TRUE(Page({.after = shard_.applied().revision + 1}).is_compacted);
}

TEST_F(History, ARangeThatHasLapsedReturnsWithANewStart) {
  const uint64_t start = Keep("a", "b");
  Pass(2000);
  shard_.Do(TrimHistory{1000, 1 << 20, 10});
  shard_.Do(Put{"a", "unrecorded"});
  const uint64_t again = Keep("a", "b");
  EXPECT_THAT(Recorded(start), ElementsAre("lapse a"));
  EXPECT_TRUE(Page({.from = "a", .to = "b", .after = start}).is_compacted);
  EXPECT_FALSE(Page({.from = "a", .to = "b", .after = again}).is_compacted);
}

TEST_F(History, BeyondItsLimitOfRangesAShardKeepsAllKeys) {
  std::vector<Command> many;
  for (size_t i = 0; i < KeptRanges::kMaxRanges; ++i) {
    many.push_back({.operation = KeepHistory{absl::StrCat(i, "a"), absl::StrCat(i, "b")}});
  }
  shard_.Apply(many);
  const uint64_t start = Keep("x", "y");
  Keep("y", "z");
  shard_.Do(Put{"x", "v"});
  EXPECT_EQ(shard_.applied().history.ranges, KeptRanges::kMaxRanges + 1);
  EXPECT_THAT(Texts(Page({.from = "x", .to = "y", .after = start})), ElementsAre("put x"));
}

TEST_F(History, ARestoreDropsTheRangesAndRefusesNewOnes) {
  const uint64_t start = Keep("a", "b");
  shard_.Do(RestorePage{.step = RestorePage::Step::kBegin, .id = 1});
  EXPECT_EQ(shard_.Do(KeepHistory{}).code, ResultCode::kShardChanging);
  EXPECT_THAT(Recorded(start), ElementsAre("lapse "));
  EXPECT_TRUE(Page({.from = "a", .to = "b", .after = start}).is_compacted);
}

TEST_F(History, SkippingRevisionsEndsTheCursorsOfAnotherHistory) {
  const uint64_t foreign = Keep("a", "b") + 1;
  shard_.Do(Put{"a", "v"});
  shard_.Do(SkipRevisions{.revision = 1000});
  EXPECT_GT(shard_.Do(Put{"a", "v"}).version, 1000);
  const uint64_t start = Keep("a", "b");
  EXPECT_TRUE(Page({.from = "a", .to = "b", .after = foreign}).is_compacted);
  // A repeated command leaves the newer watches alone.
  EXPECT_EQ(shard_.Do(SkipRevisions{.revision = 1000}).slot_range, sharding::SlotRange());
  EXPECT_FALSE(Page({.from = "a", .to = "b", .after = start}).is_compacted);
}

TEST_F(History, SkippingRevisionsTellsTheFeedsEvenIfNoRangeIsKept) {
  shard_.Do(SkipRevisions{.revision = 1000});
  EXPECT_THAT(Recorded(500), ElementsAre("lapse "));
}

TEST_F(History, APageEndsBetweenCommands) {
  const uint64_t start = Keep();
  shard_.Do(Batch{{Put{"{t}a", "v"}, Put{"{t}b", "v"}}});
  shard_.Do(Put{"c", "v"});
  const ChangePage first = Page({.after = start, .max_bytes = 1});
  EXPECT_THAT(Texts(first), ElementsAre("put {t}a", "put {t}b"));
  EXPECT_TRUE(first.has_more && !first.is_partial);
  EXPECT_THAT(Texts(Page({.after = first.through})), ElementsAre("put c"));
}

TEST_F(History, OnlyACommandThatFitsNoPageIsDivided) {
  Batch renewals;
  for (const char* key : {"{t}a", "{t}b", "{t}c", "{t}d", "{t}e"}) {
    shard_.Do(Put{key, std::string(1 << 20, 'v')});
    renewals.operations.emplace_back(Expire{key, 5000});
  }
  const uint64_t start = Keep();
  shard_.Do(Put{"small", "v"});
  shard_.Do(renewals);
  const ChangePage first = Page({.after = start});
  const ChangePage second = Page({.after = first.through});
  const ChangePage third = Page({.after = second.through});
  EXPECT_THAT(Texts(first), ElementsAre("put small"));
  EXPECT_THAT(Texts(second), ElementsAre("put {t}a", "put {t}b", "put {t}c"));
  EXPECT_THAT(Texts(third), ElementsAre("put {t}d", "put {t}e"));
  EXPECT_TRUE(!first.is_partial && second.is_partial && !third.is_partial && !third.has_more);
}

}  // namespace
}  // namespace flotilla::kv
