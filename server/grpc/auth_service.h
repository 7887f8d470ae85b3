// flotilla.v1.AuthService on a node.
#ifndef FLOTILLA_SERVER_GRPC_AUTH_SERVICE_H_
#define FLOTILLA_SERVER_GRPC_AUTH_SERVICE_H_

#include <memory>

#include "server/access/policy_editor.h"
#include "server/rpc/rpc_service.h"

namespace flotilla::server {

// All outlive the service.
std::unique_ptr<RpcService> NewAuthService(Guard& guard, PolicyEditor& editor, Executor& executor);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_GRPC_AUTH_SERVICE_H_
