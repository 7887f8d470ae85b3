// grpc.health.v1.Health, for the whole server and for each of its services. Our own because gRPC's
// never ends a Watch that is open when the server shuts down (seen with 1.51), and because its
// descriptor must be linked in for tools to call it.
#ifndef FLOTILLA_SERVER_CORE_GRPC_HEALTH_SERVICE_H_
#define FLOTILLA_SERVER_CORE_GRPC_HEALTH_SERVICE_H_

#include <memory>
#include <string>
#include <vector>

#include "server/core/rpc/rpc_service.h"

namespace flotilla::server {

// Lives on the loop.
class HealthService : public RpcService {
 public:
  // The name "" means the whole server. All services start as NOT_SERVING.
  static std::unique_ptr<HealthService> Create(std::vector<std::string> services);

  // Sets the status of all services and notifies the watchers.
  virtual void SetServing(bool serving) = 0;
  // Ends all watches. SetServing does nothing from now on.
  virtual void Stop() = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GRPC_HEALTH_SERVICE_H_
