#include "node/state/reap_pace.h"

#include <chrono>
#include <cstdint>

#include <gtest/gtest.h>

namespace flotilla::node {
namespace {

class ReapPaceTest : public ::testing::Test {
 protected:
  uint32_t NextPage() { return pace_.BeginPage(pace_.earliest(), applied_, fields_).rows; }
  uint32_t PageAfter(int pages) {
    for (int i = 0; i < pages; ++i) NextPage();
    return NextPage();
  }

  ReapPace pace_{MonoTime()};
  kv::AppliedState applied_;
  uint64_t fields_ = 0;
};

TEST_F(ReapPaceTest, APageCoversTheKeysAndFieldsWrittenSinceTheLast) {
  const uint32_t idle = NextPage();
  applied_.revision += 500;
  fields_ += 50'000;
  EXPECT_GT(NextPage(), idle + 50'500);
  EXPECT_EQ(NextPage(), idle);
}

TEST_F(ReapPaceTest, PagesGrowWhileADroppedHashLasts) {
  applied_.expiry.dropped_end = 1;
  EXPECT_EQ(PageAfter(20), 4096u);
  applied_.expiry.dropped_begin = 1;
  EXPECT_EQ(NextPage(), 64u);
}

TEST_F(ReapPaceTest, DroppedCollectionsShareAPageUnlessThereIsMuchToRemove) {
  NextPage();
  EXPECT_EQ(pace_.NextRemovalAt(applied_, fields_), std::nullopt);
  applied_.expiry.dropped_end = 1;
  EXPECT_GT(pace_.NextRemovalAt(applied_, fields_), pace_.earliest());
  EXPECT_EQ(pace_.NextRemovalAt(applied_, fields_ + 1'000), pace_.earliest());
  NextPage();
  EXPECT_EQ(pace_.NextRemovalAt(applied_, fields_), pace_.earliest());
}

TEST_F(ReapPaceTest, PagesGrowWhileExpiredKeysAreLeft) {
  applied_.expiry = {.clock_ms = 2'000, .first_deadline_ms = 1'000};
  EXPECT_EQ(PageAfter(20), 4096u);
  applied_.expiry = {.clock_ms = 2'010, .first_deadline_ms = 2'005};
  EXPECT_EQ(NextPage(), 64u);
}

TEST_F(ReapPaceTest, PagesOfTinyHashesLeaveTheEntrysBudgetToClients) {
  applied_.expiry.dropped_end = 1'000'000;
  for (int i = 0; i < 20; ++i) {
    const uint32_t rows = NextPage();
    EXPECT_LE(rows, 512u);
    applied_.expiry.dropped_begin += rows;
  }
}

TEST_F(ReapPaceTest, WritesLongAgoMakeNoLargePage) {
  NextPage();
  fields_ += 1'000'000;
  EXPECT_EQ(pace_.BeginPage(MonoTime() + std::chrono::hours(1), applied_, fields_).rows, 64u);
}

TEST_F(ReapPaceTest, OnlyAShardWithLeftoversSearches) {
  EXPECT_EQ(pace_.NextSearchAt(applied_.expiry), std::nullopt);
  EXPECT_EQ(pace_.BeginPage(MonoTime(), applied_, 0).checks, 0u);
}

TEST_F(ReapPaceTest, ASearchThatFindsLittleCostsASmallShareOfTheWrites) {
  applied_.expiry.ExpectLeftovers();
  applied_.revision = 3200;
  EXPECT_EQ(pace_.BeginPage(MonoTime(), applied_, 0).checks, 228u);
  pace_.EndPage(50);
  EXPECT_EQ(pace_.NextSearchAt(applied_.expiry), MonoTime() + std::chrono::seconds(1));
  EXPECT_EQ(pace_.BeginPage(pace_.earliest(), applied_, 0).checks, 0u);
}

TEST_F(ReapPaceTest, ASearchHurriesWhileItFindsMuch) {
  applied_.expiry.ExpectLeftovers();
  uint32_t checks = 0;
  for (int i = 0; i < 10; ++i) {
    checks = pace_.BeginPage(pace_.earliest(), applied_, 0).checks;
    pace_.EndPage(checks / 4);
  }
  EXPECT_EQ(checks, 4096u);
}

}  // namespace
}  // namespace flotilla::node
