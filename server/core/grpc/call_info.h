// Extracts the deadline, metadata and credentials of a gRPC call.
#ifndef FLOTILLA_SERVER_CORE_GRPC_CALL_INFO_H_
#define FLOTILLA_SERVER_CORE_GRPC_CALL_INFO_H_

#include <memory>

#include "base/clock.h"
#include "server/core/access/auth_context.h"
#include "server/core/codec/request_codec.h"
#include "server/core/rpc/server_calls.h"

namespace flotilla::server {

// Converts the deadline to the node's clock, leaving time for the answer to travel.
CallInfo InfoOf(const ServerCall& rpc, const Clock& clock);

// A stream may outlive the cluster's first user. A single call is spared the look at its
// credentials until there is one.
enum class CallLength { kSingle, kStream };
std::shared_ptr<AuthContext> AuthContextOf(const ServerCall& rpc, Guard* guard, CallLength length);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GRPC_CALL_INFO_H_
