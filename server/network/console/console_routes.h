// The routes below /v1 from which the console reads the cluster's state.
#ifndef FLOTILLA_SERVER_NETWORK_CONSOLE_CONSOLE_ROUTES_H_
#define FLOTILLA_SERVER_NETWORK_CONSOLE_CONSOLE_ROUTES_H_

#include <map>
#include <memory>
#include <string>

#include "server/config/server_options.h"
#include "server/core/grpc/relay.h"
#include "server/core/http/guarded_pages.h"
#include "server/core/rest/http_routes.h"
#include "server/network/console/reporter.h"
#include "server/network/console/survey.h"

namespace flotilla::server {

// Returns the handlers by path. The survey, the reporter and the relay outlive them.
std::map<std::string, GuardedHandler> ConsoleHandlers(const ServerOptions& options, Survey& survey,
                                                      Reporter& reporter, Relay& relay,
                                                      const HttpBackends& backends);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_CONSOLE_CONSOLE_ROUTES_H_
