#include "server/core/codec/reply_codec.h"

#include <string>
#include <utility>

#include "flotilla/v1/kv.pb.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "node/api/errors.h"
#include "sharding/page_token.h"

namespace flotilla::server {
namespace {

using sharding::DecodePageToken;
using std::chrono::microseconds;
using std::chrono::milliseconds;

v1::PipelineResult Encoded(OperationKind kind, kv::CommandResult result) {
  v1::PipelineResult out;
  EncodeAnswer({.context = {.id = 3, .kind = kind},
                .reply = node::WriteReply{.error = {}, .result = std::move(result)}},
               &out);
  EXPECT_EQ(out.id(), 3u);
  return out;
}

v1::PipelineResult Encoded(OperationKind kind, node::ReadReply reply) {
  v1::PipelineResult out;
  EncodeAnswer(
      {.context = {.id = 3, .kind = kind, .range_fingerprint = 77}, .reply = std::move(reply)},
      &out);
  return out;
}

kv::CommandResult ResultOf(kv::ResultCode code, uint64_t version = 0) {
  kv::CommandResult result;
  result.code = code;
  result.version = version;
  return result;
}

TEST(ReplyCodec, AnswersWritesInTheirOwnTerms) {
  kv::CommandResult result = ResultOf(kv::ResultCode::kOk, 12);
  result.replayed = true;
  EXPECT_EQ(Encoded(kKindOf<kv::Put>, result).put().version(), 12u);
  EXPECT_TRUE(Encoded(kKindOf<kv::Put>, result).put().replayed());
  EXPECT_EQ(Encoded(kKindOf<kv::Append>, result).append().version(), 12u);
  EXPECT_TRUE(Encoded(kKindOf<kv::Delete>, result).delete_().found());
  result.value = "-42";
  EXPECT_EQ(Encoded(kKindOf<kv::Increment>, result).increment().value(), -42);
  result.session_token = "t";
  EXPECT_EQ(Encoded(kKindOf<kv::OpenSession>, result).open_session().session_token(), "t");
  EXPECT_TRUE(Encoded(kKindOf<kv::CloseSession>, result).has_close_session());
  EXPECT_TRUE(Encoded(kKindOf<kv::KeepAlive>, result).has_keep_session_alive());
}

TEST(ReplyCodec, SomeRefusalsArePlainAnswers) {
  const auto absent = Encoded(kKindOf<kv::Delete>, ResultOf(kv::ResultCode::kNotFound));
  EXPECT_TRUE(absent.has_delete_());
  EXPECT_FALSE(absent.delete_().found());

  kv::CommandResult failed = ResultOf(kv::ResultCode::kCompareFailed, 8);
  failed.value = "there";
  const auto compared = Encoded(kKindOf<kv::CompareAndSwap>, failed).compare_and_swap();
  EXPECT_FALSE(compared.succeeded());
  EXPECT_EQ(compared.version(), 8u);
  EXPECT_EQ(compared.current_value(), "there");
}

TEST(ReplyCodec, TellsAnEmptyValueInTheWayFromAnAbsentKey) {
  kv::CommandResult failed = ResultOf(kv::ResultCode::kCompareFailed, 8);
  EXPECT_FALSE(Encoded(kKindOf<kv::CompareAndSwap>, failed).compare_and_swap().has_current_value());
  failed.value = "";
  EXPECT_TRUE(Encoded(kKindOf<kv::CompareAndSwap>, failed).compare_and_swap().has_current_value());
}

TEST(ReplyCodec, EveryOtherRefusalIsAnErrorWithAnOutcome) {
  using kv::ResultCode;
  struct Case {
    ResultCode code;
    v1::Reason reason;
    v1::Outcome outcome;
  };
  for (const Case& expected : {
           Case{ResultCode::kNotANumber, v1::REASON_NOT_A_NUMBER, v1::OUTCOME_NOT_APPLIED},
           Case{ResultCode::kOverflow, v1::REASON_NUMBER_OVERFLOW, v1::OUTCOME_NOT_APPLIED},
           Case{ResultCode::kTooLarge, v1::REASON_VALUE_TOO_LARGE, v1::OUTCOME_NOT_APPLIED},
           Case{ResultCode::kSessionUnknown, v1::REASON_SESSION_UNKNOWN, v1::OUTCOME_NOT_APPLIED},
           Case{ResultCode::kSequenceForgotten, v1::REASON_SEQUENCE_FORGOTTEN,
                v1::OUTCOME_NOT_APPLIED},
           Case{ResultCode::kWindowFull, v1::REASON_SESSION_WINDOW_FULL, v1::OUTCOME_NOT_APPLIED},
           Case{ResultCode::kWrongShard, v1::REASON_WRONG_SHARD, v1::OUTCOME_NOT_APPLIED},
           Case{ResultCode::kInvalid, v1::REASON_INVALID_REQUEST, v1::OUTCOME_NOT_APPLIED},
           Case{ResultCode::kEntryFull, v1::REASON_OVERLOADED, v1::OUTCOME_NOT_APPLIED},
       }) {
    const auto out = Encoded(kKindOf<kv::Increment>, ResultOf(expected.code));
    ASSERT_TRUE(out.has_error());
    EXPECT_EQ(out.error().reason(), expected.reason);
    EXPECT_EQ(out.error().outcome(), expected.outcome);
    EXPECT_NE(out.error().code(), 0);
    EXPECT_NE(out.error().message(), "");
  }
}

// An error of the node's own, of a write whose earlier tries may have been applied.
v1::Outcome OutcomeAfterEarlierTries(OperationKind kind, node::Reason reason,
                                     node::Outcome outcome = node::Outcome::kNotApplied) {
  node::WriteReply reply;
  reply.error.code = absl::StatusCode::kUnavailable;
  reply.error.reason = reason;
  reply.error.outcome = outcome;
  v1::PipelineResult out;
  EncodeAnswer({.context = {.kind = kind, .maybe_tried = true}, .reply = std::move(reply)}, &out);
  return out.error().outcome();
}

TEST(ReplyCodec, WhatCameOfOneTryIsNotSaidOfAWriteThatMayHaveBeenTried) {
  using node::Reason;
  for (const Reason reason :
       {Reason::kNone, Reason::kNotLeader, Reason::kNoLeader, Reason::kWrongShard,
        Reason::kOverloaded, Reason::kDiskFull, Reason::kDeadlineExceeded, Reason::kLeadershipLost,
        Reason::kSessionUnknown, Reason::kShuttingDown, Reason::kPermissionDenied,
        Reason::kReplicaFailed, Reason::kNotReady}) {
    EXPECT_EQ(OutcomeAfterEarlierTries(kKindOf<kv::Put>, reason), v1::OUTCOME_UNKNOWN)
        << ToString(reason);
  }
  EXPECT_EQ(OutcomeAfterEarlierTries(kKindOf<kv::Put>, Reason::kInvalidRequest),
            v1::OUTCOME_NOT_APPLIED);
  EXPECT_EQ(OutcomeAfterEarlierTries(kKindOf<kv::Put>, Reason::kSessionOfParent),
            v1::OUTCOME_NOT_APPLIED);
  EXPECT_EQ(OutcomeAfterEarlierTries(kKindOf<kv::Put>, Reason::kNoLeader, node::Outcome::kApplied),
            v1::OUTCOME_APPLIED);
}

// An earlier try may have met another shard, or a cluster of one.
TEST(ReplyCodec, ARefusedRangeSaysNothingOfEarlierTries) {
  for (const auto reason : {node::Reason::kInvalidRequest, node::Reason::kSessionOfParent}) {
    EXPECT_EQ(OutcomeAfterEarlierTries(kKindOf<kv::DeleteRange>, reason), v1::OUTCOME_UNKNOWN);
  }
}

TEST(ReplyCodec, OnlyARecordedAnswerOfTheShardHoldsForEveryTry) {
  using kv::ResultCode;
  const auto outcome = [](ResultCode code) {
    v1::PipelineResult out;
    EncodeAnswer({.context = {.kind = kKindOf<kv::Increment>, .maybe_tried = true},
                  .reply = node::ToReply(ResultOf(code))},
                 &out);
    return out.error().outcome();
  };
  for (const ResultCode code :
       {ResultCode::kSessionUnknown, ResultCode::kSequenceForgotten, ResultCode::kWindowFull,
        ResultCode::kWrongShard, ResultCode::kEntryFull, ResultCode::kShardChanging}) {
    EXPECT_EQ(outcome(code), v1::OUTCOME_UNKNOWN) << ToString(code);
  }
  for (const ResultCode code : {ResultCode::kNotANumber, ResultCode::kOverflow,
                                ResultCode::kTooLarge, ResultCode::kSessionOfParent}) {
    EXPECT_EQ(outcome(code), v1::OUTCOME_NOT_APPLIED) << ToString(code);
  }
}

TEST(ReplyCodec, NeverPassesOffAnAnswerThatDoesNotFit) {
  EXPECT_EQ(Encoded(kKindOf<kv::Increment>, ResultOf(kv::ResultCode::kOk)).error().reason(),
            v1::REASON_INTERNAL);
  EXPECT_EQ(Encoded(kKindOf<kv::Put>, ResultOf(kv::ResultCode::kNotFound)).error().reason(),
            v1::REASON_INTERNAL);
}

TEST(ReplyCodec, ListsTheResultsOfATxnAndNamesTheOperationThatFailed) {
  kv::CommandResult txn = ResultOf(kv::ResultCode::kOk);
  txn.conditions_held = true;
  txn.nested = {ResultOf(kv::ResultCode::kOk, 4), ResultOf(kv::ResultCode::kNotFound)};
  txn.nested[0].value = "17";
  const v1::TxnResponse response = Encoded(kKindOf<kv::Txn>, txn).txn();
  EXPECT_TRUE(response.succeeded());
  EXPECT_EQ(response.results(0).number(), 17);
  EXPECT_EQ(response.results(0).version(), 4u);
  EXPECT_TRUE(response.results(1).not_found());

  kv::CommandResult failed = ResultOf(kv::ResultCode::kNotANumber);
  failed.failed_operation = 2;
  EXPECT_EQ(Encoded(kKindOf<kv::Batch>, failed).error().failed_operation(), 2u);
}

TEST(ReplyCodec, ReportsErrorsWithRouteAndRoundsTheWaitUp) {
  node::WriteReply reply;
  reply.error.code = absl::StatusCode::kUnavailable;
  reply.error.reason = node::Reason::kNotLeader;
  reply.error.outcome = node::Outcome::kUnknown;
  reply.error.retry_after = microseconds(1500);
  reply.error.route = node::Route{
      .shard = ShardId(1), .version = 2, .leader = NodeId(3), .leader_address = "n3:6170"};
  v1::PipelineResult out;
  EncodeAnswer({.context = {.kind = kKindOf<kv::Put>}, .reply = reply}, &out);
  EXPECT_EQ(out.error().code(), static_cast<int>(absl::StatusCode::kUnavailable));
  EXPECT_EQ(out.error().reason(), v1::REASON_NOT_LEADER);
  EXPECT_EQ(out.error().outcome(), v1::OUTCOME_UNKNOWN);
  EXPECT_EQ(out.error().retry_after_ms(), 2u);
  EXPECT_EQ(out.error().route().leader_node_id(), 3u);
  EXPECT_EQ(out.error().route().leader_address(), "n3:6170");
}

TEST(ReplyCodec, ReadsHaveNoOutcome) {
  node::Error error;
  error.code = absl::StatusCode::kUnavailable;
  const auto failed = Encoded(kKindOf<kv::Get>, node::ReadReply{.error = error});
  EXPECT_EQ(failed.error().outcome(), v1::OUTCOME_UNSPECIFIED);
  v1::PipelineResult refused;
  EncodeAnswer({.context = {.kind = kKindOf<kv::ScanPage>}, .reply = error}, &refused);
  EXPECT_EQ(refused.error().outcome(), v1::OUTCOME_UNSPECIFIED);
  EncodeAnswer({.context = {.kind = kKindOf<kv::Put>}, .reply = error}, &refused);
  EXPECT_EQ(refused.error().outcome(), v1::OUTCOME_NOT_APPLIED);
}

TEST(ReplyCodec, ARowShowsItsExpiryTimeAndKind) {
  node::ReadReply reply;
  reply.result.rows = {
      kv::Row{.key = "k", .version = 5, .expire_unix_ms = 77, .type = kv::ValueType::kHash}};
  const v1::KeyValue row = Encoded(kKindOf<kv::Get>, reply).get().row();
  EXPECT_EQ(row.expire_time_ms(), 77u);
  EXPECT_TRUE(row.is_hash());
}

TEST(ReplyCodec, AnswersReadsWithRowsAndTheStateTheySaw) {
  node::ReadReply reply;
  reply.result.rows = {kv::Row{.key = "k", .value = "v", .version = 5, .created_version = 4}};
  reply.result.revision = 9;
  reply.result.applied = LogIndex(11);
  reply.lag = milliseconds(3);
  const v1::GetResponse get = Encoded(kKindOf<kv::Get>, reply).get();
  EXPECT_EQ(get.row().value(), "v");
  EXPECT_EQ(get.row().created_version(), 4u);
  EXPECT_EQ(get.state().revision(), 9u);
  EXPECT_EQ(get.state().applied_index(), 11u);
  EXPECT_EQ(get.state().lag_ms(), 3u);

  reply.result.rows.push_back(std::nullopt);
  const v1::BatchGetResponse batch = Encoded(kKindOf<kv::BatchGet>, reply).batch_get();
  ASSERT_EQ(batch.items_size(), 2);
  EXPECT_TRUE(batch.items(0).has_row());
  EXPECT_FALSE(batch.items(1).has_row());
}

TEST(ReplyCodec, AnAbsentKeyIsAnAnswerWithoutRow) {
  const auto out = Encoded(kKindOf<kv::Get>, node::ReadReply{});
  EXPECT_TRUE(out.has_get());
  EXPECT_FALSE(out.get().has_row());
}

TEST(ReplyCodec, GivesAPageTokenOnlyWhileSomethingIsLeft) {
  node::ReadReply reply;
  reply.result.count = 6;
  EXPECT_EQ(Encoded(kKindOf<kv::ScanPage>, reply).scan().next_page_token(), "");
  reply.result.resume_key = "m";
  const v1::ScanResponse scan = Encoded(kKindOf<kv::ScanPage>, reply).scan();
  EXPECT_EQ(*DecodePageToken(scan.next_page_token(), 77), "m");
  EXPECT_EQ(scan.count(), 6u);
}

}  // namespace
}  // namespace flotilla::server
