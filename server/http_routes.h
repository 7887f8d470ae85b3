// The routes of the HTTP port besides its probes: the console, and all below /v1 (decision 31).
#ifndef FLOTILLA_SERVER_HTTP_ROUTES_H_
#define FLOTILLA_SERVER_HTTP_ROUTES_H_

#include <map>
#include <string>

#include "server/codec/request_codec.h"
#include "server/config/server_options.h"
#include "server/console/survey.h"
#include "server/gateway/gateway.h"
#include "server/http/http_endpoint.h"
#include "server/rest/watch_streams.h"

namespace flotilla::server {

// All outlive the endpoint. The gateway has a guard.
struct HttpBackends {
  Gateway& gateway;
  const RequestCodec& codec;
  WatchStreams& watches;
  Reporter& reporter;
  Survey& survey;
  size_t max_connections = 0;  // of the endpoint
};

// `pages` need a user once access control is on, and are served under any host name.
HttpHandler RouteHttp(const ServerOptions& options, const HttpBackends& backends,
                      std::map<std::string, HttpPage> pages);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_HTTP_ROUTES_H_
