// Says what a node that is not ready is waiting for. /readyz and the log show the same words.
#ifndef FLOTILLA_SERVER_NETWORK_HTTP_WAIT_LOG_H_
#define FLOTILLA_SERVER_NETWORK_HTTP_WAIT_LOG_H_

#include <chrono>
#include <functional>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/ids.h"
#include "base/logger.h"
#include "node/api/status.h"

namespace flotilla::server {

struct Wait {
  std::string why;
  std::string next_step;  // empty if nothing is wrong, as on a drained node
};

// Returns why a peer cannot be reached, or nothing if that is unknown.
using PeerFailures = std::function<std::string(NodeId peer)>;

// For a node that is not ready. `knows_users` is false while it cannot confirm the cluster's users.
Wait ExplainWait(const node::NodeStatus& status, bool knows_users, const PeerFailures& failures);

// Logs a wait that lasts, and repeats the line until the wait ends. For one thread.
class WaitLog {
 public:
  // An ordinary start or election is over by then. It is also the least time between two lines.
  static constexpr Duration kPatience = std::chrono::seconds(3);
  // The time after which an unchanged line is repeated.
  static constexpr Duration kRepeat = std::chrono::seconds(30);

  explicit WaitLog(Logger& logger) : logger_(logger) {}

  // Call this often. A wait without a next step ends the current one.
  void Update(const Wait& wait, MonoTime now);

 private:
  Logger& logger_;
  std::optional<MonoTime> began_at_;
  MonoTime logged_at_;
  std::string logged_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_HTTP_WAIT_LOG_H_
