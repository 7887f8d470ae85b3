// A small HTTP server for operators. Idle or slow connections never block a probe: the server
// handles connections independently, and makes room for a new one when there are too many.
#ifndef FLOTILLA_SERVER_NETWORK_HTTP_HTTP_ENDPOINT_H_
#define FLOTILLA_SERVER_NETWORK_HTTP_HTTP_ENDPOINT_H_

#include <map>
#include <memory>
#include <string>

#include "server/core/access/auth_context.h"
#include "server/core/http/http_message.h"
#include "server/network/http/http_connection.h"
#include "server/network/sockets/listener.h"

namespace flotilla::server {

class HttpEndpoint {
 public:
  // The descriptors [from, to) that are set aside for this port. Their number decides how many
  // connections it keeps, but it keeps at least 64. Half of them may carry bodies that go on.
  struct DescriptorRange {
    int from = 0;
    int to = 0;
  };

  // Connections wait in the listener's backlog until Serve is called.
  static std::unique_ptr<HttpEndpoint> Create(std::unique_ptr<Listener> listener,
                                              HttpConnection::Environment environment,
                                              DescriptorRange descriptors);
  virtual ~HttpEndpoint() = default;

  // The address that the listener bound.
  virtual const Address& address() const = 0;
  virtual size_t max_connections() const = 0;
  // Starts serving. `probes` are keyed by path ("/livez"), and need neither a user nor a client
  // certificate. Call it once.
  virtual void Serve(std::map<std::string, HttpPage> probes, HttpHandler others) = 0;
  // Gives the requests under way up to a second for their replies. Idempotent.
  virtual void Stop() = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_HTTP_HTTP_ENDPOINT_H_
