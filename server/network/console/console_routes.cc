#include "server/network/console/console_routes.h"

#include <chrono>
#include <functional>
#include <utility>
#include <vector>

#include "flotilla/console/v1/report.pb.h"
#include "server/core/codec/cluster_codec.h"
#include "server/core/rest/json_reply.h"
#include "server/network/console/listings.h"
#include "server/network/console/status_json.h"

namespace flotilla::server {

namespace {

// Wraps a handler that any user may call.
GuardedHandler ForUsers(std::function<void(const AuthContext&, const HttpResponder&)> handle) {
  return [handle = std::move(handle)](const HttpRequest&, const std::shared_ptr<AuthContext>& auth,
                                      const HttpResponder& respond) {
    if (auth->is_logged_in()) return handle(*auth, respond);
    respond([error = ToHttpError(false, auth->RefuseStatus())] { return ErrorReply(error); });
  };
}

// Wraps a handler whose reply names keys. Without --http.keys, the port may be open to people who
// must not learn them.
GuardedHandler NamingKeys(const ServerOptions& options, GuardedHandler handle) {
  if (options.http_keys) return handle;
  return [](const HttpRequest&, const std::shared_ptr<AuthContext>&, const HttpResponder& respond) {
    respond([] {
      return ErrorReply(Refusal(false, 403, "DISABLED",
                                "this node names no keys over HTTP; start it with --http.keys"));
    });
  };
}

// What a new node shows while it cannot tell who is a user.
std::vector<NodeAnswer> PublicAnswerOf(Reporter& reporter) {
  console::v1::NodeReport whole;
  reporter.Describe(whole);
  KeepOnlyPublic(whole.mutable_status());
  const auto report = std::make_shared<console::v1::NodeReport>();
  *report->mutable_status() = whole.status();
  return {{whole.status().node_id(), whole.status().nodes(0).client_address(), report, ""}};
}

GuardedHandler ClusterHandler(Survey& survey, Reporter& reporter,
                              std::shared_ptr<const LoginTickets> tickets, bool serves_keys) {
  return [&survey, &reporter, tickets = std::move(tickets), serves_keys](
             const HttpRequest& request, const std::shared_ptr<AuthContext>& auth,
             const HttpResponder& respond) {
    if (!auth->refusal().ok()) {
      return respond([error = ToHttpError(false, auth->refusal())] { return ErrorReply(error); });
    }
    if (!auth->is_logged_in()) {
      return respond([answers = PublicAnswerOf(reporter), serves_keys] {
        return JsonReply(ClusterJson(answers, {.serves_keys = serves_keys}));
      });
    }
    // Only the console gets a ticket, so that the output of curl holds no credential.
    const bool is_console = request.Header("x-requested-with") == "console";
    const Viewer viewer{auth->user(), serves_keys, is_console ? tickets->Issue(*auth) : ""};
    survey.Take([viewer, respond](const Survey::Answers& answers) {
      respond([viewer, answers] { return JsonReply(ClusterJson(*answers, viewer)); });
    });
  };
}

GuardedHandler SlowRequestsHandler(const Reporter& reporter, const ServerOptions& options) {
  const double threshold =
      std::chrono::duration<double, std::milli>(options.core.gateway.slow_request).count();
  return ForUsers([&reporter, threshold, node_id = options.node_id](const AuthContext&,
                                                                    const HttpResponder& respond) {
    const auto report = std::make_shared<console::v1::NodeReport>();
    reporter.ListSlowRequests(SlowRequests::kKept, *report);
    respond([=] { return JsonReply(SlowRequestsJson(node_id, threshold, *report)); });
  });
}

}  // namespace

std::map<std::string, GuardedHandler> ConsoleHandlers(const ServerOptions& options, Survey& survey,
                                                      Reporter& reporter, Relay& relay,
                                                      const HttpBackends& backends) {
  return {{"/v1/cluster", ClusterHandler(survey, reporter, backends.tickets, options.http_keys)},
          {"/v1/coordination", NamingKeys(options, CoordinationHandler(relay, backends.gateway))},
          {"/v1/hot-keys", NamingKeys(options, HotKeysHandler(relay))},
          {"/v1/slow-requests", SlowRequestsHandler(reporter, options)}};
}

}  // namespace flotilla::server
