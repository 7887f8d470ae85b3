#include "server/core/gateway/paged_scan.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/check.h"
#include "flotilla/v1/kv.pb.h"
#include "node/api/errors.h"
#include "server/core/codec/error_codec.h"
#include "server/core/codec/operation_codec.h"
#include "server/core/codec/reply_codec.h"
#include "sharding/page_token.h"

namespace flotilla::server {
namespace {

using sharding::ScanRow;
using sharding::Slot;
using sharding::SlotRange;

uint32_t FingerprintOf(const v1::ScanRequest& request) {
  return sharding::RangeFingerprint(request.start_key(), request.end_key(), request.reverse());
}

SlotRange SlotRangeOf(const v1::SlotRange& slots) {
  return {Slot{static_cast<uint16_t>(slots.first_slot())},
          Slot{static_cast<uint16_t>(slots.last_slot())}};
}

ScanRow RowOf(v1::KeyValue& row) {
  return {.key = std::move(*row.mutable_key()),
          .value = std::move(*row.mutable_value()),
          .version = row.version(),
          .created_version = row.created_version(),
          .expire_time_ms = row.expire_time_ms(),
          .type = static_cast<uint8_t>(row.value_type()),
          .is_leased = row.is_leased()};
}

void EncodeScanRow(ScanRow row, v1::KeyValue* out) {
  out->set_key(std::move(row.key));
  out->set_value(std::move(row.value));
  out->set_version(row.version);
  out->set_created_version(row.created_version);
  out->set_expire_time_ms(row.expire_time_ms);
  out->set_is_hash(row.type != 0);
  out->set_value_type(static_cast<v1::ValueType>(row.type));
  out->set_is_leased(row.is_leased);
}

}  // namespace

PagedScan::PagedScan(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<AuthContext> auth)
    : AnswerSink(gateway.budget(), std::move(auth)),
      gateway_(gateway),
      codec_(codec),
      request_(std::make_unique<v1::ScanRequest>()),
      state_(std::make_unique<v1::ReadState>()) {}

PagedScan::~PagedScan() = default;

void PagedScan::ReadPage(const v1::ScanRequest& request, CallInfo call) {
  call_ = std::move(call);
  admission_ = std::make_shared<JointAdmission>();
  if (request.header().shard_id() != 0 || request.has_slots()) {
    merge_.reset();
    std::vector<v1::PipelineOperation> messages(1);
    *messages.front().mutable_scan() = request;
    return Submit(std::move(messages));
  }
  *request_ = request;
  sharding::ScanBounds range{request.start_key(), request.end_key(), request.reverse()};
  if (!request.page_token().empty()) {
    absl::StatusOr<std::string> key =
        sharding::DecodePageToken(request.page_token(), FingerprintOf(request));
    if (!key.ok()) return OnDone(node::InvalidRequest(key.status()));
    (range.reverse ? range.to : range.from) = *std::move(key);
  }
  merge_.emplace(std::move(range), request.count_only(), LimitsOfPage());
  answers_ = 0;
  Run();
}

sharding::PageLimits PagedScan::LimitsOfPage() const {
  const kv::Limits& limits = codec_.limits();
  sharding::PageLimits page{.rows = limits.max_page_rows, .bytes = limits.max_page_bytes};
  if (request_->page_size() != 0) page.rows = std::min<uint64_t>(page.rows, request_->page_size());
  if (request_->limit() != 0) page.rows = std::min<uint64_t>(page.rows, request_->limit());
  if (request_->page_bytes() != 0) page.bytes = std::min(page.bytes, request_->page_bytes());
  return page;
}

void PagedScan::Send(std::vector<SlotRange> slot_ranges) {
  asked_ = std::move(slot_ranges);
  asked_range_ = merge_->range();
  const bool is_whole = asked_.front().HasAllSlots();
  const sharding::PageLimits per_shard =
      sharding::ShareOf(LimitsOfPage(), std::max(EstimatedShardCount(), asked_.size()));
  std::vector<v1::PipelineOperation> messages(asked_.size());
  for (size_t id = 0; id < asked_.size(); ++id) {
    messages[id].set_id(id);
    v1::ScanRequest& scan = *messages[id].mutable_scan();
    *scan.mutable_header() = request_->header();
    scan.set_start_key(asked_range_.from);
    scan.set_end_key(asked_range_.to);
    scan.set_consistency(request_->consistency());
    scan.set_reverse(request_->reverse());
    scan.set_keys_only(request_->keys_only());
    scan.set_count_only(request_->count_only());
    scan.set_page_size(static_cast<uint32_t>(per_shard.rows));
    scan.set_page_bytes(per_shard.bytes);
    EncodeSlotRange(asked_[id], scan.mutable_slots());
    if (is_whole) *scan.add_merge_slots() = scan.slots();
  }
  Submit(std::move(messages));
}

void PagedScan::Submit(std::vector<v1::PipelineOperation> messages) {
  call_.now = gateway_.clock().Now();
  if (auth() != nullptr) call_.principal = auth()->user();
  std::vector<ClientOperation> operations;
  operations.reserve(messages.size());
  for (v1::PipelineOperation& message : messages) {
    operations.emplace_back(codec_.Decode(message, call_)).joint = admission_;
  }
  gateway_.Submit(std::move(operations), shared_from_this());
}

void PagedScan::OnAnswer(ClientAnswer answer) {
  if (merge_.has_value() && (!is_running() || !ErrorOf(answer).ok())) {
    return OnAnswered(ErrorOf(answer));
  }
  v1::PipelineResult result;
  EncodeAnswer(std::move(answer), &result);
  if (!merge_.has_value()) return OnPage(std::move(result));
  TakeShardPage(asked_[result.id()], *result.mutable_scan());
  OnAnswered();
}

void PagedScan::TakeShardPage(const SlotRange& slots, v1::ScanResponse& answer) {
  sharding::ScanMerge::ShardPage page;
  for (const v1::SlotRange& merged : answer.merged_slots())
    page.merged_slots.push_back(SlotRangeOf(merged));
  if (page.merged_slots.empty()) {
    FLOTILLA_CHECK(answer.state().has_slots());
    page.slot_range = SlotRangeOf(answer.state().slots());
    LearnShard(page.slot_range);
  }
  page.rows.reserve(static_cast<size_t>(answer.rows_size()));
  for (v1::KeyValue& row : *answer.mutable_rows()) page.rows.push_back(RowOf(row));
  page.count = answer.count();
  if (!answer.resume_key().empty()) page.resume_key = std::move(*answer.mutable_resume_key());
  merge_->Take(slots, asked_range_, std::move(page));
  account().Release(account().held() - std::min(account().held(), merge_->held_bytes()));
  const uint64_t lag = answers_ == 0 ? 0 : state_->lag_ms();
  // Of the states of several shards, only the largest lag is meaningful for the merged page.
  if (answers_++ == 0) *state_ = answer.state();
  if (answers_ > 1) state_->Clear();
  state_->set_lag_ms(std::max<uint64_t>(lag, answer.state().lag_ms()));
}

void PagedScan::OnDone(const node::Error& error) {
  v1::PipelineResult result;
  if (error.ok()) {
    EncodeMergedPage(*result.mutable_scan());
  } else {
    EncodeError(error, Effect::kRead, result.mutable_error());
  }
  OnPage(std::move(result));
}

void PagedScan::EncodeMergedPage(v1::ScanResponse& page) {
  sharding::ScanMerge::Page merged = merge_->Merge();
  for (ScanRow& row : merged.rows) EncodeScanRow(std::move(row), page.add_rows());
  page.set_count(merged.count);
  if (merged.resume_key.has_value()) {
    page.set_next_page_token(
        sharding::EncodePageToken(FingerprintOf(*request_), *merged.resume_key));
    page.set_resume_key(*std::move(merged.resume_key));
  }
  *page.mutable_state() = *state_;
}

}  // namespace flotilla::server
