#include "server/network/http/status_board.h"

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
  TrackCatchingUp(*report);
  const bool ready = report->ready;
  // A report visits every replica, which would be much of an idle node's work.
  const Duration pause =
      kInterval * std::min<int64_t>(1 + std::ssize(report->status.replicas) / 64, 5);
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
  if (!stopped_) timer_ = executor_.PostAt(clock_.Now() + pause, [this] { Report(); });
}

// Later lags do not count, or one shard without a majority would take all its nodes out of service.
void StatusBoard::TrackCatchingUp(StatusReport& report) {
  if (!report.ready) return;
  std::map<ShardId, MonoTime> behind;
  const auto examine = [&](const node::ReplicaStatus& replica) {
    const bool counts = !catching_up_.has_value() || catching_up_->contains(replica.shard);
    if (!counts || !(replica.is_behind || replica.failed)) return;
    const bool is_stuck = replica.failed || replica.raft.leader.node.is_none();
    const MonoTime followed =
        is_stuck && catching_up_.has_value() ? catching_up_->at(replica.shard) : report.when;
    if (report.when - followed < kStuckAfter) behind[replica.shard] = followed;
  };
  for (const node::ReplicaStatus& replica : report.status.replicas) examine(replica);
  if (report.status.metadata.replica.has_value()) examine(*report.status.metadata.replica);
  report.catching_up = behind.size();
  catching_up_ = std::move(behind);
}

std::shared_ptr<const StatusReport> StatusBoard::Latest() const {
  MutexLock lock(mu_);
  return latest_;
}

}  // namespace flotilla::server
