#include "server/core/http/guarded_pages.h"

#include <utility>

namespace flotilla::server {

namespace {

void Refuse(const node::Error& why, const HttpResponder& respond) {
  HttpReply reply{.status = 429, .body = why.message + "\n"};
  if (why.reason == node::Reason::kNotReady) reply.status = 503;
  if (why.reason == node::Reason::kUnauthenticated) {
    reply.status = 401;
    reply.headers["WWW-Authenticate"] = R"(Basic realm="Flotilla", charset="UTF-8")";
  }
  respond([reply] { return reply; });
}

void Show(const HttpPage& page, const HttpRequest& request, const HttpResponder& respond) {
  respond([page, reads = request.only_reads(), query = request.query] {
    return reads ? page(query) : HttpReply{.status = 405};
  });
}

}  // namespace

GuardedPages GuardPages(Guard& guard, Executor& executor,
                        std::shared_ptr<const LoginTickets> tickets,
                        std::map<std::string, HttpPage> pages,
                        std::map<std::string, GuardedHandler> handlers) {
  return [&guard, &executor, tickets = std::move(tickets), pages = std::move(pages),
          handlers = std::move(handlers)](
             HttpRequest request, CallerCredentials credentials, const HttpResponder& respond,
             std::function<HttpResponder(const std::string&)> on_quick_login) {
    GuardedHandler handle;
    for (const auto& [prefix, handler] : handlers) {
      if (request.path.starts_with(prefix)) handle = handler;
    }
    if (const auto page = pages.find(request.path); page != pages.end()) {
      if (guard.is_open()) return Show(page->second, request, respond);
      handle = [page](const HttpRequest& asked, const auto& auth, const HttpResponder& to) {
        if (!auth->is_logged_in()) return Refuse(auth->RefuseStatus(), to);
        Show(page->second, asked, to);
      };
    }
    if (handle == nullptr)
      return respond(
          [reads = request.only_reads()] { return HttpReply{.status = reads ? 404 : 405}; });
    executor.Post([&guard, tickets, handle, request = std::move(request),
                   credentials = std::move(credentials), respond,
                   on_quick_login = std::move(on_quick_login)]() mutable {
      tickets->Redeem(credentials);
      const auto auth = std::make_shared<AuthContext>(&guard, std::move(credentials));
      const auto has_waited = std::make_shared<bool>(false);
      auth->Identify([auth, handle, request = std::move(request), respond, has_waited,
                      on_quick_login = std::move(on_quick_login)]() mutable {
        HttpResponder to =
            *has_waited || on_quick_login == nullptr ? respond : on_quick_login(auth->user());
        if (to != nullptr) handle(std::move(request), auth, std::move(to));
      });
      *has_waited = true;
    });
  };
}

}  // namespace flotilla::server
