// flotilla.v1.ClusterService on a node.
#ifndef FLOTILLA_SERVER_API_CLUSTER_SERVICE_H_
#define FLOTILLA_SERVER_API_CLUSTER_SERVICE_H_

#include <memory>
#include <string>

#include "base/name_resolver.h"
#include "node/api/authorizer.h"
#include "node/node.h"
#include "server/rpc/rpc_service.h"

namespace flotilla::server {

// All outlive the service.
std::unique_ptr<RpcService> NewClusterService(node::Node& node, node::Authorizer& authorizer,
                                              NameResolver& names, std::string server_version);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_API_CLUSTER_SERVICE_H_
