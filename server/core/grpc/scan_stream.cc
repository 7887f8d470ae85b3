#include "server/core/grpc/scan_stream.h"

#include <algorithm>
#include <utility>

#include "flotilla/v1/kv.pb.h"
#include "server/core/codec/grpc_status.h"
#include "server/core/gateway/paged_scan.h"
#include "server/core/grpc/admission.h"
#include "server/core/grpc/call_info.h"

namespace flotilla::server {

namespace {

// Lives while a page is read or written.
class ScanStream final : public PagedScan {
 public:
  ScanStream(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<StreamRpc> rpc)
      : PagedScan(gateway, codec, AuthContextOf(*rpc, gateway.guard(), CallLength::kStream)),
        info_(InfoOf(*rpc, gateway.clock())),
        rpc_(std::move(rpc)) {}

  void Start() {
    ReadKeysRequest(rpc_, &next_, auth()->shared_from_this(),
                    [this, self = shared_from_this()] { OnRequest(); });
  }

 private:
  void OnRequest() {
    if (const uint32_t timeout = next_.header().timeout_ms(); timeout != 0) {
      const MonoTime patience = info_.now + std::chrono::milliseconds(timeout);
      info_.deadline = std::min(info_.deadline, node::AnswerBy(patience, info_.now, kWayToCaller));
    }
    ReadNextPage();
  }

  void ReadNextPage() {
    auth()->Identify([this, self = shared_from_this()] { ReadPage(next_, info_); });
  }

  void OnPage(v1::PipelineResult result) override {
    if (result.has_error()) return EndCall(ToGrpcStatus(result.error()));
    page_ = std::move(*result.mutable_scan());
    rpc_->Write(page_, [this, self = shared_from_this()](bool ok) { OnWritten(ok); });
  }

  void OnWritten(bool ok) {
    account().Release(account().held());
    if (ok && PrepareNext()) return ReadNextPage();
    EndCall(ok ? grpc::Status::OK : grpc::Status::CANCELLED);
  }

  // Prepares the request for the next page. Returns false after the last page.
  bool PrepareNext() {
    next_.set_page_token(page_.next_page_token());
    const uint64_t rows = next_.count_only() ? page_.count() : page_.rows_size();
    if (next_.limit() != 0) {
      if (rows >= next_.limit()) return false;
      next_.set_limit(next_.limit() - rows);
    }
    return !page_.next_page_token().empty();
  }

  void EndCall(const grpc::Status& status) { std::exchange(rpc_, nullptr)->End(status); }

  CallInfo info_;
  std::shared_ptr<StreamRpc> rpc_;  // null once finished
  v1::ScanRequest next_;
  v1::ScanResponse page_;
};

}  // namespace

void StartScanStream(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<StreamRpc> rpc) {
  std::make_shared<ScanStream>(gateway, codec, std::move(rpc))->Start();
}

}  // namespace flotilla::server
