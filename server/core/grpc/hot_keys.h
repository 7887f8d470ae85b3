// DebugService.ListHotKeys: adds up the nodes' estimates for the keys that the caller may read.
#ifndef FLOTILLA_SERVER_CORE_GRPC_HOT_KEYS_H_
#define FLOTILLA_SERVER_CORE_GRPC_HOT_KEYS_H_

#include "server/core/gateway/gateway.h"
#include "server/core/grpc/relay.h"

namespace flotilla::v1 {
class ListHotKeysRequest;
class ListHotKeysResponse;
}  // namespace flotilla::v1

namespace flotilla::server {

// Runs on the node's executor. The gateway has a guard.
void ListHotKeys(Gateway& gateway, Relay& relay, const Relay::Caller& caller,
                 const v1::ListHotKeysRequest& request, v1::ListHotKeysResponse& response,
                 const FinishCall& finish);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_GRPC_HOT_KEYS_H_
