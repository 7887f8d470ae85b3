#include "server/core/grpc/snapshot_read_stream.h"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <variant>
#include <vector>

#include "flotilla/v1/kv.pb.h"
#include "flotilla/v1/snapshot.pb.h"
#include "kv/read.h"
#include "node/api/errors.h"
#include "node/api/retry_policy.h"
#include "server/core/codec/error_codec.h"
#include "server/core/codec/grpc_status.h"
#include "server/core/codec/message_parts.h"
#include "server/core/grpc/admission.h"
#include "server/core/grpc/call_info.h"

namespace flotilla::server {

namespace {

// Lives while a page is read or written.
class SnapshotStream final : public AnswerSink,
                             public std::enable_shared_from_this<SnapshotStream> {
 public:
  SnapshotStream(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<StreamRpc> rpc)
      : AnswerSink(gateway.budget(), AuthContextOf(*rpc, gateway.guard(), CallLength::kStream)),
        gateway_(gateway),
        codec_(codec),
        info_(InfoOf(*rpc, gateway.clock())),
        rpc_(std::move(rpc)) {}

  void Start() {
    ReadKeysRequest(rpc_, &request_, auth()->shared_from_this(),
                    [self = shared_from_this()] { self->OnRequest(); });
  }

 private:
  void OnRequest() {
    for (v1::SnapshotScanRequest::Range& range : *request_.mutable_ranges()) {
      ranges_.push_back(
          {std::move(*range.mutable_start_key()), std::move(*range.mutable_end_key())});
    }
    if (ranges_.empty()) ranges_.emplace_back();
    from_ = ranges_.front().from;
    ReadNextPage();
  }

  void ReadNextPage() {
    auth()->Identify([self = shared_from_this()] {
      std::vector<ClientOperation> operations;
      operations.push_back(self->NextOperation());
      self->gateway_.Submit(std::move(operations), self);
    });
  }

  ClientOperation NextOperation() {
    v1::PipelineOperation message;
    v1::ScanRequest& scan = *message.mutable_snapshot_scan();
    *scan.mutable_header() = request_.header();
    scan.set_start_key(from_);
    scan.set_end_key(ranges_[range_].to);
    scan.set_keys_only(request_.keys_only());
    scan.set_page_size(request_.page_size());
    info_.now = gateway_.clock().Now();
    info_.principal = auth()->user();
    ClientOperation operation = codec_.Decode(message, info_);
    const auto* const read = std::get_if<node::ReadRequest>(&operation.request);
    if (read == nullptr) return operation;
    if (!page_deadline_.has_value()) page_deadline_ = read->context.deadline;
    *operation.snapshot = {.snapshot = snapshot_, .has_more_ranges = range_ + 1 < ranges_.size()};
    if (snapshot_.view == 0) {
      const absl::Status valid =
          kv::Validate(kv::ReadRequest{.operation = kv::OpenSnapshot{ranges_}}, codec_.limits());
      if (!valid.ok()) operation.request = node::InvalidRequest(valid);
      operation.snapshot->ranges = ranges_;
    }
    return operation;
  }

  void OnAnswer(ClientAnswer answer) override {
    if (!ErrorOf(answer).ok()) return RetryOrFail(ErrorOf(answer));
    page_deadline_.reset();
    kv::ReadResult& result = std::get<node::ReadReply>(answer.reply).result;
    snapshot_ = {answer.context.view, std::move(result.covered_slots)};
    v1::SnapshotScanResponse page;
    page.set_range(static_cast<uint32_t>(range_));
    for (std::optional<kv::Row>& row : result.rows) EncodeRow(*std::move(row), page.add_rows());
    if (result.resume_key.has_value()) {
      from_ = *std::move(result.resume_key);
    } else if (++range_ < ranges_.size()) {
      from_ = ranges_[range_].from;
    }
    rpc_->Write(page, [self = shared_from_this()](bool ok) { self->OnWritten(ok); });
  }

  // The caller cannot resume a snapshot, so a rate limit or an overload only slows it down.
  void RetryOrFail(const node::Error& why) {
    using std::chrono::milliseconds;
    const MonoTime next =
        gateway_.clock().Now() +
        std::clamp<Duration>(why.retry_after, milliseconds(20), milliseconds(500));
    const bool may_retry =
        snapshot_.view != 0 && !rpc_->has_ended && next < page_deadline_ &&
        node::MayRetry(why, {.is_idempotent = true, .backs_off = true, .awaits_rate_limit = true});
    if (may_retry) {
      account().Release(account().held());
      gateway_.executor().PostAt(next, [self = shared_from_this()] { self->ReadNextPage(); });
      return;
    }
    v1::Error error;
    EncodeError(why, Effect::kRead, &error);
    EndCall(ToGrpcStatus(error));
  }

  void OnWritten(bool ok) {
    account().Release(account().held());
    if (ok && range_ < ranges_.size()) return ReadNextPage();
    EndCall(ok ? grpc::Status::OK : grpc::Status::CANCELLED);
  }

  void EndCall(const grpc::Status& status) {
    // The last page has ended the snapshot.
    if (range_ < ranges_.size()) gateway_.Drop(snapshot_);
    std::exchange(rpc_, nullptr)->End(status);
  }

  Gateway& gateway_;
  const RequestCodec& codec_;
  CallInfo info_;
  std::shared_ptr<StreamRpc> rpc_;  // null once finished
  v1::SnapshotScanRequest request_;
  std::vector<kv::KeySpan> ranges_;
  Snapshot snapshot_;
  // The next page begins in this range, at this key.
  size_t range_ = 0;
  std::string from_;
  std::optional<MonoTime> page_deadline_;  // for all attempts at that page
};

}  // namespace

void StartSnapshotStream(Gateway& gateway, const RequestCodec& codec,
                         std::shared_ptr<StreamRpc> rpc) {
  std::make_shared<SnapshotStream>(gateway, codec, std::move(rpc))->Start();
}

}  // namespace flotilla::server
