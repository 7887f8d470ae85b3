#include "tests/simulation/cluster/clients/streamed_scan.h"

#include <utility>
#include <vector>

#include "flotilla/v1/kv.pb.h"
#include "server/codec/reply_codec.h"

namespace flotilla::simulation {

void StreamedScan::AskForPage(const v1::ScanRequest& request, MonoTime now, Done done) {
  now_ = now;
  done_ = std::move(done);
  failed_ = !merged_.BeginPage(request).ok();
  failed_ ? done_(nullptr) : AskForMore();
}

void StreamedScan::AskForMore() {
  std::vector<v1::PipelineOperation> questions = merged_.Questions();
  if (questions.empty()) {
    v1::ScanResponse page;
    merged_.EndPage(&page);
    return done_(&page);
  }
  server::CallInfo call;
  call.now = now_;
  std::vector<server::ClientOperation> operations;
  operations.reserve(questions.size());
  for (v1::PipelineOperation& question : questions) {
    operations.push_back(codec_.Decode(question, call));
  }
  unanswered_ = operations.size();
  gateway_.Submit(std::move(operations), shared_from_this());
}

void StreamedScan::OnAnswer(server::ClientAnswer answer) {
  const uint64_t id = answer.context.id;
  account().Release(account().held());
  v1::PipelineResult result;
  EncodeAnswer(std::move(answer), &result);
  --unanswered_;
  failed_ = failed_ || result.has_error();
  if (!failed_) merged_.Take(id, std::move(*result.mutable_scan()));
  if (unanswered_ > 0) return;
  failed_ ? done_(nullptr) : AskForMore();
}

}  // namespace flotilla::simulation
