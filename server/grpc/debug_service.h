// flotilla.v1.DebugService on a node.
#ifndef FLOTILLA_SERVER_GRPC_DEBUG_SERVICE_H_
#define FLOTILLA_SERVER_GRPC_DEBUG_SERVICE_H_

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "server/access/guard.h"
#include "server/rpc/rpc_service.h"

namespace flotilla::server {

// The fields of GetDiagnosticsResponse.
struct Diagnostics {
  std::map<std::string, std::string> settings;
  std::string metrics;
  std::string log;
};

// The guard outlives the service. `diagnose` runs on the node's executor.
std::unique_ptr<RpcService> NewDebugService(Guard& guard, std::function<Diagnostics()> diagnose);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_GRPC_DEBUG_SERVICE_H_
