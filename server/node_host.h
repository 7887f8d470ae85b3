// Hosts a node in a process. This is the one place that wires up the real clock, disk, threads and
// network, and the ports for clients, peers and monitoring.
#ifndef FLOTILLA_SERVER_NODE_HOST_H_
#define FLOTILLA_SERVER_NODE_HOST_H_

#include <functional>
#include <memory>

#include "base/clock.h"
#include "base/metrics.h"
#include "server/config/server_options.h"
#include "server/process/failure.h"
#include "server/process/logging/json_logger.h"

namespace flotilla::server {

class NodeHost {
 public:
  // Reports a fatal error, such as a failed sync or a violated guarantee. Runs at most once, on any
  // thread.
  using OnFatal = std::function<void(const absl::Status&)>;

  // Binds all ports, then opens the data directory (blocking), then serves. `options` are valid. On
  // failure returns null, has changed nothing but perhaps created an empty directory, and says why
  // in `failure`. Logger and clock outlive the host.
  static std::unique_ptr<NodeHost> Start(const ServerOptions& options, Clock& clock,
                                         JsonLogger& logger, OnFatal on_fatal, Failure* failure);
  virtual ~NodeHost() = default;

  // Stops gracefully: fails health checks, refuses new requests, transfers leadership, answers
  // pending requests and closes the log. Blocks for up to about `limit`. Call it once, then end the
  // process.
  virtual void Stop(Duration limit) = 0;

  // Returns the options with the addresses that were actually bound.
  virtual const ServerOptions& options() const = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NODE_HOST_H_
