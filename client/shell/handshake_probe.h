// Finds out why the handshakes with a node fail. gRPC cannot tell: it reports "Socket closed" for a
// port that requires TLS, for a rejected client certificate, and for a proxy whose node is down.
// So the probe makes a connection of its own, on which it sends no request, password or token.
#ifndef FLOTILLA_CLIENT_SHELL_HANDSHAKE_PROBE_H_
#define FLOTILLA_CLIENT_SHELL_HANDSHAKE_PROBE_H_

#include <memory>
#include <optional>

#include "base/net/name_resolver.h"
#include "client/shell/login.h"
#include "flotilla/status.h"

namespace flotilla::client {

// For one thread. It never blocks, and ends within a second.
class HandshakeProbe {
 public:
  // `failure` is that of the last connection to `target`, and a handshake error.
  static std::unique_ptr<HandshakeProbe> Start(const DialTarget& target, const Login& login,
                                               const Status& failure);
  virtual ~HandshakeProbe() = default;

  // Returns nullopt while the probe is running. The result is OK unless a setting is certainly
  // wrong. Then it has reason::kHandshakeFailed, and names the cause and the next step.
  virtual std::optional<Status> Poll() = 0;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_HANDSHAKE_PROBE_H_
