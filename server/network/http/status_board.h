// Keeps the node's latest status for threads that must not wait for its executor. HTTP pages and
// health checks thus answer even when the node hangs, and report the hang.
#ifndef FLOTILLA_SERVER_NETWORK_HTTP_STATUS_BOARD_H_
#define FLOTILLA_SERVER_NETWORK_HTTP_STATUS_BOARD_H_

#include <functional>
#include <map>
#include <memory>
#include <optional>

#include "absl/base/thread_annotations.h"
#include "base/clock.h"
#include "base/executor.h"
#include "base/mutex.h"
#include "node/node.h"
#include "server/network/http/wait_log.h"

namespace flotilla::server {

struct StatusReport {
  node::NodeStatus status;
  bool ready = false;
  Wait wait;  // empty while ready
  // The replicas with which the node first became ready, and that have not caught up since.
  size_t catching_up = 0;
  MonoTime when;
};

class StatusBoard {
 public:
  static constexpr Duration kInterval = std::chrono::milliseconds(100);
  // A replica that has failed or has no leader for this long no longer counts as catching up.
  static constexpr Duration kStuckAfter = std::chrono::seconds(15);

  // All outlive the board. `on_ready` runs on the executor whenever readiness changed; at first it
  // is false.
  StatusBoard(node::Node& node, Executor& executor, Clock& clock,
              std::function<void(bool ready)> on_ready);

  // Adds a condition of readiness, which runs on the executor. Call it before Start.
  void Require(std::function<bool()> knows_cluster) { knows_cluster_ = std::move(knows_cluster); }
  // Logs what the node waits for while it is not ready. Call it before Start.
  void LogWaits(Logger& logger, PeerFailures failures);
  // Publishes a report now and every kInterval. Call it on the executor.
  void Start();
  // Marks the node as permanently not ready. Call it on the executor.
  void Stop();

  // From any thread; null before Start.
  std::shared_ptr<const StatusReport> Latest() const;
  Duration AgeOf(const StatusReport& report) const { return clock_.Now() - report.when; }

 private:
  void Report();
  void TrackCatchingUp(StatusReport& report);

  node::Node& node_;
  Executor& executor_;
  Clock& clock_;
  const std::function<void(bool ready)> on_ready_;
  std::function<bool()> knows_cluster_ = [] { return true; };
  PeerFailures peer_failures_;
  std::optional<WaitLog> wait_log_;
  // When each of these replicas last had a leader. Unset until the node is ready; only shrinks.
  std::optional<std::map<ShardId, MonoTime>> catching_up_;
  bool ready_ = false;
  bool stopped_ = false;
  TimerId timer_ = 0;

  mutable Mutex mu_;
  std::shared_ptr<const StatusReport> latest_ ABSL_GUARDED_BY(mu_);
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_HTTP_STATUS_BOARD_H_
