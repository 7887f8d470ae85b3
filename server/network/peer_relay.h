// The relay of operators' calls, on gRPC channels to the other nodes' peer ports.
#ifndef FLOTILLA_SERVER_NETWORK_PEER_RELAY_H_
#define FLOTILLA_SERVER_NETWORK_PEER_RELAY_H_

#include <memory>

#include "node/node.h"
#include "server/core/access/guard.h"
#include "server/core/grpc/relay.h"
#include "server/network/peer/peer_environment.h"

namespace flotilla::server {

// All outlive the relay, which outlives the calls that `peers` counts.
std::unique_ptr<Relay> NewPeerRelay(node::Node& node, Guard& guard, PeerEnvironment& peers);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_PEER_RELAY_H_
