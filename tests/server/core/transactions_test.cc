// Transactions across shards and snapshot reads, from the public messages to a node that answers as
// the test says.
#include <memory>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "flotilla/v1/kv.pb.h"
#include "gmock/gmock.h"
#include "google/protobuf/text_format.h"
#include "gtest/gtest.h"
#include "kv/command.h"
#include "node/api/authorizer.h"
#include "server/core/codec/reply_codec.h"
#include "server/core/codec/request_codec.h"
#include "server/core/gateway/gateway.h"
#include "tests/server/fake_node.h"
#include "tests/simulation/machine/sim_clock.h"
#include "tests/simulation/machine/sim_executor.h"
#include "tests/simulation/machine/sim_world.h"

namespace flotilla::server {
namespace {

class AcrossShardsTest : public testing::Test {
 protected:
  class LastResult final : public AnswerSink {
   public:
    using AnswerSink::AnswerSink;
    void OnAnswer(ClientAnswer answer) override { EncodeAnswer(std::move(answer), &result); }
    v1::PipelineResult result;
  };

  // Each shard of a snapshot has one row, "b" or "c".
  AcrossShardsTest() {
    node_.on_write = [this](const node::WriteRequest& request, node::WriteDone done) {
      written_.push_back(kv::DecodeCommand(View(request.command))->operation);
      const bool is_drop = std::holds_alternative<kv::DropView>(written_.back());
      EXPECT_EQ(request.context.principal == node::kNodePrincipal, is_drop);
      done(write_reply_);
    };
    node_.on_read = [this](const node::ReadRequest& request, node::ReadDone done) {
      ++reads_;
      const auto* const scan = std::get_if<kv::ScanView>(&request.read.operation);
      if (scan == nullptr) return done({.result = {.count = 77, .covered_slots = shards_}});
      EXPECT_EQ(scan->view, 77U);
      node::ReadReply reply{.error = page_error_, .result = {.slot_range = scan->page.slots}};
      for (const std::string key : {"b", "c"}) {
        if (key < scan->page.from || !scan->page.slots->Contains(sharding::SlotOf(key))) continue;
        reply.result.rows.emplace_back(kv::Row{key, std::string(value_bytes_, 'v')});
      }
      done(std::move(reply));
    };
  }
  ~AcrossShardsTest() override { executor_.Stop(); }

  v1::PipelineResult Ask(const std::string& text, const std::string& page_token = "") {
    v1::PipelineOperation operation;
    EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &operation)) << text;
    if (operation.has_snapshot_scan())
      operation.mutable_snapshot_scan()->set_page_token(page_token);
    const auto sink = std::make_shared<LastResult>(gateway_.budget());
    gateway_.Submit({RequestCodec({}).Decode(operation, {.now = clock_.Now()})}, sink);
    world_.RunFor(std::chrono::minutes(1));
    return sink->result;
  }

  static std::string PutsOf(const std::string& key, int count) {
    std::string text;
    for (int i = 0; i < count; ++i) text += "operations {put {key: '" + key + "'}}";
    return text;
  }
  static std::string InSession(bool is_first_try) {
    v1::RequestHeader header;
    header.set_session_token(kv::EncodeSessionToken({ShardId(1), LogIndex(7)}));
    header.set_sequence(1);
    header.set_first_try(is_first_try);
    return "header {" + header.ShortDebugString() + "}";
  }

  simulation::SimWorld world_{1};
  simulation::SimClock clock_{world_};
  simulation::SimExecutor executor_{world_, clock_, 0, {}, Random(1)};
  NullLogger logger_;
  MetricsRegistry registry_;
  RequestMetrics metrics_{registry_};
  FakeNode node_;
  Gateway gateway_{node_, executor_, clock_, logger_, metrics_, {}};

  std::vector<sharding::SlotRange> shards_ = {{{0}, {4095}}, {{4096}, {sharding::kSlotCount - 1}}};
  node::WriteReply write_reply_;
  node::Error page_error_;
  std::vector<kv::Operation> written_;
  size_t value_bytes_ = 1;
  int reads_ = 0;
};

TEST_F(AcrossShardsTest, OnlyWhatOneCommandCannotCarryBecomesABeginTxn) {
  const auto begins = [this](const std::string& text) {
    EXPECT_FALSE(Ask(text).has_error()) << text;
    return std::holds_alternative<kv::BeginTxn>(written_.back());
  };
  EXPECT_FALSE(begins("batch {" + PutsOf("{t}a", 255) + PutsOf("{t}b", 1) + "}"));
  EXPECT_FALSE(begins("txn {conditions {key: 'a' absent: true} otherwise {get {key: 'a'}}}"));
  EXPECT_TRUE(begins("batch {" + PutsOf("a", 257) + "}"));
  EXPECT_TRUE(begins("batch {" + PutsOf("a", 1) + PutsOf("b", 1) + "}"));
  EXPECT_TRUE(begins("txn {conditions {key: 'a' absent: true} then {put {key: 'b'}}}"));
  ASSERT_TRUE(begins("txn {conditions {range_count {start_key: 'a' end_key: 'b' count: 3}}}"));
  EXPECT_THAT(std::get<kv::BeginTxn>(written_.back()).body.ranges,
              testing::ElementsAre(testing::FieldsAre("a", "b", 3)));
}

