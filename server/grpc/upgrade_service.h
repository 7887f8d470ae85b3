// flotilla.v1.UpgradeService on a node.
#ifndef FLOTILLA_SERVER_GRPC_UPGRADE_SERVICE_H_
#define FLOTILLA_SERVER_GRPC_UPGRADE_SERVICE_H_

#include <memory>

#include "node/node.h"
#include "server/access/guard.h"
#include "server/rpc/rpc_service.h"

namespace flotilla::server {

// Both outlive the service.
std::unique_ptr<RpcService> NewUpgradeService(node::Node& node, Guard& guard);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_GRPC_UPGRADE_SERVICE_H_
