// Redis commands in transactions across shards, reservations, and the copies that scripts run on.
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "kv/redis/commands.h"
#include "kv/redis/key_copies.h"
#include "kv/rows/rows.h"
#include "tests/kv/two_shards.h"

namespace flotilla::kv {
namespace {

class TxnCommands : public TwoShards, public redis::CopySource {
 protected:
  static TxnBody Commands(std::vector<redis::Words> commands, uint64_t unix_ms = 0) {
    return {.call = {.commands = std::move(commands), .is_transaction = true, .unix_ms = unix_ms}};
  }
  std::string Ask(redis::Words words) {
    return other_.Do(redis::Call{{std::move(words)}}).nested.at(0).value.value();
  }
  int FieldRowsAfterCleanup() {
    for (int i = 0; i < 5; ++i) other_.Do(Reap{1000, 1000});
    int count = 0;
    const auto rows = other_.state().NewIterator();
    for (rows->Seek(FieldRowKey({})); rows->Valid() && rows->key() < DroppedRowKey(0); rows->Next())
      ++count;
    return count;
  }
  ResultCode Reserve(uint64_t number = 0) {
    const TxnId id{reservation_.home, reservation_.number + number};
    return other_.Do(PrepareTxn{id, kUpperHalf, {.reserved_keys = {b_}}}).code;
  }
  absl::StatusOr<std::vector<std::string>> Fetch(
      const std::vector<redis::KeyToCopy>& keys) override {
    ++fetches_;
    if (keys[0].fields.size() + keys[0].walk_fields > most_fields_)
      return absl::InvalidArgumentError("too large");
    return std::vector{other_.Read({.operation = redis::CopyKeys{keys}}).rows.at(0)->value};
  }
  std::vector<std::string> GuessFields(std::string_view, size_t) override { return {}; }
  std::string AskCopy(const redis::Words& words) {
    fetches_ = 0;
    return redis::FindCommand(words[0])->run({words, copies_, false});
  }
  void Fill(const std::string& command, const std::string& key, int pairs) {
    redis::Words words = {command, key};
    for (int i = 0; i < pairs; ++i)
      words.insert(words.end(), {std::to_string(i), std::string(100, 'v') + std::to_string(i)});
    Ask(words);
  }

