// The contract of transactions across slots, snapshot reads and Transact.
#include <cstdint>
#include <future>
#include <string>
#include <vector>

#include "tests/client/contract/kv_client_contract.h"
#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace flotilla::client {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

TEST_P(KvClientContract, ABatchAcrossSlotsAppliesAllOrNothing) {
  ASSERT_NE(HashSlot("a"), HashSlot("b"));
  const auto batch =
      kv().Batch({Mutation::Put("a", "word"), Mutation::Increment("b", 2), Mutation::Get("a")});
  ASSERT_TRUE(batch.ok()) << batch.status();
  EXPECT_EQ(batch->results.at(1).number, 2);
  EXPECT_EQ(batch->results.at(2).entry.value().value, "word");
  EXPECT_EQ(kv().Batch({Mutation::Increment("b"), Mutation::Increment("a")}).status().reason(),
            reason::kNotANumber);
  EXPECT_EQ(kv().Get("b")->value, "2");
}

TEST_P(KvClientContract, ABatchHasUpTo4096Writes) {
  std::vector<Mutation> puts;
  for (int i = 0; i < 4096; ++i) puts.push_back(Mutation::Put(std::to_string(i), "v"));
  ASSERT_TRUE(kv().Batch(puts).ok());
  EXPECT_EQ(*kv().Count(KeyRange::All(), {.snapshot = true}), 4096);
  puts.push_back(Mutation::Put("one more", "v"));
  EXPECT_THAT(kv().Batch(puts).status().message(),
              HasSubstr("in operations, is too large: 4097, the limit is 4096"));
}

TEST_P(KvClientContract, AnElseBranchNeedsOneSlotAndNoRange) {
  const auto refusal = [&](Condition condition) {
    const Status status =
        kv().Txn(Transaction().If(std::move(condition)).Else(Mutation::Delete("b"))).status();
    EXPECT_EQ(status.code(), StatusCode::kInvalidArgument);
    return status.message();
  };
  EXPECT_THAT(refusal(Condition::Absent("a")), HasSubstr("must share a slot"));
  EXPECT_THAT(refusal(Condition::RangeCount({}, 0)), HasSubstr("cannot have `otherwise`"));
}

TEST_P(KvClientContract, ARangeCountCoversAllSlots) {
  PutAll({"r/1", "r/2", "r/3", "s"});
  const auto insert_if = [&](uint64_t count) {
    return kv()
        .Txn(Transaction()
                 .If(Condition::RangeCount(KeyRange::Prefix("r/"), count))
                 .Then(Mutation::Put("r/4", "v")))
        ->conditions_held;
  };
  EXPECT_FALSE(insert_if(2));
  EXPECT_TRUE(insert_if(3));
  EXPECT_FALSE(insert_if(3));
  EXPECT_THAT(kv().CompareAndSwap(Condition::RangeCount({"r", "s"}, 4), "v").status().message(),
              HasSubstr("only a Txn"));
}

TEST_P(KvClientContract, ASnapshotScanMissesLaterWrites) {
  PutAll({"a", "b", "c", "d"});
  std::vector<std::string> keys;
  for (const auto& entry : kv().Scan({}, {.reverse = true, .page_size = 1, .snapshot = true})) {
    ASSERT_TRUE(entry.ok()) << entry.status();
    keys.push_back(entry->key);
    ASSERT_TRUE(kv().Batch({Mutation::Delete("a"), Mutation::Put("aa", "v")}).ok());
  }
  EXPECT_THAT(keys, ElementsAre("d", "c", "b", "a"));
}

TEST_P(KvClientContract, AKeptSnapshotOutlastsItsLastPage) {
  PutAll({"a", "b"});
  ScanRange scan = kv().Scan({}, {.page_size = 1, .snapshot = true, .keep_snapshot = true});
  for (const auto& entry : scan) ASSERT_TRUE(entry.ok() && kv().Delete(entry->key).ok());
  const auto count = kv().Count({}, {.page_token = scan.snapshot_token(), .snapshot = true});
  ASSERT_TRUE(count.ok()) << count.status();
  EXPECT_EQ(*count, 2U);
}

TEST_P(KvClientContract, AClosedSnapshotIsLost) {
  PutAll({"a", "b", "c"});
  ScanOptions options{.page_size = 1, .snapshot = true};
  options.page_token = kv().ScanPageAsync({}, options).get()->next_page_token;
  ASSERT_TRUE(kv().CloseSnapshotAsync({}, options).get().ok());
  // Followers drop their views a moment after the leaders.
  Status next;
  for (int i = 0; i < 10'000 && next.ok(); ++i)
    next = kv().ScanPageAsync({}, options).get().status();
  EXPECT_EQ(next.reason(), reason::kSnapshotLost) << next;
}

TEST_P(KvClientContract, ASnapshotReadCannotBeStale) {
  EXPECT_EQ(kv().BatchGet({"a"}, {.level = ReadLevel::kStale, .snapshot = true}).status().code(),
            StatusCode::kInvalidArgument);
  EXPECT_EQ(kv().Count({}, {.level = ReadLevel::kStale, .snapshot = true}).status().code(),
            StatusCode::kInvalidArgument);
}

TEST_P(KvClientContract, RacingTransactionsInsertNoPhantoms) {
  const auto book = [&](int guest) {
    return kv().Transact([guest](Tx& tx) {
      const auto seats = tx.Scan(KeyRange::Prefix("seat/"));
      if (!seats.ok() || seats->size() >= 3) return seats.status();
      tx.Put("seat/" + std::to_string(guest), "taken");
      tx.Increment("booked");
      return Status();
    });
  };
  std::vector<std::future<Status>> guests(8);
  for (int i = 0; i < 8; ++i) guests[i] = std::async(std::launch::async, book, i);
  for (auto& guest : guests) EXPECT_EQ(guest.get().ToString(), "OK");
  EXPECT_EQ(*kv().Count(KeyRange::Prefix("seat/")), 3);
  const auto read = kv().BatchGet({"booked", "absent"}, {.snapshot = true});
  ASSERT_TRUE(read.ok()) << read.status();
  EXPECT_EQ(read->entries.at(0).value().value, "3");
  EXPECT_FALSE(read->entries.at(1).has_value());
}

}  // namespace
}  // namespace flotilla::client
