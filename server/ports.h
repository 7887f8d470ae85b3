// The ports of a node, bound before anything else happens, so that a port in use is found out
// before the data directory is touched.
#ifndef FLOTILLA_SERVER_PORTS_H_
#define FLOTILLA_SERVER_PORTS_H_

#include <memory>
#include <optional>

#include "base/logger.h"
#include "base/metrics.h"
#include "server/config/server_options.h"
#include "server/network/sockets/listener.h"
#include "server/process/descriptor_budget.h"
#include "server/process/failure.h"

namespace flotilla::server {

struct Ports {
  std::unique_ptr<Listener> clients;
  std::unique_ptr<Listener> peers;
  std::unique_ptr<Listener> http;
  std::unique_ptr<Listener> redis;          // may be null
  std::unique_ptr<Listener> redis_cluster;  // may be null, and is if `redis` is
  const Counter* redis_refusals = nullptr;  // on both
};

// Binds, and writes the bound addresses into `options`.
std::optional<Failure> BindPorts(const DescriptorBudget& budget, ServerOptions* options,
                                 MetricsRegistry& metrics, Logger& logger, Ports* ports);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PORTS_H_
