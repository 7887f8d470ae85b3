#include "server/ports.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace flotilla::server {
namespace {

Failure CannotListen(const char* port, const absl::Status& why) {
  return {.code = ExitCode::kAddress,
          .what = absl::StrCat("cannot serve ", port),
          .why = std::string(StdView(why.message())),
          .remedy = absl::StrCat("stop the process that uses the port, or choose another address "
                                 "with --listen-",
                                 port)};
}

Listener::Options ListenerOptions(const char* port, int descriptor_limit,
                                  MetricsRegistry& metrics) {
  const MetricLabels labels = {{"port", port}};
  return {.descriptor_limit = descriptor_limit,
          .accepted = &metrics.AddCounter("flotilla_connections_accepted_total",
                                          "Connections let in.", labels),
          .turned_away =
              &metrics.AddCounter("flotilla_connections_refused_total",
                                  "Connections closed at once: there are too many.", labels)};
}

}  // namespace

std::optional<Failure> BindPorts(const DescriptorBudget& budget, ServerOptions* options,
                                 MetricsRegistry& metrics, Logger& logger, Ports* ports) {
  auto clients =
      Listener::Listen(options->listen_client, ListenerOptions("client", budget.clients, metrics));
  if (!clients.ok()) return CannotListen("client", clients.status());
  auto peers =
      Listener::Listen(options->listen_peer, ListenerOptions("peer", budget.peers, metrics));
  if (!peers.ok()) return CannotListen("peer", peers.status());
  auto http = Listener::Listen(options->listen_http, ListenerOptions("http", budget.http, metrics));
  if (!http.ok()) return CannotListen("http", http.status());

  for (const auto* port : {&*clients, &*peers, &*http}) {
    for (const BoundSockets::Missing& missing : (*port)->missing()) {
      logger.Warning("address_not_served", {{"listen", FormatValue((*port)->address())},
                                            {"address", missing.address},
                                            {"why", missing.why}});
    }
  }
  options->listen_client = (*clients)->address();
  options->listen_peer = (*peers)->address();
  options->listen_http = (*http)->address();
  *ports = {*std::move(clients), *std::move(peers), HttpEndpoint::Create(*std::move(http))};
  return std::nullopt;
}

}  // namespace flotilla::server