TEST_F(AcrossShardsTest, AConflictIsReportedOnlyIfNoTryCanHaveBeenApplied) {
  write_reply_.error = node::TxnConflict();
  const std::string puts = PutsOf("a", 1) + PutsOf("b", 1);
  for (const std::string& header : {std::string(), InSession(true)}) {
    const v1::Error error = Ask("batch {" + header + puts + "}").error();
    EXPECT_EQ(error.reason(), v1::REASON_TXN_CONFLICT);
    EXPECT_EQ(error.outcome(), v1::OUTCOME_NOT_APPLIED);
  }
  const v1::Error error = Ask("batch {" + InSession(false) + puts + "}").error();
  EXPECT_EQ(error.reason(), v1::REASON_OVERLOADED);
  EXPECT_EQ(error.outcome(), v1::OUTCOME_UNKNOWN);
}

TEST_F(AcrossShardsTest, ANodeThatLagsInAnUpgradeSaysNothingOfEarlierTries) {
  write_reply_.error = node::NeedsUpgrade(3, 2);
  for (const bool is_first_try : {true, false}) {
    const v1::Error error =
        Ask("batch {" + InSession(is_first_try) + PutsOf("a", 1) + PutsOf("b", 1) + "}").error();
    EXPECT_EQ(error.reason(), v1::REASON_INVALID_REQUEST);
    EXPECT_THAT(error.message(), testing::HasSubstr("must share a slot"));
    EXPECT_EQ(error.outcome(), is_first_try ? v1::OUTCOME_NOT_APPLIED : v1::OUTCOME_UNKNOWN);
  }
}

TEST_F(AcrossShardsTest, ASnapshotGetRetriesConflictsUntilItsDeadline) {
  write_reply_.error = node::TxnConflict();
  const v1::Error error = Ask("snapshot_get {header {timeout_ms: 1000} keys: ['a', 'b']}").error();
  EXPECT_EQ(error.reason(), v1::REASON_TXN_CONFLICT);
  EXPECT_EQ(error.outcome(), v1::OUTCOME_UNSPECIFIED);
  EXPECT_THAT(written_.size(), testing::AllOf(testing::Gt(5U), testing::Lt(20U)));
}

TEST_F(AcrossShardsTest, ASnapshotGetDoesNotWaitOutAnOverload) {
  write_reply_.error = node::Overloaded("busy");
  EXPECT_EQ(Ask("snapshot_get {keys: ['a', 'b']}").error().reason(), v1::REASON_OVERLOADED);
  EXPECT_EQ(written_.size(), 1U);
}

TEST_F(AcrossShardsTest, ASnapshotGetOfOneSlotNeedsNoTransaction) {
  EXPECT_TRUE(Ask("snapshot_get {keys: ['{t}a', '{t}b']}").has_snapshot_get());
  EXPECT_EQ(reads_, 1);
  EXPECT_TRUE(written_.empty());
}

TEST_F(AcrossShardsTest, ASnapshotEndsOnlyOnceItsLastPageIsSent) {
  const std::string scan = "snapshot_scan {page_size: 1}";
  const std::string token = Ask(scan).snapshot_scan().next_page_token();
  page_error_ = node::NoLeader();
  EXPECT_EQ(Ask(scan, token).error().reason(), v1::REASON_NO_LEADER);
  page_error_ = {};
  // There is no room for the merged page, and then none for the page of a shard either.
  for (const size_t bytes : {250, 1000}) {
    value_bytes_ = bytes;
    AnswerAccount slow_reader(gateway_.budget());
    slow_reader.Take(gateway_.budget().free());
    EXPECT_EQ(Ask(scan, token).error().reason(), v1::REASON_OVERLOADED);
  }
  EXPECT_TRUE(written_.empty());
  const v1::ScanResponse last = Ask(scan, token).snapshot_scan();
  ASSERT_EQ(last.rows_size(), 1);
  EXPECT_EQ(last.rows(0).key(), "c");
  EXPECT_EQ(last.next_page_token(), "");
  ASSERT_EQ(written_.size(), 2U);
  EXPECT_THAT(std::get<kv::DropView>(written_[1]), testing::FieldsAre(shards_[1].first, 77));
}

TEST_F(AcrossShardsTest, ASnapshotEndsIfNobodyGetsItsToken) {
  page_error_ = node::NoLeader();
  EXPECT_TRUE(Ask("snapshot_scan {}").has_error());
  EXPECT_EQ(written_.size(), shards_.size());
}

TEST_F(AcrossShardsTest, EveryCutOfAPageTokenIsRefused) {
  const std::string token = Ask("snapshot_scan {page_size: 1}").snapshot_scan().next_page_token();
  ASSERT_FALSE(token.empty());
  reads_ = 0;
  for (size_t size = 1; size < token.size(); ++size) {
    EXPECT_EQ(Ask("snapshot_scan {}", token.substr(0, size)).error().reason(),
              v1::REASON_INVALID_REQUEST);
  }
  EXPECT_EQ(reads_, 0);
}

TEST_F(AcrossShardsTest, ATokenCannotCostManyMoreRequestsThanThereAreShards) {
  shards_.clear();
  for (uint16_t first = 0; first < sharding::kSlotCount; first += 64) {
    shards_.push_back({{first}, {static_cast<uint16_t>(first + 63)}});
  }
  const std::string token = Ask("snapshot_scan {page_size: 1}").snapshot_scan().next_page_token();
  reads_ = 0;
  EXPECT_EQ(Ask("snapshot_scan {}", token).error().reason(), v1::REASON_NOT_READY);
  EXPECT_EQ(reads_, 0);
  node_.shards.resize(shards_.size());
  EXPECT_TRUE(Ask("snapshot_scan {}", token).has_snapshot_scan());
}

}  // namespace
}  // namespace flotilla::server
