// Ties what a peer says of itself to its certificate.
#ifndef FLOTILLA_SERVER_NETWORK_PEER_PEER_IDENTITY_H_
#define FLOTILLA_SERVER_NETWORK_PEER_PEER_IDENTITY_H_

#include <string_view>

#include "absl/status/status.h"

namespace grpc {
class AuthContext;
}  // namespace grpc

namespace flotilla::server {

// kPermissionDenied if the connection uses TLS, and its certificate is not that of any node.
absl::Status CheckIsNode(const grpc::AuthContext* connection);

// kPermissionDenied if the connection uses TLS, and its certificate is not that of the hello's
// node.
absl::Status CheckPeerIdentity(const grpc::AuthContext* connection, std::string_view hello);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_PEER_PEER_IDENTITY_H_
