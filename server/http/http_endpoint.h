// A small HTTP server for operators. Idle or slow connections never block a probe: the
// server handles connections independently and closes the oldest when there are too many.
#ifndef FLOTILLA_SERVER_HTTP_HTTP_ENDPOINT_H_
#define FLOTILLA_SERVER_HTTP_HTTP_ENDPOINT_H_

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "server/access/auth_context.h"
#include "server/http/http_message.h"
#include "server/net/credentials.h"
#include "server/net/listener.h"

namespace flotilla::server {

// Runs on the endpoint's thread; must not wait for long.
using HttpPage = std::function<HttpReply(const HttpQuery&)>;

// Answers a request, once, from any thread. The function that it gets runs on the endpoint's.
using HttpResponder = std::function<void(std::function<HttpReply()> make_reply)>;
// Runs on the endpoint's thread, for every path that is not a page's. It also gets the malformed
// requests, to refuse them in its own form.
using HttpHandler = std::function<void(HttpRequest, CallerCredentials, HttpResponder)>;

class HttpEndpoint {
 public:
  // Connections wait in the listener's backlog until Serve is called.
  static std::unique_ptr<HttpEndpoint> Create(std::unique_ptr<Listener> listener,
                                              const CredentialsFactory& credentials);
  virtual ~HttpEndpoint() = default;

  // The address that the listener bound.
  virtual const Address& address() const = 0;
  // Starts serving `pages`, which are open to all and keyed by path ("/livez"). Call it once.
  virtual void Serve(std::map<std::string, HttpPage> pages, HttpHandler others = nullptr) = 0;
  // Idempotent.
  virtual void Stop() = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_HTTP_HTTP_ENDPOINT_H_
