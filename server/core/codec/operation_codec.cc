// Each operation has a FromProto for its request and a ToProto for its response, side by side, and
// a case in DecodeOperation. Without any of the three, this file does not compile.
#include "server/core/codec/operation_codec.h"

#include <algorithm>
#include <charconv>
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/strings/ascii.h"
#include "base/status_macros.h"
#include "flotilla/v1/kv.pb.h"
#include "kv/commands/validator.h"
#include "server/core/codec/lease_codec.h"
#include "server/core/codec/message_parts.h"
#include "server/core/codec/snapshot_read_codec.h"
#include "sharding/page_token.h"

namespace flotilla::server {

template <>
inline constexpr kv::ResultCode kAlsoSucceeds<kv::Delete> = kv::ResultCode::kNotFound;
template <>
inline constexpr kv::ResultCode kAlsoSucceeds<kv::CompareAndSwap> = kv::ResultCode::kCompareFailed;
template <>
inline constexpr kv::ResultCode kAlsoSucceeds<kv::CompareAndDelete> =
    kv::ResultCode::kCompareFailed;
template <>
inline constexpr kv::ResultCode kAlsoSucceeds<kv::Expire> = kv::ResultCode::kNotFound;

namespace {

// --- Parts of several messages. -----------------------------------------------------------------

absl::StatusOr<kv::SimpleOperation> DecodeWriteOperation(v1::WriteOperation& operation) {
  switch (operation.operation_case()) {
    case v1::WriteOperation::kPut: {
      v1::WriteOperation::Put& put = *operation.mutable_put();
      return kv::Put{std::move(*put.mutable_key()), std::move(*put.mutable_value()), put.ttl_ms()};
    }
    case v1::WriteOperation::kDelete:
      return kv::Delete{std::move(*operation.mutable_delete_()->mutable_key())};
    case v1::WriteOperation::kIncrement:
      return kv::Increment{std::move(*operation.mutable_increment()->mutable_key()),
                           operation.increment().delta()};
    case v1::WriteOperation::kAppend: {
      v1::WriteOperation::Append& append = *operation.mutable_append();
      return kv::Append{std::move(*append.mutable_key()), std::move(*append.mutable_value())};
    }
    case v1::WriteOperation::kGet:
      return kv::ReadKey{std::move(*operation.mutable_get()->mutable_key())};
    case v1::WriteOperation::kExpire:
      return kv::Expire{std::move(*operation.mutable_expire()->mutable_key()),
                        operation.expire().ttl_ms()};
    case v1::WriteOperation::kSetValue: {
      v1::WriteOperation::SetValue& set = *operation.mutable_set_value();
      return kv::SetValue{std::move(*set.mutable_key()), std::move(*set.mutable_value())};
    }
    case v1::WriteOperation::OPERATION_NOT_SET:
      break;
  }
  return absl::UnimplementedError("an operation that this server does not know");
}

template <typename Repeated>
absl::StatusOr<std::vector<kv::SimpleOperation>> DecodeWriteOperations(Repeated& operations) {
  std::vector<kv::SimpleOperation> decoded;
  decoded.reserve(operations.size());
  for (v1::WriteOperation& operation : operations) {
    FLOTILLA_ASSIGN_OR_RETURN(kv::SimpleOperation one, DecodeWriteOperation(operation));
    decoded.push_back(std::move(one));
  }
  return decoded;
}

absl::StatusOr<sharding::SlotRange> DecodeSlots(const v1::SlotRange& slots) {
  if (slots.first_slot() > slots.last_slot() || slots.last_slot() >= sharding::kSlotCount) {
    return absl::InvalidArgumentError("the slots " + std::to_string(slots.first_slot()) + " to " +
                                      std::to_string(slots.last_slot()) + " are no range of the " +
                                      std::to_string(sharding::kSlotCount));
  }
  return sharding::SlotRange{sharding::Slot{static_cast<uint16_t>(slots.first_slot())},
                             sharding::Slot{static_cast<uint16_t>(slots.last_slot())}};
}

// Returns nullopt only if the shard's result is malformed.
std::optional<int64_t> NumberOf(const kv::CommandResult& result) {
  if (!result.value.has_value()) return std::nullopt;
  const char* const end = result.value->data() + result.value->size();
  int64_t number = 0;
  const auto [stop, error] = std::from_chars(result.value->data(), end, number);
  return error == std::errc() && stop == end ? std::optional(number) : std::nullopt;
}

template <typename Response>
Response* Written(const kv::CommandResult& result, Response* response) {
  response->set_version(result.version);
  response->set_replayed(result.replayed);
  return response;
}

template <typename Response>
void EncodeNested(kv::CommandResult& result, Response* response) {
  response->set_replayed(result.replayed);
  for (kv::CommandResult& nested : result.nested) {
    v1::WriteResult* one = response->add_results();
    one->set_version(nested.version);
    one->set_number(NumberOf(nested).value_or(0));
    one->set_not_found(nested.code == kv::ResultCode::kNotFound);
    if (!nested.rows.empty()) EncodeRow(std::move(nested.rows.front()), one->mutable_row());
  }
}

template <typename Response>
void EncodeCompared(kv::CommandResult& result, Response* response) {
  Written(result, response)->set_succeeded(result.code == kv::ResultCode::kOk);
  if (!response->succeeded() && result.value.has_value()) {
    response->set_current_value(*std::move(result.value));
  }
}

void EncodeState(const node::ReadReply& reply, v1::ReadState* out) {
  const auto lag = std::chrono::ceil<std::chrono::milliseconds>(reply.lag);
  out->set_shard_version(reply.result.shard_version);
  out->set_revision(reply.result.revision);
  out->set_applied_index(reply.result.applied.value());
  out->set_lag_ms(static_cast<uint64_t>(lag.count()));
  if (reply.result.slot_range.has_value())
    EncodeSlotRange(*reply.result.slot_range, out->mutable_slots());
}

// --- Reads. -------------------------------------------------------------------------------------

absl::StatusOr<kv::Get> FromProto(v1::GetRequest& request, Decoding&) {
  return kv::Get{std::move(*request.mutable_key())};
}
void ToProto(Served<kv::Get> get, v1::PipelineResult* out) {
  v1::GetResponse* const response = out->mutable_get();
  std::vector<std::optional<kv::Row>>& rows = get.reply.result.rows;
  if (!rows.empty() && rows.front().has_value()) {
    EncodeRow(*std::move(rows.front()), response->mutable_row());
  }
  EncodeState(get.reply, response->mutable_state());
}

absl::StatusOr<kv::BatchGet> FromProto(v1::BatchGetRequest& request, Decoding&) {
  kv::BatchGet read;
  read.keys.reserve(request.keys_size());
  for (std::string& key : *request.mutable_keys()) read.keys.push_back(std::move(key));
  return read;
}
void ToProto(Served<kv::BatchGet> get, v1::PipelineResult* out) {
  v1::BatchGetResponse* const response = out->mutable_batch_get();
  EncodeItems(get.reply.result.rows, response);
  EncodeState(get.reply, response->mutable_state());
}

absl::StatusOr<kv::ScanPage> FromProto(v1::ScanRequest& request, Decoding& decoding) {
  const kv::Limits& limits = decoding.limits;
  decoding.range_fingerprint =
      sharding::RangeFingerprint(request.start_key(), request.end_key(), request.reverse());
  kv::ScanPage page;
  page.from = std::move(*request.mutable_start_key());
  page.to = std::move(*request.mutable_end_key());
  page.reverse = request.reverse();
  page.keys_only = request.keys_only();
  page.count_only = request.count_only();
  page.max_bytes = limits.max_page_bytes;
  if (request.page_bytes() != 0) page.max_bytes = std::min(page.max_bytes, request.page_bytes());
  page.max_rows = static_cast<uint32_t>(limits.max_page_rows);
  if (request.page_size() != 0) page.max_rows = std::min(page.max_rows, request.page_size());
  if (request.limit() != 0 && request.limit() < page.max_rows) {
    page.max_rows = static_cast<uint32_t>(request.limit());
  }
  if (request.has_slots()) {
    FLOTILLA_ASSIGN_OR_RETURN(page.slots, DecodeSlots(request.slots()));
    for (const v1::SlotRange& slots : request.merge_slots()) {
      FLOTILLA_ASSIGN_OR_RETURN(const sharding::SlotRange next, DecodeSlots(slots));
      if (!page.merge_slots.empty() && next.first <= page.merge_slots.back().last) {
        return absl::InvalidArgumentError("merge_slots must be ascending and disjoint");
      }
      page.merge_slots.push_back(next);
    }
  }
  if (!request.page_token().empty()) {
    std::string& next = page.reverse ? page.to : page.from;
    FLOTILLA_ASSIGN_OR_RETURN(
        next, sharding::DecodePageToken(request.page_token(), decoding.range_fingerprint));
  }
  return page;
}
void ToProto(Served<kv::ScanPage> scan, v1::PipelineResult* out) {
  v1::ScanResponse* const response = out->mutable_scan();
  kv::ReadResult& result = scan.reply.result;
  for (std::optional<kv::Row>& row : result.rows) {
    if (row.has_value()) EncodeRow(*std::move(row), response->add_rows());
  }
  response->set_count(result.count);
  if (result.resume_key.has_value()) {
    response->set_next_page_token(
        sharding::EncodePageToken(scan.range_fingerprint, *result.resume_key));
    response->set_resume_key(*std::move(result.resume_key));
  }
  for (const sharding::SlotRange& slots : result.covered_slots)
    EncodeSlotRange(slots, response->add_merged_slots());
  EncodeState(scan.reply, response->mutable_state());
}

// --- Writes. ------------------------------------------------------------------------------------

absl::StatusOr<kv::Put> FromProto(v1::PutRequest& request, Decoding&) {
  return kv::Put{std::move(*request.mutable_key()), std::move(*request.mutable_value()),
                 request.ttl_ms()};
}
void ToProto(Applied<kv::Put> put, v1::PipelineResult* out) {
  Written(put.result, out->mutable_put());
}

absl::StatusOr<kv::Delete> FromProto(v1::DeleteRequest& request, Decoding&) {
  return kv::Delete{std::move(*request.mutable_key())};
}
void ToProto(Applied<kv::Delete> del, v1::PipelineResult* out) {
  Written(del.result, out->mutable_delete_())->set_found(del.result.code == kv::ResultCode::kOk);
}

absl::StatusOr<kv::CompareAndSwap> FromProto(v1::CompareAndSwapRequest& request, Decoding&) {
  FLOTILLA_ASSIGN_OR_RETURN(kv::Condition condition, DecodeCondition(*request.mutable_condition()));
  return kv::CompareAndSwap{std::move(condition), std::move(*request.mutable_value()),
                            request.ttl_ms()};
}
void ToProto(Applied<kv::CompareAndSwap> cas, v1::PipelineResult* out) {
  EncodeCompared(cas.result, out->mutable_compare_and_swap());
}

absl::StatusOr<kv::CompareAndDelete> FromProto(v1::CompareAndDeleteRequest& request, Decoding&) {
  FLOTILLA_ASSIGN_OR_RETURN(kv::Condition condition, DecodeCondition(*request.mutable_condition()));
  return kv::CompareAndDelete{std::move(condition)};
}
void ToProto(Applied<kv::CompareAndDelete> del, v1::PipelineResult* out) {
  EncodeCompared(del.result, out->mutable_compare_and_delete());
}

absl::StatusOr<kv::Expire> FromProto(v1::ExpireRequest& request, Decoding&) {
  return kv::Expire{std::move(*request.mutable_key()), request.ttl_ms()};
}
void ToProto(Applied<kv::Expire> expire, v1::PipelineResult* out) {
  Written(expire.result, out->mutable_expire())
      ->set_found(expire.result.code == kv::ResultCode::kOk);
}

absl::StatusOr<kv::Increment> FromProto(v1::IncrementRequest& request, Decoding&) {
  return kv::Increment{std::move(*request.mutable_key()), request.delta()};
}
void ToProto(Applied<kv::Increment> increment, v1::PipelineResult* out) {
  const std::optional<int64_t> number = NumberOf(increment.result);
  if (number.has_value()) Written(increment.result, out->mutable_increment())->set_value(*number);
}

absl::StatusOr<kv::Append> FromProto(v1::AppendRequest& request, Decoding&) {
  return kv::Append{std::move(*request.mutable_key()), std::move(*request.mutable_value())};
}
void ToProto(Applied<kv::Append> append, v1::PipelineResult* out) {
  Written(append.result, out->mutable_append());
}

absl::StatusOr<kv::DeleteRange> FromProto(v1::DeleteRangeRequest& request, Decoding& decoding) {
  decoding.range_fingerprint =
      sharding::RangeFingerprint(request.start_key(), request.end_key(), false);
  kv::DeleteRange range;
  range.from = std::move(*request.mutable_start_key());
  range.to = std::move(*request.mutable_end_key());
  const uint32_t most = static_cast<uint32_t>(decoding.limits.max_delete_range);
  range.limit = request.page_size() == 0 ? most : std::min(request.page_size(), most);
  if (!request.page_token().empty()) {
    FLOTILLA_ASSIGN_OR_RETURN(
        range.from, sharding::DecodePageToken(request.page_token(), decoding.range_fingerprint));
  }
  return range;
}
void ToProto(Applied<kv::DeleteRange> range, v1::PipelineResult* out) {
  v1::DeleteRangeResponse* const response = out->mutable_delete_range();
  const kv::CommandResult& result = range.result;
  response->set_deleted(result.deleted);
  if (result.slot_range.has_value()) EncodeSlotRange(*result.slot_range, response->mutable_slots());
  response->set_replayed(result.replayed);
  if (!result.next_key.empty()) {
    response->set_next_page_token(
        sharding::EncodePageToken(range.range_fingerprint, result.next_key));
    response->set_resume_key(result.next_key);
  }
}

absl::StatusOr<kv::Batch> FromProto(v1::BatchRequest& request, Decoding&) {
  kv::Batch batch;
  FLOTILLA_ASSIGN_OR_RETURN(batch.operations, DecodeWriteOperations(*request.mutable_operations()));
  return batch;
}
void ToProto(Applied<kv::Batch> batch, v1::PipelineResult* out) {
  EncodeNested(batch.result, out->mutable_batch());
}

absl::StatusOr<kv::Txn> FromProto(v1::TxnRequest& request, Decoding& decoding) {
  kv::Txn txn;
  txn.conditions.reserve(request.conditions_size());
  for (v1::Condition& condition : *request.mutable_conditions()) {
    if (condition.has_range_count()) {
      FLOTILLA_ASSIGN_OR_RETURN(decoding.ranges.emplace_back(), DecodeRangeCount(condition));
      continue;
    }
    FLOTILLA_ASSIGN_OR_RETURN(kv::Condition one, DecodeCondition(condition));
    txn.conditions.push_back(std::move(one));
  }
  FLOTILLA_ASSIGN_OR_RETURN(txn.then, DecodeWriteOperations(*request.mutable_then()));
  FLOTILLA_ASSIGN_OR_RETURN(txn.otherwise, DecodeWriteOperations(*request.mutable_otherwise()));
  return txn;
}
void ToProto(Applied<kv::Txn> txn, v1::PipelineResult* out) {
  EncodeNested(txn.result, out->mutable_txn());
  out->mutable_txn()->set_succeeded(txn.result.conditions_held);
}

absl::StatusOr<kv::OpenSession> FromProto(v1::OpenSessionRequest& request, Decoding&) {
  return kv::OpenSession{std::move(*request.mutable_key()), request.all_shards()};
}
void ToProto(Applied<kv::OpenSession> open, v1::PipelineResult* out) {
  out->mutable_open_session()->set_session_token(std::move(open.result.session_token));
  out->mutable_open_session()->set_all_shards(open.all_shards);
}

absl::StatusOr<kv::CloseSession> FromProto(v1::CloseSessionRequest&, Decoding&) {
  return kv::CloseSession{};
}
void ToProto(Applied<kv::CloseSession>, v1::PipelineResult* out) { out->mutable_close_session(); }

absl::StatusOr<kv::KeepAlive> FromProto(v1::KeepSessionAliveRequest&, Decoding&) {
  return kv::KeepAlive{};
}
void ToProto(Applied<kv::KeepAlive>, v1::PipelineResult* out) { out->mutable_keep_session_alive(); }

// --- Redis commands. ----------------------------------------------------------------------------

// A call counts as one request towards a rate limit, so it is bounded like a batch.
template <typename Request>
absl::StatusOr<kv::redis::Call> DecodeRedisCall(Request& request, const kv::Limits& limits) {
  kv::Validator check(limits);
  check.Limit("a call, in commands,", request.commands_size(), limits.max_operations);
  FLOTILLA_RETURN_IF_ERROR(check.Finish());
  kv::redis::Call call{.is_transaction = true};
  for (v1::RedisCommand& command : *request.mutable_commands()) {
    kv::redis::Words& words = call.commands.emplace_back();
    for (std::string& word : *command.mutable_words()) words.push_back(std::move(word));
    if (!words.empty()) absl::AsciiStrToLower(&words.front());
  }
  return call;
}

absl::StatusOr<kv::redis::ReadCall> FromProto(v1::RedisReadRequest& request, Decoding& decoding) {
  FLOTILLA_ASSIGN_OR_RETURN(kv::redis::Call call, DecodeRedisCall(request, decoding.limits));
  return kv::redis::ReadCall{std::move(call)};
}
void ToProto(Served<kv::redis::ReadCall> read, v1::PipelineResult* out) {
  v1::RedisReadResponse* const response = out->mutable_redis_read();
  for (std::optional<kv::Row>& row : read.reply.result.rows) {
    if (row.has_value()) response->add_replies(std::move(row->value));
  }
  EncodeState(read.reply, response->mutable_state());
}

absl::StatusOr<kv::redis::Call> FromProto(v1::RedisWriteRequest& request, Decoding& decoding) {
  FLOTILLA_ASSIGN_OR_RETURN(kv::redis::Call call, DecodeRedisCall(request, decoding.limits));
  for (v1::RedisWriteRequest::WatchedKey& watched : *request.mutable_watched()) {
    call.watched.push_back({std::move(*watched.mutable_key()), watched.version()});
  }
  return call;
}
void ToProto(Applied<kv::redis::Call> write, v1::PipelineResult* out) {
  v1::RedisWriteResponse* const response = out->mutable_redis_write();
  response->set_succeeded(write.result.conditions_held);
  response->set_replayed(write.result.replayed);
  for (kv::CommandResult& one : write.result.nested) {
    response->add_replies(std::move(one.value).value_or(""));
  }
}

// --- Leases (lease_codec.h). --------------------------------------------------------------------

auto FromProto(auto& request, Decoding& decoding)
    -> decltype(DecodeLeaseRequest(request, decoding)) {
  return DecodeLeaseRequest(request, decoding);
}
auto ToProto(auto outcome, v1::PipelineResult* out) -> decltype(EncodeLeaseResponse(outcome, out)) {
  EncodeLeaseResponse(outcome, out);
}

// --- What all operations share. -----------------------------------------------------------------

absl::StatusOr<node::ReadLevel> DecodeConsistency(int consistency) {
  switch (consistency) {
    case v1::READ_CONSISTENCY_UNSPECIFIED:
    case v1::READ_CONSISTENCY_LINEARIZABLE:
      return node::ReadLevel::kLinearizable;
    case v1::READ_CONSISTENCY_STALE:
      return node::ReadLevel::kStale;
    default:
      // Guessing at an unknown level could give weaker consistency than the client asked for.
      return absl::InvalidArgumentError("unknown consistency " + std::to_string(consistency));
  }
}

template <typename Request>
DecodedOperation DecodeRequest(Request* request, Decoding decoding) {
  auto operation = FromProto(*request, decoding);
  using T = typename decltype(operation)::value_type;
  DecodedOperation decoded{.kind = kKindOf<T>,
                           .header = &request->header(),
                           .range_fingerprint = decoding.range_fingerprint,
                           .lease_cluster = decoding.lease_cluster,
                           .ranges = std::move(decoding.ranges)};
  if (!operation.ok()) {
    decoded.body = operation.status();
  } else if constexpr (kv::OperationDefinition<T>) {
    static_assert(ClientWrite<T>, "clients must not send internal operations");
    decoded.body.emplace<kv::Command>().operation = *std::move(operation);
  } else if (const auto level = DecodeConsistency(request->consistency()); level.ok()) {
    DecodedRead& read = decoded.body.emplace<DecodedRead>();
    read.read.operation = *std::move(operation);
    read.level = *level;
  } else {
    decoded.body = level.status();
  }
  return decoded;
}

template <typename Kind, typename Request>
DecodedOperation DecodeSnapshotRequest(Request* request, const Decoding& decoding) {
  absl::StatusOr<std::shared_ptr<SnapshotUse>> use = TakeSnapshotUse(kKindOf<Kind>, *request);
  if (!use.ok()) return {.kind = kKindOf<Kind>, .header = &request->header(), .body = use.status()};
  DecodedOperation decoded = DecodeRequest(request, decoding);
  decoded.kind = kKindOf<Kind>;
  decoded.snapshot = *std::move(use);
  return decoded;
}

template <typename T>
void EncodeIfOfKind(const AnswerContext& answer, kv::CommandResult& result,
                    v1::PipelineResult* out) {
  if constexpr (ClientWrite<T>) {
    if (answer.kind != kKindOf<T>) return;
    const bool is_failure = result.code != kv::ResultCode::kOk && result.code != kAlsoSucceeds<T>;
    if (!is_failure) ToProto(Applied<T>{result, answer.range_fingerprint, answer.all_shards}, out);
  }
}

template <typename T>
void EncodeIfOfKind(const AnswerContext& answer, node::ReadReply& reply, v1::PipelineResult* out) {
  if constexpr (!kv::InternalRead<T>) {
    if (answer.kind == kKindOf<T>) ToProto(Served<T>{reply, answer.range_fingerprint}, out);
  }
}

template <typename... Ts>
bool EncodeAsOneOf(std::type_identity<std::variant<Ts...>>, const AnswerContext& answer,
                   auto& outcome, v1::PipelineResult* out) {
  (EncodeIfOfKind<Ts>(answer, outcome, out), ...);
  return out->result_case() != v1::PipelineResult::RESULT_NOT_SET;
}

}  // namespace

// A request of the .proto file that has no case here is an error in every build.
#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"
DecodedOperation DecodeOperation(v1::PipelineOperation& operation, const kv::Limits& limits,
                                 SessionSeal* seal) {
  const Decoding decoding{limits, seal};
  using Case = v1::PipelineOperation;
  switch (operation.operation_case()) {
    case Case::kGet:
      return DecodeRequest(operation.mutable_get(), decoding);
    case Case::kBatchGet:
      return DecodeRequest(operation.mutable_batch_get(), decoding);
    case Case::kPut:
      return DecodeRequest(operation.mutable_put(), decoding);
    case Case::kDelete:
      return DecodeRequest(operation.mutable_delete_(), decoding);
    case Case::kCompareAndSwap:
      return DecodeRequest(operation.mutable_compare_and_swap(), decoding);
    case Case::kCompareAndDelete:
      return DecodeRequest(operation.mutable_compare_and_delete(), decoding);
    case Case::kExpire:
      return DecodeRequest(operation.mutable_expire(), decoding);
    case Case::kIncrement:
      return DecodeRequest(operation.mutable_increment(), decoding);
    case Case::kAppend:
      return DecodeRequest(operation.mutable_append(), decoding);
    case Case::kDeleteRange:
      return DecodeRequest(operation.mutable_delete_range(), decoding);
    case Case::kBatch:
      return DecodeRequest(operation.mutable_batch(), decoding);
    case Case::kTxn:
      return DecodeRequest(operation.mutable_txn(), decoding);
    case Case::kScan:
      return DecodeRequest(operation.mutable_scan(), decoding);
    case Case::kOpenSession:
      return DecodeRequest(operation.mutable_open_session(), decoding);
    case Case::kCloseSession:
      return DecodeRequest(operation.mutable_close_session(), decoding);
    case Case::kKeepSessionAlive:
      return DecodeRequest(operation.mutable_keep_session_alive(), decoding);
    case Case::kRedisRead:
      return DecodeSnapshotRequest<kv::redis::ReadCall>(operation.mutable_redis_read(), decoding);
    case Case::kRedisWrite:
      return DecodeRequest(operation.mutable_redis_write(), decoding);
    case Case::kGrantLease:
      return DecodeRequest(operation.mutable_grant_lease(), decoding);
    case Case::kRenewLease:
      return DecodeRequest(operation.mutable_renew_lease(), decoding);
    case Case::kLeasePut:
      return DecodeRequest(operation.mutable_lease_put(), decoding);
    case Case::kRevokeLease:
      return DecodeRequest(operation.mutable_revoke_lease(), decoding);
    case Case::kGetLease:
      return DecodeRequest(operation.mutable_get_lease(), decoding);
    case Case::kLock:
      return DecodeRequest(operation.mutable_lock(), decoding);
    case Case::kSnapshotScan:
      return DecodeSnapshotRequest<SnapshotScan>(operation.mutable_snapshot_scan(), decoding);
    case Case::kSnapshotGet:
      return DecodeSnapshotRequest<SnapshotGet>(operation.mutable_snapshot_get(), decoding);
    case Case::kCloseSnapshot:
      return DecodeSnapshotRequest<CloseSnapshot>(operation.mutable_close_snapshot(), decoding);
    case Case::OPERATION_NOT_SET:
      break;
  }
  return {
      .header = &v1::RequestHeader::default_instance(),
      .body = absl::UnimplementedError(
          "an operation that this server does not know; it speaks flotilla.v1 as of its release")};
}
#pragma GCC diagnostic pop

bool EncodeResponse(const AnswerContext& answer, kv::CommandResult& result,
                    v1::PipelineResult* out) {
  return EncodeAsOneOf(std::type_identity<kv::Operation>(), answer, result, out);
}

bool EncodeResponse(const AnswerContext& answer, node::ReadReply& reply, v1::PipelineResult* out) {
  return EncodeAsOneOf(std::type_identity<kv::ReadOperation>(), answer, reply, out) ||
         EncodeSnapshotResponse(answer, reply.result, out);
}

void EncodeSlotRange(const sharding::SlotRange& slot_range, v1::SlotRange* out) {
  out->set_first_slot(slot_range.first.value);
  out->set_last_slot(slot_range.last.value);
}

}  // namespace flotilla::server
