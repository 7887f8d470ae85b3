#include "tests/simulation/cluster/clients/streamed_scan.h"

#include <utility>

#include "flotilla/v1/kv.pb.h"

namespace flotilla::simulation {

void StreamedScan::AskForPage(const v1::ScanRequest& request, MonoTime now, Done done) {
  done_ = std::move(done);
  // The timeout covers all rounds of the page.
  const MonoTime patience = now + std::chrono::milliseconds(request.header().timeout_ms());
  ReadPage(request, {.deadline = node::AnswerBy(patience, now, server::kWayToCaller)});
}

void StreamedScan::OnPage(v1::PipelineResult result) {
  account().Release(account().held());
  done_(result.has_error() ? nullptr : &result.scan());
}

}  // namespace flotilla::simulation
