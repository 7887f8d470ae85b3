// Describes this node for the consoles: for its own, and through the peer port for the others'.
#ifndef FLOTILLA_SERVER_NETWORK_CONSOLE_REPORTER_H_
#define FLOTILLA_SERVER_NETWORK_CONSOLE_REPORTER_H_

#include <memory>
#include <string>

#include "server/core/gateway/gateway.h"
#include "server/core/grpc/cluster_service.h"
#include "server/core/watch/watch_hub.h"
#include "server/network/sockets/credentials.h"

namespace flotilla::console::v1 {
class NodeReport;
}  // namespace flotilla::console::v1

namespace flotilla::server {

// Lives on the node's executor.
class Reporter : public RpcService {
 public:
  // All references outlive the reporter.
  static std::unique_ptr<Reporter> Create(StatusService& status, Gateway& gateway,
                                          const WatchHub& hub,
                                          const CredentialsFactory& credentials,
                                          std::string http_address);

  virtual void Describe(console::v1::NodeReport& report) = 0;
  // Adds the newest slow requests, and nothing else.
  virtual void ListSlowRequests(size_t most, console::v1::NodeReport& report) const = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_CONSOLE_REPORTER_H_
