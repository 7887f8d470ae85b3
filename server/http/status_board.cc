#include "server/http/status_board.h"

#include <utility>

namespace flotilla::server {

StatusBoard::StatusBoard(node::Node& node, Executor& executor, Clock& clock,
                         std::function<void(bool ready)> on_ready)
    : node_(node), executor_(executor), clock_(clock), on_ready_(std::move(on_ready)) {}

void StatusBoard::LogWaits(Logger& logger, PeerFailures failures) {
  wait_log_.emplace(logger);
  peer_failures_ = std::move(failures);
}

void StatusBoard::Start() { Report(); }

void StatusBoard::Stop() {
  stopped_ = true;
  executor_.Cancel(timer_);
  Report();
}

void StatusBoard::Report() {
  auto report = std::make_shared<StatusReport>();
  report->status = node_.Status();
  report->ready = !stopped_ && node_.Ready() && knows_cluster_();
  report->when = clock_.Now();
  const bool ready = report->ready;
  if (stopped_) {
    report->wait = {"the node is stopping", ""};
  } else if (!ready) {
    report->wait = ExplainWait(report->status, knows_cluster_(), peer_failures_);
  }
  if (wait_log_.has_value()) wait_log_->Update(report->wait, report->when);
  {
    MutexLock lock(mu_);
    latest_ = std::move(report);
  }
  if (ready != std::exchange(ready_, ready)) on_ready_(ready);
  if (!stopped_) timer_ = executor_.PostAt(clock_.Now() + kInterval, [this] { Report(); });
}

std::shared_ptr<const StatusReport> StatusBoard::Latest() const {
  MutexLock lock(mu_);
  return latest_;
}

}  // namespace flotilla::server
