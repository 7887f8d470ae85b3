#include "server/core/rest/http_routes.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "node/api/errors.h"
#include "server/core/http/browser_guard.h"
#include "server/core/http/guarded_pages.h"
#include "server/core/rest/json_reply.h"
#include "server/core/rest/key_call.h"
#include "server/core/rest/key_request.h"
#include "server/core/rest/watch_query.h"

namespace flotilla::server {

namespace {

bool IsAtOrBelow(std::string_view route, std::string_view path) {
  return path.starts_with(route) && (path.size() == route.size() || path[route.size()] == '/');
}

bool IsAboutKeys(std::string_view path) {
  return IsAtOrBelow(kKeysPath, path) || IsAtOrBelow(kWatchPath, path);
}

// Limits the requests of one kind that wait for the node, also after their callers have left, and
// with them the replies that the endpoint's thread makes between two probes. Thread-safe.
class Seats {
 public:
  explicit Seats(long count) : count_(count) {}

  bool is_unused() const { return seat_.use_count() == 1; }

  // Returns a responder that holds a seat until the reply is made. If all are taken, it refuses the
  // request and returns null.
  HttpResponder Take(bool is_write, const HttpResponder& respond) const {
    auto held = std::make_shared<std::shared_ptr<void>>(seat_);
    if (seat_.use_count() > count_ + 1) {
      respond([is_write] {
        return ErrorReply(
            ToHttpError(is_write, node::Overloaded("too many HTTP requests wait on this node")));
      });
      return nullptr;
    }
    // All copies of the responder let go before the caller can come again.
    return [held = std::move(held), respond](std::function<HttpReply()> make_reply) {
      respond([seat = std::move(*held), make = std::move(make_reply)] { return make(); });
    };
  }

 private:
  const long count_;
  const std::shared_ptr<void> seat_ = std::make_shared<char>();
};

// The same number of seats for each host or user. Only one thread may take them.
class SeatsByName {
 public:
  explicit SeatsByName(long each) : each_(each) {}

  HttpResponder Take(const std::string& name, bool is_write, const HttpResponder& respond) {
    if (!seats_.contains(name))
      std::erase_if(seats_, [](const auto& one) { return one.second.is_unused(); });
    return seats_.try_emplace(name, each_).first->second.Take(is_write, respond);
  }

 private:
  const long each_;
  std::map<std::string, Seats> seats_;
};

// Seats for requests whose password may have to wait for its check. One host cannot take them all,
// and with the streams they leave some of the port's connections free.
class LoginSeats {
 public:
  explicit LoginSeats(size_t connections)
      : per_host_(std::max(kLeastPerHost, static_cast<long>(connections / 4))) {}

  HttpResponder Take(const std::string& host, bool is_write, const HttpResponder& respond) {
    const HttpResponder seated = by_host_.Take(host, is_write, respond);
    return seated == nullptr ? nullptr : all_.Take(is_write, seated);
  }

 private:
  static constexpr long kLeastPerHost = 48;

  const long per_host_;
  const Seats all_{per_host_ * 3 / 2};
  SeatsByName by_host_{per_host_};
};

// `reserve` may be null.
HttpReply WithinBudget(HttpReply reply, AnswerBudget& budget, AnswerBudget* reserve) {
  if (CountInBudget(reply, budget) || (reserve != nullptr && CountInBudget(reply, *reserve)))
    return reply;
  HttpReply refusal = ErrorReply(NoRoomForReply());
  Confine(refusal);
  return refusal;
}

// Runs on the endpoint's thread.
class Routes {
 public:
  Routes(const HttpRouteOptions& options, Gateway& gateway, GuardedPages guarded)
      : options_(options),
        hosts_(options.hosts),
        guard_(*gateway.guard()),
        answers_(gateway.budget()),
        guarded_(std::move(guarded)),
        login_seats_(options.max_connections) {}

  void Serve(HttpRequest request, CallerCredentials credentials, const HttpResponder& respond) {
    std::optional<HttpReply> file;
    if (options_.console_file != nullptr) file = options_.console_file(request.path);
    const Seats* seats = &page_seats_;
    HttpResponder finish = Counting(request, respond);
    if (file.has_value() || request.path.starts_with("/v1/")) {
      seats = IsAboutKeys(request.path) ? &key_seats_ : &status_seats_;
      finish = Finishing(request, finish);
      std::optional<HttpError> refusal = RefuseForm(request);
      if (!refusal.has_value() && !file.has_value()) refusal = RefuseCall(request);
      if (refusal.has_value()) return finish([error = *refusal] { return ErrorReply(error); });
      if (file.has_value()) return finish([reply = *std::move(file)] { return reply; });
    } else if (!options_.pages.contains(request.path)) {
      // The refusal of an unknown path must not take a scraper's seat.
      return guarded_(std::move(request), std::move(credentials), respond, nullptr);
    }
    const bool is_write = !request.only_reads();
    if (credentials.user.empty() || guard_.is_open()) {
      if (const HttpResponder seated = seats->Take(is_write, finish)) {
        guarded_(std::move(request), std::move(credentials), seated,
                 [this, seats, is_write, seated](const std::string& user) {
                   return TakeSeatOfUser(seats, user, is_write, seated);
                 });
      }
    } else if (HttpResponder seated = login_seats_.Take(credentials.Host(), is_write, finish)) {
      // Logins that have waited keep these seats, because many of them may end at the same moment.
      guarded_(std::move(request), std::move(credentials), std::move(seated),
               [this, seats, is_write, finish](const std::string& user) {
                 const HttpResponder own = TakeSeatOfUser(seats, user, is_write, finish);
                 return own == nullptr ? nullptr : seats->Take(is_write, own);
               });
    }
  }