  redis::KeyCopies copies_{*this, Limits().max_value_bytes};
  int fetches_ = 0;
  uint64_t most_fields_ = UINT64_MAX;
  const TxnId reservation_{kUpperHalf.first, TxnId::kFirstReservation};
  // These share a slot of the upper half.
  const std::string x_ = "{foo}x";
  const std::string y_ = "{foo}y";
};

TEST_F(TxnCommands, RepliesKeepTheirOrderAndAnErrorUndoesNothing) {
  const CommandResult answer =
      Run(Commands({{"incr", b_}, {"set", a_, "x"}, {"incr", a_}, {"incr", b_}}));
  std::string replies;
  for (const CommandResult& one : answer.nested) replies += one.value.value();
  EXPECT_EQ(replies, std::string(":1\r\n+OK\r\n") + redis::kNotAnInteger + ":2\r\n");
  EXPECT_EQ(home_.Value(a_), "x");
  EXPECT_EQ(other_.Value(b_), "2");
}

TEST_F(TxnCommands, AnEffectOfAScriptThatFailsUndoesTheOthers) {
  other_.Do(Put{b_, std::string(Limits().max_value_bytes, 'v')});
  EXPECT_EQ(Run(Commands({{"set", a_, "x"}, {"append", b_, "v"}}, 1)).code, ResultCode::kTooLarge);
  EXPECT_EQ(home_.Value(a_), std::nullopt);
}

TEST_F(TxnCommands, FieldsChangeOnlyWithTheCommit) {
  Ask({"hset", b_, "old", "1", "kept", "2"});
  const TxnBody body = Commands({{"get", a_}, {"hdel", b_, "old"}, {"hset", b_, "new", "3"}});
  Complete({Prepare(body).id, {}});
  EXPECT_EQ(Ask({"hvals", b_}), "*2\r\n$1\r\n1\r\n$1\r\n2\r\n");
  const Decided txn = Prepare(body);
  other_.Restart();
  Complete(txn);
  EXPECT_EQ(Ask({"hvals", b_}), "*2\r\n$1\r\n2\r\n$1\r\n3\r\n");
}

TEST_F(TxnCommands, RenamedHashesKeepTheirFieldsAndReplacedOnesLoseThem) {
  Ask({"hset", x_, "f", "1"});
  Ask({"hset", y_, "f", "2", "g", "3"});
  Run(Commands(
      {{"get", a_}, {"rename", x_, "{foo}t"}, {"rename", y_, x_}, {"rename", "{foo}t", y_}}));
  EXPECT_EQ(FieldRowsAfterCleanup(), 3);
  EXPECT_EQ(Ask({"hget", x_, "f"}), "$1\r\n2\r\n");
  Run(Commands({{"get", a_}, {"rename", y_, x_}}));
  EXPECT_EQ(FieldRowsAfterCleanup(), 1);
  EXPECT_EQ(Ask({"hget", x_, "f"}), "$1\r\n1\r\n");
  Run(Commands({{"get", a_}, {"hdel", x_, "f"}}));
  EXPECT_EQ(FieldRowsAfterCleanup(), 0);
}

TEST_F(TxnCommands, OneCommandMustStayInItsSlot) {
  EXPECT_EQ(home_.Do(BeginTxn{Commands({{"del", a_, b_}})}).code, ResultCode::kInvalid);
}

TEST_F(TxnCommands, AReservationAdmitsOnlyReadsAndItsOwnCommit) {
  other_.Do(Put{b_, "1", 100});
  ASSERT_EQ(Reserve(), ResultCode::kPrepared);
  EXPECT_EQ(Reserve(1), ResultCode::kLocked);
  EXPECT_EQ(other_.Do(Put{b_}).code, ResultCode::kLocked);
  Pass(other_, 200);
  EXPECT_FALSE(MustWait(other_, redis::CopyKeys{{{b_}}}));
  TxnBody commit = Commands({{"set", b_, "2"}});
  EXPECT_EQ(other_.Do(BeginTxn{commit}).code, ResultCode::kLocked);
  commit.reservation = reservation_;
  EXPECT_TRUE(other_.Do(BeginTxn{commit}).conditions_held);
  EXPECT_TRUE(other_.applied().txns.empty());
}

TEST_F(TxnCommands, ATransactionCannotBeEndedAsAReservation) {
  TxnBody commit = Commands({{"del", b_}});
  commit.reservation = Prepare({.operations = {Put{a_}, Put{b_}}}).id;
  EXPECT_EQ(other_.Do(BeginTxn{commit}).code, ResultCode::kInvalid);
}

TEST_F(TxnCommands, ACopyFetchesWhatItLacksAndKeepsItsOwnWrites) {
  Ask({"hset", x_, "g", "1", "f", "2"});
  Fill("hset", y_, 600);
  const std::pair<redis::Words, int> cases[] = {{{"hgetall", x_}, 1},
                                                {{"hlen", y_}, 1},
                                                {{"hmget", y_, "7", "none", "7"}, 2},
                                                {{"hdel", y_, "7", "none"}, 0},
                                                {{"hset", y_, "9", "changed", "7", "again"}, 1},
                                                {{"hscan", y_, "2000000000"}, 1},
                                                {{"hgetall", y_}, 1}};
  std::vector<std::string> replies;
  for (const auto& [words, fetches] : cases) {
    replies.push_back(AskCopy(words));
    EXPECT_EQ(fetches_, fetches) << words[0];
  }
  for (size_t i = 0; i < replies.size(); ++i) EXPECT_EQ(replies[i], Ask(cases[i].first)) << i;
}

TEST_F(TxnCommands, ACopyOfATreeReadsAheadOnlyForLongWalks) {
  Fill("rpush", x_, 10'000);
  EXPECT_EQ(AskCopy({"lindex", x_, "9000"}), "$4\r\n4500\r\n");
  EXPECT_LE(fetches_, 4);
  EXPECT_LT(copies_.memory(), 20'000U);
  EXPECT_TRUE(AskCopy({"lrange", x_, "0", "-1"}) == Ask({"lrange", x_, "0", "-1"}));
  EXPECT_LT(fetches_, 40);
}

TEST_F(TxnCommands, IntersectionsAndDifferencesOfCopiesFetchMembersInBatches) {
  Fill("zadd", x_, 2000);
  Fill("zadd", y_, 3000);
  Ask({"zremrangebyrank", y_, "0", "499"});
  most_fields_ = 2000;  // as if a set were too large to be copied whole
  int fetches_of_pages = 0;
  for (const std::string& key : {x_, y_}) {
    AskCopy({"zrange", key, "0", "-1"});
    fetches_of_pages += fetches_;
  }
  ASSERT_LT(fetches_of_pages, 400);
  for (const redis::Words& words :
       std::vector<redis::Words>{{"zinter", "2", x_, y_, "withscores"},
                                 {"zdiff", "2", x_, y_},
                                 {"zintercard", "2", x_, y_, "limit", "1"},
                                 {"zintercard", "2", x_, y_, "limit", "700"}}) {
    redis::KeyCopies copies(*this, Limits().max_value_bytes);
    fetches_ = 0;
    EXPECT_TRUE(redis::FindCommand(words[0])->run({words, copies, false}) == Ask(words));
    EXPECT_LT(fetches_, fetches_of_pages + 20) << words[0];
  }
  EXPECT_EQ(Ask({"zintercard", "2", x_, y_, "limit", "700"}), ":700\r\n");
  EXPECT_EQ(Ask({"zintercard", "2", x_, y_}), ":1500\r\n");
}

TEST_F(TxnCommands, AnIntersectionExaminesLittleBeyondItsLimit) {
  for (int i = 0; i < 260; ++i)
    Ask({"zadd", x_, std::to_string(i), std::to_string(i) + std::string(70'000, 'm')});
  EXPECT_EQ(Ask({"zintercard", "2", x_, x_, "limit", "130"}), ":130\r\n");
  // About 240 members fit the limit on work, and batches that kept doubling would pass it.
  EXPECT_EQ(Ask({"zintercard", "2", x_, x_, "limit", "230"}), ":230\r\n");
}

TEST_F(TxnCommands, ACopyAsksForLessIfTheAnswerIsTooLarge) {
  Fill("rpush", x_, 300);
  Fill("hset", y_, 300);
  most_fields_ = 2;
  EXPECT_TRUE(AskCopy({"lrange", x_, "0", "-1"}) == Ask({"lrange", x_, "0", "-1"}));
  EXPECT_TRUE(AskCopy({"hgetall", y_}) == Ask({"hgetall", y_}));
}

TEST_F(TxnCommands, AChangeBetweenFetchesMakesACopyStaleAndStopsOneOfATree) {
  Fill("rpush", x_, 300);
  Fill("hset", y_, 300);
  AskCopy({"exists", x_, y_});
  Ask({"rpop", x_});
  Ask({"hdel", y_, "1"});
  AskCopy({"hmget", y_, "2", "3"});
  EXPECT_TRUE(copies_.is_stale());
  EXPECT_EQ(copies_.status(), absl::OkStatus());
  EXPECT_THAT(copies_.Used([](const std::string&) { return true; }).at(0).fields,
              testing::UnorderedElementsAre("2", "3"));
  AskCopy({"lindex", x_, "300"});
  EXPECT_TRUE(absl::IsAborted(copies_.status()));
}

}  // namespace
}  // namespace flotilla::kv
