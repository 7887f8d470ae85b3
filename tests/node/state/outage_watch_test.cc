// When a replica must ask the wall clocks for the time since its last entry.
#include "node/state/outage_watch.h"

#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

// Appends one entry in term 5, and returns whether an outage is suspected then.
bool SuspectsAfter(OutageWatch& watch, uint64_t index, uint64_t term,
                   raft::EntryKind kind = raft::EntryKind::kCommand) {
  const raft::Entry entry{.index = LogIndex(index), .term = Term(term), .kind = kind};
  watch.OnAppended({&entry, 1}, Term(5));
  return watch.suspects_outage();
}

TEST(OutageWatch, OnlyACommandOfThePresentLeaderEndsTheSuspicion) {
  OutageWatch watch;
  EXPECT_TRUE(SuspectsAfter(watch, 1, 4));
  EXPECT_TRUE(SuspectsAfter(watch, 2, 5, raft::EntryKind::kNoop));
  EXPECT_FALSE(SuspectsAfter(watch, 3, 5));
  EXPECT_FALSE(SuspectsAfter(watch, 4, 5, raft::EntryKind::kNoop));
}

TEST(OutageWatch, AnOverwrittenCommandOrASnapshotRenewsIt) {
  OutageWatch watch;
  EXPECT_FALSE(SuspectsAfter(watch, 3, 5));
  EXPECT_TRUE(SuspectsAfter(watch, 3, 5, raft::EntryKind::kNoop));
  EXPECT_FALSE(SuspectsAfter(watch, 4, 5));
  watch.OnSnapshotInstalled();
  EXPECT_TRUE(watch.suspects_outage());
}

}  // namespace
}  // namespace flotilla::node