 private:
  // Runs on the node's executor, because only there is the user known.
  HttpResponder TakeSeatOfUser(const Seats* kind, const std::string& user, bool is_write,
                               const HttpResponder& respond) {
    return kind == &key_seats_ ? key_seats_by_user_.Take(user, is_write, respond) : respond;
  }

  std::optional<HttpError> RefuseForm(const HttpRequest& request) const {
    const bool is_write = !request.only_reads();
    if (!hosts_.Accepts(request.Header("host"))) {
      return Refusal(
          is_write, 421, "UNKNOWN_HOST",
          absl::StrCat("this node does not go by the name ", AbslView(request.Header("host")),
                       "; use its address, or add the name to --http.hosts"));
    }
    const bool changes_keys = IsAtOrBelow(kKeysPath, request.path) &&
                              (request.method == "PUT" || request.method == "DELETE");
    if (is_write && !changes_keys) {
      return Refusal(is_write, 405, "INVALID_REQUEST",
                     absl::StrCat("the methods here are ", MethodsOf(request)));
    }
    // A forgotten --data would otherwise empty the key.
    if (request.method == "PUT" && !request.is_chunked &&
        !request.headers.contains("content-length")) {
      return Refusal(is_write, 411, "INVALID_REQUEST",
                     "a put needs a body with a Content-Length; use curl --data-binary");
    }
    return std::nullopt;
  }

  // Any page may link to the console, but only the console may call the node.
  std::optional<HttpError> RefuseCall(const HttpRequest& request) const {
    const bool is_write = !request.only_reads();
    if (IsCrossOrigin(request))
      return Refusal(is_write, 403, "CROSS_ORIGIN", "pages of other origins may not call a node");
    if (IsAboutKeys(request.path)) {
      if (options_.serves_keys) return std::nullopt;
      return Refusal(is_write, 403, "DISABLED",
                     "this node serves no keys over HTTP; start it with --http.keys");
    }
    if (!options_.console_handlers.contains(request.path))
      return Refusal(is_write, 404, "UNKNOWN_PATH", "there is no such route");
    if (options_.console_file != nullptr) return std::nullopt;
    return Refusal(is_write, 403, "DISABLED", "this node runs with --http.console=false");
  }

  static const char* MethodsOf(const HttpRequest& request) {
    return IsAtOrBelow(kKeysPath, request.path) ? "GET, HEAD, PUT, DELETE" : "GET, HEAD";
  }

  // Returns a responder that counts its reply in the budget.
  HttpResponder Counting(const HttpRequest& request, const HttpResponder& respond) {
    // A watch counts its own parts, because it waits for room instead of failing.
    if (IsAtOrBelow(kWatchPath, request.path)) return respond;
    AnswerBudget* const reserve = IsAboutKeys(request.path) ? nullptr : &page_reserve_;
    return [budget = &answers_, reserve, respond](std::function<HttpReply()> make_reply) {
      respond([budget, reserve, make = std::move(make_reply)] {
        return WithinBudget(make(), *budget, reserve);
      });
    };
  }

  // Returns a responder that adds the headers that all replies share.
  static HttpResponder Finishing(const HttpRequest& request, const HttpResponder& respond) {
    // The console has a form of its own, which the browser's dialog for Basic would cover.
    const char* const challenge = request.headers.contains("x-requested-with")
                                      ? R"(Bearer realm="Flotilla")"
                                      : R"(Basic realm="Flotilla", charset="UTF-8")";
    return
        [challenge, methods = MethodsOf(request), respond](std::function<HttpReply()> make_reply) {
          respond([challenge, methods, make = std::move(make_reply)] {
            HttpReply reply = make();
            if (reply.status == 401) reply.headers["WWW-Authenticate"] = challenge;
            if (reply.status == 405) reply.headers["Allow"] = methods;
            Confine(reply);
            return reply;
          });
        };
  }

  const HttpRouteOptions options_;
  const KnownHosts hosts_;
  const Guard& guard_;
  AnswerBudget& answers_;
  // Operators need the metrics and the console most when unread keys have used up the budget.
  AnswerBudget page_reserve_{8 << 20};
  const GuardedPages guarded_;
  LoginSeats login_seats_;
  // Each kind has its own, so that callers of keys keep out neither operators nor scrapers.
  const Seats key_seats_{60};
  SeatsByName key_seats_by_user_{48};
  const Seats status_seats_{12};
  const Seats page_seats_{12};
};

}  // namespace

HttpHandler RouteHttp(const HttpRouteOptions& options, const HttpBackends& backends) {
  Gateway& gateway = backends.gateway;
  std::map<std::string, GuardedHandler> handlers = options.console_handlers;
  handlers.emplace(kKeysPath, KeysHandler(gateway, backends.codec));
  handlers.emplace(kWatchPath, std::bind_front(&WatchStreams::Open, &backends.watches));
  const auto routes =
      std::make_shared<Routes>(options, gateway,
                               GuardPages(*gateway.guard(), gateway.executor(), backends.tickets,
                                          options.pages, std::move(handlers)));
  return
      [routes](HttpRequest request, CallerCredentials credentials, const HttpResponder& respond) {
        routes->Serve(std::move(request), std::move(credentials), respond);
      };
}

}  // namespace flotilla::server
