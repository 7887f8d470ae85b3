// One port on which gRPC services are served. Clients and peers have one each.
#ifndef FLOTILLA_SERVER_NETWORK_SOCKETS_GRPC_ENDPOINT_H_
#define FLOTILLA_SERVER_NETWORK_SOCKETS_GRPC_ENDPOINT_H_

#include <cstddef>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "server/core/rpc/rpc_service.h"
#include "server/network/sockets/credentials.h"
#include "server/network/sockets/listener.h"

namespace flotilla::server {

class GrpcLoop;
class InputBudget;

class GrpcEndpoint {
 public:
  struct Options {
    Audience audience = Audience::kClients;
    size_t max_message_bytes = 16 << 20;
    // Outlives the endpoint. Null: the port has a budget of its own, for eight messages.
    InputBudget* budget = nullptr;
  };

  // Opens the port once everything behind it is ready. The services outlive the endpoint, and the
  // loop runs until then.
  static std::unique_ptr<GrpcEndpoint> Start(GrpcLoop& loop, std::unique_ptr<Listener> listener,
                                             CredentialsFactory& credentials,
                                             const std::vector<RpcService*>& services,
                                             const Options& options);
  virtual ~GrpcEndpoint() = default;

  // "host:port", as bound.
  virtual const Address& address() const = 0;
  // Takes no new calls, lets those under way finish for `limit`, then cancels them; returns when
  // the last is gone. Idempotent. Call it off the loop.
  virtual void Shutdown(Duration limit) = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_SOCKETS_GRPC_ENDPOINT_H_
