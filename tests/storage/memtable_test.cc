// The memtable against a sorted map, and beside a writer.
#include "storage/leveldb/memtable.h"

#include <atomic>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>

#include "base/coding.h"
#include "base/random.h"
#include "gtest/gtest.h"
#include "storage/leveldb/memory_only.h"

namespace flotilla::storage {

namespace {

std::string WithTrailer(std::string key, uint64_t sequence) {
  PutFixed64(key, sequence << 8 | 1);
  return key;
}

TEST(MemtableTest, IteratorsAndGetsMatchASortedMap) {
  Random random(1);
  Memtable table;
  // Newer versions come first.
  std::map<std::pair<std::string, int64_t>, std::string> all;
  const auto draw_key = [&random] { return std::to_string(random.Below(60)); };
  for (int64_t sequence = 1; sequence <= 400; ++sequence) {
    const std::string key = draw_key();
    table.Add(sequence << 8 | 1, key, all[{key, -sequence}] = std::string(random.Below(1500), 'v'));
    if (random.Chance(3, 4)) continue;

    auto visible = all;
    std::optional<uint64_t> as_of;
    if (random.Chance(1, 2)) {
      as_of = random.Below(sequence + 1);
      std::erase_if(visible, [&, last = std::string()](const auto& one) mutable {
        const auto next = all.upper_bound(one.first);
        const bool has_older = next != all.end() && next->first.first == one.first.first;
        return (std::cmp_greater(-one.first.second, *as_of) && has_older) ||
               std::exchange(last, one.first.first) == one.first.first;
      });
      for (const auto& [place, value] : visible) {
        const Memtable::Version* const found = table.Find(place.first, *as_of);
        ASSERT_EQ(found == nullptr, std::cmp_greater(-place.second, *as_of));
        ASSERT_TRUE(found == nullptr || found->value() == value);
      }
    }
    const auto rows = table.NewIterator(as_of);
    const std::pair<std::string, int64_t> target(draw_key(), -random.Below(sequence));
    rows->Seek(WithTrailer(target.first, -target.second));
    auto expected = visible.lower_bound(target);
    for (int step = 0; step < 50 && expected != visible.end(); ++step) {
      ASSERT_TRUE(rows->Valid());
      ASSERT_EQ(rows->key().ToString(),
                WithTrailer(expected->first.first, -expected->first.second));
      ASSERT_EQ(rows->value().ToString(), expected->second);
      if (random.Chance(1, 2)) {
        rows->Next();
        ++expected;
      } else {
        rows->Prev();
        expected = expected == visible.begin() ? visible.end() : std::prev(expected);
      }
    }
    ASSERT_EQ(rows->Valid(), expected != visible.end());
  }
}

// Otherwise each seek of an old view would walk to the end of the memtable.
TEST(MemtableTest, SeeksStopAtRowsThatAreNewerThanTheView) {
  Memtable table;
  for (uint64_t row = 5; row <= 9; ++row) table.Add(row << 8 | 1, std::to_string(row), "");
  const auto rows = table.NewIterator(1);
  rows->Seek(WithTrailer("65", 1));
  ASSERT_TRUE(rows->Valid());
  EXPECT_EQ(rows->key().ToString(), WithTrailer("7", 7));
  rows->Prev();
  ASSERT_TRUE(rows->Valid());
  EXPECT_EQ(rows->key().ToString(), WithTrailer("6", 6));
}

TEST(MemtableTest, SortsManyKeysWithCommonPrefixesAndZeroBytes) {
  Random random(1);
  Memtable table;
  std::set<std::string> keys;
  for (uint64_t row = 1; row <= 20'000; ++row) {
    std::string key(random.Below(90), '\0');
    for (uint64_t n = random.Below(12); n > 0; --n) key += random.Pick<char>({'\0', 'a', '\xff'});
    table.Add(row << 8 | 1, *keys.insert(key).first, "");
  }
  const auto rows = table.NewIterator(20'000);
  rows->SeekToFirst();
  for (const std::string& key : keys) {
    ASSERT_TRUE(rows->Valid());
    ASSERT_EQ(std::string(rows->key().data(), rows->key().size() - 8), key);
    rows->Next();
  }
  EXPECT_FALSE(rows->Valid());
}

TEST(MemtableTest, ReadersThatSortBesideAWriterMissNoRow) {
  constexpr uint64_t kRows = 20'000;
  Memtable table;
  std::atomic<uint64_t> written = 0;
  const auto read = [&] {
    for (uint64_t as_of = 0; as_of < kRows;) {
      const auto rows = table.NewIterator(as_of = written);
      uint64_t count = 0;
      for (rows->SeekToFirst(); rows->Valid(); rows->Next())
        count += LoadFixed64(rows->key().data() + rows->key().size() - 8) >> 8 <= as_of ? 1 : 0;
      ASSERT_EQ(count, as_of);
    }
  };
  const std::jthread first(read);
  const std::jthread second(read);
  for (uint64_t row = 1; row <= kRows; written = row++)
    table.Add(row << 8 | 1, std::to_string(row * 7919 % kRows), "");
}

TEST(MemtableTest, TheNodesThreadLeavesALongSortToAnother) {
  Memtable table;
  for (uint64_t row = 1; row <= 100; ++row) table.Add(row << 8 | 1, std::to_string(row), "");
  const MemoryOnly bound(1000);
  const auto rows = table.NewIterator(100);
  rows->SeekToFirst();
  EXPECT_FALSE(rows->Valid());
  EXPECT_EQ(bound.scan_bytes_left(), 0U);
}

}  // namespace

}  // namespace flotilla::storage
