// The routes of the HTTP port besides its probes: the console, and all below /v1 (decision 31).
#ifndef FLOTILLA_SERVER_CORE_REST_HTTP_ROUTES_H_
#define FLOTILLA_SERVER_CORE_REST_HTTP_ROUTES_H_

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "server/core/codec/request_codec.h"
#include "server/core/gateway/gateway.h"
#include "server/core/http/guarded_pages.h"
#include "server/core/http/http_message.h"
#include "server/core/rest/watch_streams.h"

namespace flotilla::server {

// All outlive the endpoint. The gateway has a guard.
struct HttpBackends {
  Gateway& gateway;
  const RequestCodec& codec;
  WatchStreams& watches;
  std::shared_ptr<const LoginTickets> tickets;
};

struct HttpRouteOptions {
  bool serves_keys = true;
  std::string hosts{};         // as for KnownHosts
  size_t max_connections = 0;  // of the endpoint
  // These need a user once access control is on, and are served under any host name.
  std::map<std::string, HttpPage> pages{};
  // Null if the console is off. The paths of its handlers are then refused as disabled.
  std::function<std::optional<HttpReply>(const std::string& path)> console_file{};
  std::map<std::string, GuardedHandler> console_handlers{};
};

HttpHandler RouteHttp(const HttpRouteOptions& options, const HttpBackends& backends);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_REST_HTTP_ROUTES_H_
