// The sockets of one port, at every address that its host has: localhost is 127.0.0.1 and ::1.
#ifndef FLOTILLA_SERVER_NETWORK_SOCKETS_BOUND_SOCKETS_H_
#define FLOTILLA_SERVER_NETWORK_SOCKETS_BOUND_SOCKETS_H_

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "server/core/codec/value_text.h"
#include "server/network/sockets/descriptor.h"

namespace flotilla::server {

struct BoundSockets {
  struct Missing {
    std::string address;
    std::string why;
  };

  Address address;                  // with the port that was given for port 0
  std::vector<Descriptor> sockets;  // non-blocking; at least one
  std::vector<Missing> missing;     // addresses of the host that this machine does not have
};

// Errors: kAlreadyExists (the port is in use at one of the addresses), kPermissionDenied, kNotFound
// (no such host, or none of its addresses is this machine's), kInternal.
absl::StatusOr<BoundSockets> Listen(const Address& address);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_SOCKETS_BOUND_SOCKETS_H_
