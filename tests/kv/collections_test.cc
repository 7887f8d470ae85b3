// Trees in a shard: the reaper, transactions, copies, and the limits of the list commands.
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "kv/redis/commands.h"
#include "kv/redis/rewritten_bytes.h"
#include "kv/redis/tree_pages.h"
#include "kv/rows/rows.h"
#include "tests/kv/two_shards.h"
#include "tests/support/golden_file.h"

namespace flotilla::kv {
namespace {

class Collections : public TwoShards {
 protected:
  Collections() {
    home_.UseVersion4();
    other_.UseVersion4();
  }
  std::string Ask(redis::Words words) {
    return other_.Do(redis::Call{{std::move(words)}}).nested.at(0).value.value();
  }
  // Adds the members 0 to 4999, with these numbers as scores.
  void Fill() {
    redis::Words words{"zadd", x_};
    for (int i = 0; i < 10'000; ++i) words.push_back(std::to_string(i / 2));
    ASSERT_EQ(Ask(words), redis::Count(5000));
  }
  std::vector<std::string> FieldRows() {
    std::vector<std::string> keys;
    const auto rows = other_.state().NewIterator();
    for (rows->Seek(FieldRowKey({})); rows->Valid() && rows->key() < OwnerRowKey(0); rows->Next())
      keys.emplace_back(rows->key());
    return keys;
  }
  size_t FieldRowsAfterReaping() {
    for (int i = 0; i < 20; ++i) other_.Do(Reap{500, 500});
    return FieldRows().size();
  }

  // These share a slot of the upper half.
  const std::string x_ = "{foo}x";
  const std::string y_ = "{foo}y";
};

TEST_F(Collections, TheDataRowOfEachTypeIsAsInTheGoldenFile) {
  std::string rows;
  for (const redis::Words& words :
       {redis::Words{"rpush", "{foo}l", "b", "a"}, redis::Words{"sadd", "{foo}s", "b", "a"},
        redis::Words{"zadd", "{foo}z", "1.5", "a", "-2", "b"},
        redis::Words{"xadd", "{foo}x", "5-3", "f", "v"}}) {
    Ask(words);
    rows += other_.state().Get(DataRowKey(0, words[1])).value().value_or("");
  }
  EXPECT_EQ(tests::ToHex(rows), tests::ToHex(tests::ReadGoldenFile("collections/data_rows.hex")));
}

// It builds no tree, because the size of pages is not part of the format.
TEST_F(Collections, ThePartsOfALargeTreeAreAsInTheGoldenFile) {
  std::string parts = redis::PageField(300);
  redis::PutPageEntry(parts, {.text = "ab", .page = 300, .count = 64, .bytes = 1000});
  for (const std::string& member : {std::string("a"), std::string(256, 'a') + "bc"}) {
    parts += redis::MemberField(member) + redis::EncodeMemberRow("12345678" + member, 9);
  }
  parts += EncodeDroppedPages({7, {.pages = {300, 5}, .stamp = 9}});
  EXPECT_EQ(tests::ToHex(parts), tests::ToHex(tests::ReadGoldenFile("collections/tree_parts.hex")));
}

TEST_F(Collections, TheReaperSparesAMemberThatWasAddedAgain) {
  Fill();
  EXPECT_EQ(Ask({"zremrangebyrank", x_, "1", "-1"}), redis::Count(4999));
  EXPECT_GT(FieldRows().size(), 5000);
  EXPECT_EQ(Ask({"zscore", x_, "77"}), redis::Null(false));
  EXPECT_EQ(Ask({"zadd", x_, "77", "77"}), redis::Count(1));
  other_.Restart();
  EXPECT_EQ(FieldRowsAfterReaping(), 2);
  EXPECT_EQ(Ask({"zscore", x_, "77"}), redis::Bulk("77"));
  EXPECT_EQ(Ask({"zscore", x_, "0"}), redis::Bulk("0"));
}

TEST_F(Collections, ATransactionDropsPagesOnlyWhenItCommits) {
  Fill();
  const size_t before = FieldRows().size();
  const Decided txn = Prepare(
      {.call = {.commands = {{"incr", a_}, {"zremrangebyrank", x_, "1", "-1"}, {"rename", x_, y_}},
                .is_transaction = true}});
  EXPECT_EQ(FieldRowsAfterReaping(), before);
  other_.Restart();
  EXPECT_EQ(Complete(txn).code, ResultCode::kOk);
  EXPECT_EQ(FieldRowsAfterReaping(), 1);
  EXPECT_EQ(Ask({"zscore", y_, "0"}), redis::Bulk("0"));
}

TEST_F(Collections, ACopyLeavesOutDroppedPages) {
  Fill();
  Ask({"zremrangebyrank", x_, "200", "-1"});
  EXPECT_EQ(Ask({"copy", x_, y_}), redis::Count(1));
  Ask({"del", x_});
  EXPECT_LT(FieldRowsAfterReaping(), 220);
  EXPECT_EQ(Ask({"zrank", y_, "150"}), redis::Count(150));
}

TEST_F(Collections, APopThatIsTooLargeRemovesNothingAndAnEmptiedQueueLeavesNoRow) {
  const std::string element(Limits().max_value_bytes, 'e');
  for (int i = 0; i < 9; ++i) Ask({"lpush", x_, element});
  EXPECT_EQ(Ask({"rpop", x_, "9"}), redis::kPopTooLarge);
  for (int i = 0; i < 9; ++i) EXPECT_TRUE(Ask({"rpop", x_}) == redis::Bulk(element));
  EXPECT_TRUE(FieldRows().empty());
}

TEST_F(Collections, AMissingPageIsDataLoss) {
  Ask({"lpush", x_, std::string(1000, 'e')});
  storage::WriteBatch damage;
  damage.Delete(FieldRows().at(0));
  other_.state().Write(damage);
  const redis::ReadCall read{{.commands = {{"lindex", x_, "0"}}}};
  EXPECT_TRUE(absl::IsDataLoss(other_.TryRead({.operation = read}).status()));
}

TEST_F(Collections, AFullDiskMeasuresAMoveByItsElement) {
  const redis::Call move{{{"blmove", x_, y_, "RIGHT", "LEFT", "0"}}};
  EXPECT_FALSE(move.Grows());
  const std::vector<redis::Words> expected = {{"lindex", x_, "-1"}};
  EXPECT_EQ(redis::TrialReadFor(redis::RewritesBySlot(move).at(0), 0).call.commands, expected);
}

TEST_F(Collections, AFullDiskMeasuresASetMoveByItsMember) {
  const std::vector<redis::Call> calls =
      redis::RewritesBySlot({{{"smove", x_, x_, std::string(100'000, 'm')}}});
  ASSERT_EQ(calls.size(), 1U);
  EXPECT_TRUE(other_.TryRead({.operation = redis::TrialReadFor(calls[0], 0)}).ok());
  EXPECT_GE(redis::BytesRewrittenBy(calls[0], {}, 0), 100'000U);
}

}  // namespace
}  // namespace flotilla::kv
