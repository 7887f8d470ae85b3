// flotilla.v1.ClusterService on a node.
#ifndef FLOTILLA_SERVER_CORE_GRPC_CLUSTER_SERVICE_H_
#define FLOTILLA_SERVER_CORE_GRPC_CLUSTER_SERVICE_H_

#include <functional>
#include <memory>
#include <string>

#include "base/net/name_resolver.h"
#include "node/node.h"
#include "server/core/access/guard.h"
#include "server/core/rpc/rpc_service.h"

namespace flotilla::v1 {
class GetClusterStatusResponse;
}  // namespace flotilla::v1

namespace flotilla::server {

class Relay;

class StatusService : public RpcService {
 public:
  // Gives what GetClusterStatus would answer. Call it on the executor.
  virtual void Describe(v1::GetClusterStatusResponse& status) = 0;
};

// Adds what only the process knows to a status, such as its resources. Runs on the executor.
using DescribeHost = std::function<void(v1::GetClusterStatusResponse& status)>;

// All outlive the service. Without a guard, everyone may do everything. Without a relay,
// the node answers every call itself.
std::unique_ptr<StatusService> NewClusterService(node::Node& node, Guard* guard, Relay* relay,
                                                 NameResolver& names, std::string server_version,
                                                 DescribeHost describe_host = nullptr);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GRPC_CLUSTER_SERVICE_H_
