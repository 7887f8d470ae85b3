// gRPC channels to other nodes: each with a TCP connection of its own, quick to give up.
#ifndef FLOTILLA_SERVER_NETWORK_PEER_PEER_DIALER_H_
#define FLOTILLA_SERVER_NETWORK_PEER_PEER_DIALER_H_

#include <memory>

#include "base/net/name_resolver.h"
#include "server/network/peer/peer_environment.h"

namespace grpc {
class Channel;
}  // namespace grpc

namespace flotilla::server {

// `target` must be resolved. With TLS it must prove to be `peer`, or any node if that is none.
// Thread-safe.
std::shared_ptr<grpc::Channel> DialPeer(PeerEnvironment& environment, const DialTarget& target,
                                        NodeId peer);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_PEER_PEER_DIALER_H_
