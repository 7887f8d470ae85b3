#include "server/grpc/scan_stream.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "flotilla/v1/kv.pb.h"
#include "node/api/errors.h"
#include "server/codec/error_codec.h"
#include "server/codec/grpc_status.h"
#include "server/codec/reply_codec.h"
#include "server/grpc/call_info.h"

namespace flotilla::server {

void ScanStream::Start(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<Rpc> rpc) {
  const std::shared_ptr<ScanStream> stream(new ScanStream(gateway, codec, std::move(rpc)));
  stream->auth()->Identify([stream] { stream->AskForPage(); });
}

ScanStream::ScanStream(Gateway& gateway, const RequestCodec& codec, std::shared_ptr<Rpc> rpc)
    : AnswerSink(gateway.budget(),
                 AuthContextOf(rpc->context, gateway.guard(), CallLength::kStream)),
      gateway_(gateway),
      codec_(codec),
      call_(InfoOf(rpc->context, gateway.clock())),
      rpc_(std::move(rpc)),
      request_(std::make_unique<v1::ScanRequest>(rpc_->request)),
      page_(std::make_unique<v1::ScanResponse>()) {
  if (const uint32_t timeout = request_->header().timeout_ms(); timeout != 0) {
    const MonoTime patience = call_.now + std::chrono::milliseconds(timeout);
    call_.deadline = std::min(call_.deadline, node::AnswerBy(patience, call_.now, kWayToCaller));
  }
  if (MergedScan::Serves(*request_)) merged_ = std::make_unique<MergedScan>(codec.limits());
}

void ScanStream::AskForPage() {
  admission_ = std::make_shared<JointAdmission>();
  if (merged_ == nullptr) {
    std::vector<v1::PipelineOperation> questions(1);
    *questions.front().mutable_scan() = *request_;
    return Submit(std::move(questions));
  }
  const absl::Status begun = merged_->BeginPage(*request_);
  if (!begun.ok()) {
    v1::Error refusal;
    EncodeError(node::InvalidRequest(begun), Effect::kRead, &refusal);
    return Finish(ToGrpcStatus(refusal));
  }
  AskForMore();
}

void ScanStream::AskForMore() {
  std::vector<v1::PipelineOperation> questions = merged_->Questions();
  if (!questions.empty()) return Submit(std::move(questions));
  merged_->EndPage(page_.get());
  WritePage();
}

void ScanStream::Submit(std::vector<v1::PipelineOperation> questions) {
  call_.now = gateway_.clock().Now();
  call_.principal = auth()->user();
  std::vector<ClientOperation> operations;
  operations.reserve(questions.size());
  for (v1::PipelineOperation& question : questions) {
    operations.emplace_back(codec_.Decode(question, call_)).joint = admission_;
  }
  unanswered_ = operations.size();
  gateway_.Submit(std::move(operations), shared_from_this());
}

void ScanStream::OnAnswer(ClientAnswer answer) {
  const uint64_t id = answer.context.id;
  v1::PipelineResult result;
  EncodeAnswer(std::move(answer), &result);
  --unanswered_;
  if (rpc_ == nullptr) return;
  if (result.has_error()) return Finish(ToGrpcStatus(result.error()));
  if (merged_ != nullptr) return TakePart(id, std::move(result));
  *page_ = std::move(*result.mutable_scan());
  WritePage();
}

void ScanStream::TakePart(uint64_t id, v1::PipelineResult result) {
  merged_->Take(id, std::move(*result.mutable_scan()));
  if (unanswered_ == 0) AskForMore();
}

void ScanStream::WritePage() {
  rpc_->Write(*page_, [self = shared_from_this()](bool ok) { self->OnWritten(ok); });
}

void ScanStream::Finish(const grpc::Status& status) {
  std::exchange(rpc_, nullptr)->Finish(status);
}

bool ScanStream::PrepareNext() {
  request_->set_page_token(page_->next_page_token());
  const uint64_t rows = request_->count_only() ? page_->count() : page_->rows_size();
  if (request_->limit() != 0) {
    if (rows >= request_->limit()) return false;
    request_->set_limit(request_->limit() - rows);
  }
  return !page_->next_page_token().empty();
}

void ScanStream::OnWritten(bool ok) {
  account().Release(account().held());
  if (ok && PrepareNext()) {
    return auth()->Identify([self = shared_from_this()] { self->AskForPage(); });
  }
  Finish(ok ? grpc::Status::OK : grpc::Status::CANCELLED);
}

}  // namespace flotilla::server
