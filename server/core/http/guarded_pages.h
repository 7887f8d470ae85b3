// The paths that ask for a user once access control is on.
#ifndef FLOTILLA_SERVER_CORE_HTTP_GUARDED_PAGES_H_
#define FLOTILLA_SERVER_CORE_HTTP_GUARDED_PAGES_H_

#include <functional>
#include <map>
#include <memory>
#include <string>

#include "server/core/http/http_message.h"
#include "server/core/http/login_tickets.h"

namespace flotilla::server {

// Runs on the node's executor, for a caller that was identified. The handler answers the
// caller's refusal, if there is one.
using GuardedHandler =
    std::function<void(HttpRequest, const std::shared_ptr<AuthContext>&, HttpResponder)>;

// An HttpHandler with one more argument, which may be null. It runs on the executor unless the
// login had to wait, and returns the responder to use from then on, or null if it has refused the
// request.
using GuardedPages =
    std::function<void(HttpRequest, CallerCredentials, HttpResponder,
                       std::function<HttpResponder(const std::string& user)> on_quick_login)>;

// While access control is off, `pages` are served even if the executor hangs. `handlers` are keyed
// by the beginning of their paths.
GuardedPages GuardPages(Guard& guard, Executor& executor,
                        std::shared_ptr<const LoginTickets> tickets,
                        std::map<std::string, HttpPage> pages,
                        std::map<std::string, GuardedHandler> handlers = {});

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_HTTP_GUARDED_PAGES_H_
