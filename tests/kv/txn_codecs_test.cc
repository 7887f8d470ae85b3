// The formats of transactions across shards and of snapshot reads.
#include <string>
#include <utility>
#include <vector>

#include "gtest/gtest.h"
#include "kv/rows/history_rows.h"
#include "kv/rows/rows.h"
#include "tests/kv/golden_codecs.h"
#include "tests/kv/two_shards.h"

namespace flotilla::kv {

std::vector<Codec> TxnCodecs() {
  const auto command = [](std::string name, Operation operation) {
    return Codec{std::move(name), EncodeCommand({.operation = std::move(operation)}),
                 Recode<DecodeCommand, EncodeCommand>};
  };
  const auto read = [](std::string name, ReadOperation operation) {
    return Codec{std::move(name), EncodeReadRequest({.operation = std::move(operation)}),
                 Recode<DecodeReadRequest, EncodeReadRequest>};
  };
  const TxnId id{{258}, 7};
  const LogPosition position{ShardId(3), 300};
  const sharding::SlotRange slots{{1}, {2}};
  const TxnBody body{{{.key = "c"}}, {{"a", "b", 4}}, {Put{"k", "v"}}};
  std::vector<Codec> codecs = {
      command("begin_txn", BeginTxn{body}),
      command("begin_txn_with_commands",
              BeginTxn{{.call = {.commands = {{"del", "k"}}, .is_transaction = true, .unix_ms = 9},
                        .reserved_keys = {"r"},
                        .reservation = id}}),
      read("copy_keys", redis::CopyKeys{{{"k", {"f"}, 3, 4}}, 9}),
      command("prepare_txn", PrepareTxn{id, slots, body, 20}),
      command("decide_txn", DecideTxn{id, "answer", {{slots, position}}}),
      command("finish_txn", FinishTxn{id, {5}, position, {ShardId(4), 9}}),
      command("record_intents", RecordIntents{id, {5}}),
      {"undecided_change_row",
       EncodeChangeRow(
           {5, {Change::Type::kPut, 9, {"k", "v", 7, 7}, 11, Change::Outcome::kUndecided}}),
       Recode<DecodeChangeRow, EncodeChangeRow>},
      command("forget_txns", ForgetTxns{{id}, {position}}),
      command("hold_ranges", HoldRanges{{5}, {{"a", "b"}}}),
      command("release_hold", ReleaseHold{{5}, 300, {8, 9}}),
      command("drop_view", DropView{{5}, 8}),
      read("get_txn", GetTxn{id}),
      read("open_snapshot", OpenSnapshot{{{"a", "b"}}}),
      read("scan_view", ScanView{8, {.from = "a", .slots = slots}}),
      read("scan_view_with_call",
           ScanView{8, {.slots = slots}, redis::ReadCall{{.commands = {{"hlen", "h"}}}}}),
      {"result_with_vote",
       EncodeResult({.code = ResultCode::kPrepared,
                     .votes = {{id, position, ResultCode::kOverflow, {4}, 6}}}),
       Recode<DecodeResult, EncodeResult>},
      {"read_result_with_view", EncodeReadResult({.count = 8, .covered_slots = {slots}}),
       Recode<DecodeReadResult, EncodeReadResult>},
      {"later_change_row", EncodeChangeRow({5, {Change::Type::kPut, 9, {"k", "v", 7, 7}, 11}}),
       Recode<DecodeChangeRow, EncodeChangeRow>}};
  for (Codec& codec : codecs) codec.dir = "transactions/";
  return codecs;
}

namespace {

using TxnRowFormats = TwoShards;

TEST_F(TxnRowFormats, ARecordedDeletionIsWhatTheGoldenFileHolds) {
  home_.UseVersion4();
  home_.Do(Put{a_});
  home_.Do(RecordIntents{Prepare({.operations = {Delete{a_}, Put{b_}}}).id, kLowerHalf.first});
  std::string bytes;
  const auto rows = home_.state().NewIterator();
  for (rows->Seek("\x01i"); rows->key() < "\x01m"; rows->Next()) bytes.append(rows->value());
  EXPECT_EQ(tests::ToHex(bytes),
            tests::ToHex(tests::ReadGoldenFile("transactions/kv_recorded_part.hex")));
}

TEST(SessionRowFormat, WithAUserIsWhatTheGoldenFileHolds) {
  const std::string golden = tests::ReadGoldenFile("transactions/kv_session_row_with_user.hex");
  EXPECT_EQ(tests::ToHex(EncodeSessionRow({1, Duration(2), 3, "", "ada"})), tests::ToHex(golden));
  EXPECT_EQ(EncodeSessionRow(DecodeSessionRow(golden).value()), golden);
}

TEST_F(TxnRowFormats, WithAUserAreWhatTheGoldenFileHolds) {
  home_.UseVersion4();
  home_.Apply({{.operation = BeginTxn{{.operations = {Put{a_}, Put{b_}}}}, .user = "ada"}});
  std::string bytes;
  for (const auto& [key, row] : home_.state().rows()) {
    if (key.starts_with("\1d") || key.starts_with("\1l")) bytes.append(row);
  }
  EXPECT_EQ(tests::ToHex(bytes),
            tests::ToHex(tests::ReadGoldenFile("transactions/kv_rows_with_user.hex")));
  home_.Restart();
  EXPECT_EQ(home_.applied().txns.records.at(0)->user, "ada");
  EXPECT_EQ(home_.applied().txns.parts.at(0)->user, "ada");
}

TEST_F(TxnRowFormats, AreWhatTheGoldenFileHolds) {
  const TxnBody body{.ranges = {{"x", "y", 0}}, .operations = {Put{a_, "1"}, Put{b_, "2"}}};
  Decide(Prepare(body, InSession(home_.OpenSession(), 1)));
  home_.Do(BeginTxn{body});
  home_.Do(HoldRanges{{}, {{"a", "b"}}});
  std::string bytes;
  const auto rows = home_.state().NewIterator();
  for (rows->Seek(AppliedRowKey()); rows->key() < ShardRowKey(); rows->Next()) {
    bytes.append(rows->key()).append(rows->value());
  }
  EXPECT_EQ(tests::ToHex(bytes), tests::ToHex(tests::ReadGoldenFile("transactions/kv_rows.hex")));
}

}  // namespace
}  // namespace flotilla::kv
