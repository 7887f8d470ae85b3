// The paths that ask for a user once access control is on.
#ifndef FLOTILLA_SERVER_HTTP_GUARDED_PAGES_H_
#define FLOTILLA_SERVER_HTTP_GUARDED_PAGES_H_

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "server/http/http_endpoint.h"
#include "server/http/login_tickets.h"

namespace flotilla::server {

// Runs on the node's executor, for a caller that was identified. The handler answers the
// caller's refusal, if there is one.
using GuardedHandler =
    std::function<void(HttpRequest, const std::shared_ptr<AuthContext>&, HttpResponder)>;

// While access control is off, `pages` are served even if the executor hangs. `handlers` are keyed
// by the beginning of their paths.
HttpHandler GuardPages(Guard& guard, Executor& executor,
                       std::shared_ptr<const LoginTickets> tickets,
                       std::map<std::string, HttpPage> pages,
                       std::map<std::string, GuardedHandler> handlers = {});

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_HTTP_GUARDED_PAGES_H_
