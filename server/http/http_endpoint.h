// A small HTTP server for metrics and health. Idle or slow connections never block a probe: the
// server handles connections independently and closes the oldest when there are too many.
#ifndef FLOTILLA_SERVER_HTTP_HTTP_ENDPOINT_H_
#define FLOTILLA_SERVER_HTTP_HTTP_ENDPOINT_H_

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "server/http/http_message.h"
#include "server/net/listener.h"

namespace flotilla::server {

// Runs on the endpoint's thread; must not wait for long.
using HttpPage = std::function<HttpReply(const HttpQuery&)>;

class HttpEndpoint {
 public:
  // Connections wait in the listener's backlog until Serve is called.
  static std::unique_ptr<HttpEndpoint> Create(std::unique_ptr<Listener> listener);
  virtual ~HttpEndpoint() = default;

  // The address that the listener bound.
  virtual const Address& address() const = 0;
  // Starts serving `pages`, which are keyed by path ("/metrics"). Call it once.
  virtual void Serve(std::map<std::string, HttpPage> pages) = 0;
  // Idempotent.
  virtual void Stop() = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_HTTP_HTTP_ENDPOINT_H_
