// Turns gRPC's text for a failed connection into words for people. Nodes and clients share it.
#ifndef FLOTILLA_BASE_NET_CONNECT_ERROR_H_
#define FLOTILLA_BASE_NET_CONNECT_ERROR_H_

#include <string>
#include <string_view>

namespace flotilla {

// Returns the text of any other error unchanged.
std::string ExplainConnectError(std::string_view grpc_message);

// These two take a message that contains an explanation.

// Whether the other side accepted the connection, and the handshake of TLS or HTTP/2 then failed.
bool IsHandshakeError(std::string_view message);
// Whether the other side has answered in another protocol than gRPC.
bool IsWrongPortError(std::string_view message);

}  // namespace flotilla

#endif  // FLOTILLA_BASE_NET_CONNECT_ERROR_H_
