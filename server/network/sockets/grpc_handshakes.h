// Amends the TLS handshakes that gRPC makes on a node's ports, for which it has no settings.
//
//   - gRPC enables only the curve P-256. In TLS 1.2 that shuts out certificates with other curves.
//   - gRPC logs a failed handshake without the client's address, and often without the cause.
//   - gRPC tells the dialling node that a certificate failed its verification, but not why.
//
// OpenSSL's callbacks belong to the process, and so does the state behind these functions. Both are
// thread-safe.
#ifndef FLOTILLA_SERVER_NETWORK_SOCKETS_GRPC_HANDSHAKES_H_
#define FLOTILLA_SERVER_NETWORK_SOCKETS_GRPC_HANDSHAKES_H_

#include "base/logger.h"

namespace flotilla::server {

// Call this before gRPC sets up a port or dials with TLS. The logger outlives all such ports.
void AmendGrpcHandshakes(Logger& logger);

// Call this when a client has sent its first bytes, before gRPC gets the socket.
void NoteClientHello(int socket);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_SOCKETS_GRPC_HANDSHAKES_H_
