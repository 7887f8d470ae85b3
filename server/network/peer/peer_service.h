// The listening half of the peer transport: other nodes' hellos and messages, on their way to the
// node.
#ifndef FLOTILLA_SERVER_NETWORK_PEER_PEER_SERVICE_H_
#define FLOTILLA_SERVER_NETWORK_PEER_PEER_SERVICE_H_

#include <memory>

#include "server/core/rpc/rpc_service.h"
#include "server/network/peer/peer_environment.h"

namespace flotilla::server {

// The environment outlives the service.
std::unique_ptr<RpcService> NewPeerService(PeerEnvironment& environment);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_PEER_PEER_SERVICE_H_
