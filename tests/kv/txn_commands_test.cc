// Redis commands in transactions across shards, reservations, and the copies that scripts run on.
#include <cstdint>
#include <optional>
#include <string>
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

class TxnCommands : public TwoShards {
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
  // Returns the reply, and the number of copies that it took.
  std::pair<std::string, int> AskCopy(const redis::Words& words) {
    redis::KeyToCopy asked{words[1]};
    for (int count = 1; count < 10; ++count) {
      redis::KeyCopies copies(Limits().max_value_bytes);
      const ReadResult read = other_.Read({.operation = redis::CopyKeys{{asked}}});
      EXPECT_EQ(copies.Add(asked, read.rows.at(0)->value), absl::OkStatus());
      const std::string reply = redis::FindCommand(words[0])->run({words, copies, false});
      if (!copies.is_incomplete()) return {reply, count};
    }
    return {};
  }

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

TEST_F(TxnCommands, ACopyGrowsUntilItAnswersLikeTheShard) {
  Ask({"hset", x_, "g", "1", "f", "2"});
  redis::Words fill = {"hset", y_};
  for (int i = 0; i < 600; ++i)
    fill.insert(fill.end(), {std::to_string(i), std::string(1000, 'v')});
  Ask(fill);
  const std::pair<redis::Words, int> cases[] = {{{"hgetall", x_}, 1},
                                                {{"hlen", y_}, 1},
                                                {{"hmget", y_, "7", "none", "8"}, 2},
                                                {{"hscan", y_, "2000000000"}, 2},
                                                {{"hkeys", y_}, 3},
                                                {{"hdel", y_, "7", "none"}, 2}};
  for (const auto& [words, copies] : cases) {
    const std::pair<std::string, int> answer = AskCopy(words);
    EXPECT_EQ(answer, std::pair(Ask(words), copies)) << words[0];
  }
}

}  // namespace
}  // namespace flotilla::kv
