// A small HTTP server for operators. Idle or slow connections never block a probe: the server
// handles connections independently, and makes room for a new one when there are too many.
#ifndef FLOTILLA_SERVER_HTTP_HTTP_ENDPOINT_H_
#define FLOTILLA_SERVER_HTTP_HTTP_ENDPOINT_H_

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "server/access/auth_context.h"
#include "server/http/http_connection.h"
#include "server/http/http_message.h"
#include "server/net/listener.h"

namespace flotilla::server {

// Runs on the endpoint's thread; must not wait for long.
using HttpPage = std::function<HttpReply(const HttpQuery&)>;

// Answers a request from any thread: once, and once more after each HttpReply::ask_for_more. The
// function that it gets runs on the endpoint's thread.
using HttpResponder = std::function<void(std::function<HttpReply()> make_reply)>;
// Runs on the endpoint's thread, for every path that is not a probe's. If the request has an unread
// body, the answer HttpReply::Continue brings the request again with its body. Any other answer
// leaves the body unread.
using HttpHandler = std::function<void(HttpRequest, CallerCredentials, HttpResponder)>;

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

#endif  // FLOTILLA_SERVER_HTTP_HTTP_ENDPOINT_H_
