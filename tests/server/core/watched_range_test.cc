// The range of a watch, its cursor, and the index that finds it.
#include "server/core/watch/watched_range.h"

#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "server/core/watch/watch_index.h"
#include "tests/support/golden_file.h"

namespace flotilla::server {
namespace {

WatchCursor CursorOfTwoShards() {
  return {ClusterId(5), {{{{0}, {99}}, 7, true}, {{{100}, {sharding::kSlotCount - 1}}, 300}}};
}

TEST(WatchedRange, ACursorKeepsItsFormat) {
  const WatchedRange range("a", "b");
  const std::string golden = tests::ReadGoldenFile("coordination/watch_cursor.hex");
  EXPECT_EQ(tests::ToHex(range.EncodeCursor(CursorOfTwoShards())), tests::ToHex(golden));
  EXPECT_EQ(range.DecodeCursor(golden).value_or(WatchCursor()), CursorOfTwoShards());
}

TEST(WatchedRange, ACursorThatIsDamagedOrOfOtherKeysIsRefused) {
  const WatchedRange range("a", "b");
  const std::string cursor = range.EncodeCursor(CursorOfTwoShards());
  EXPECT_FALSE(WatchedRange("a", "c").DecodeCursor(cursor).ok());
  for (size_t i = 0; i < cursor.size(); ++i) {
    std::string damaged = cursor;
    damaged[i] ^= 1;
    EXPECT_FALSE(range.DecodeCursor(damaged).ok()) << i;
    EXPECT_FALSE(range.DecodeCursor(cursor.substr(0, i)).ok()) << i;
  }
  EXPECT_FALSE(range.DecodeCursor(range.EncodeCursor({ClusterId(5), {{{{0}, {99}}, 7}}})).ok());
}

struct CountingReader final : FeedReader {
  explicit CountingReader(WatchedRange range) : keys(std::move(range)) {}
  const WatchedRange& range() const override { return keys; }
  Duration progress_interval() const override { return {}; }
  void Wake() override { ++wakes; }
  void Fail(const node::Error&) override {}

  WatchedRange keys;
  int wakes = 0;
};

TEST(WatchIndex, AChangeWakesExactlyTheWatchesOfItsKey) {
  const std::vector<std::string> keys = {"",  "a",     {"a\0", 2}, "a/",   "a/1",     "a0",
                                         "b", "a\xff", "b\x01",    "\xff", "\xff\xff"};
  std::vector<CountingReader> readers;
  for (const std::string& from : keys) {
    for (const std::string& to : keys) {
      if (to.empty() || from < to) readers.emplace_back(WatchedRange(from, to));
    }
  }
  WatchIndex index;
  for (CountingReader& reader : readers) index.Add(reader);
  for (const std::string& key : keys) {
    index.WakeReadersOf({.row = {.key = key}});
    for (CountingReader& reader : readers) {
      EXPECT_EQ(std::exchange(reader.wakes, 0), reader.keys.Contains(key) ? 1 : 0)
          << key << " in " << reader.keys.from() << " to " << reader.keys.to();
    }
  }
  for (CountingReader& reader : readers) index.Remove(reader);
  EXPECT_FALSE(index.HasReadersOf(sharding::SlotRange()));
}

}  // namespace
}  // namespace flotilla::server
