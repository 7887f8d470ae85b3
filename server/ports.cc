#include "server/ports.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"

namespace flotilla::server {
namespace {

Failure CannotListen(const char* door, const absl::Status& why) {
  return {.code = ExitCode::kAddress,
          .what = absl::StrCat("cannot serve ", door),
          .why = std::string(StdView(why.message())),
          .remedy = absl::StrCat("stop the process that uses the port, or choose another address "
                                 "with --listen-",
                                 door)};
}

Doorman::Options DoormanOptions(const char* door, int descriptor_limit, MetricsRegistry& metrics) {
  const MetricLabels labels = {{"port", door}};
  return {.descriptor_limit = descriptor_limit,
          .accepted = &metrics.AddCounter("flotilla_connections_accepted_total",
                                          "Connections let in.", labels),
          .turned_away =
              &metrics.AddCounter("flotilla_connections_refused_total",
                                  "Connections closed at once: there are too many.", labels)};
}

}  // namespace

std::optional<Failure> OpenDoors(const DescriptorBudget& budget, ServerOptions* options,
                                 MetricsRegistry& metrics, Logger& logger, Doors* doors) {
  auto clients =
      Doorman::Listen(options->listen_client, DoormanOptions("client", budget.clients, metrics));
  if (!clients.ok()) return CannotListen("client", clients.status());
  auto peers = Doorman::Listen(options->listen_peer, DoormanOptions("peer", budget.peers, metrics));
  if (!peers.ok()) return CannotListen("peer", peers.status());
  auto http = Doorman::Listen(options->listen_http, DoormanOptions("http", budget.http, metrics));
  if (!http.ok()) return CannotListen("http", http.status());

  for (const auto* door : {&*clients, &*peers, &*http}) {
    for (const Listeners::Missing& missing : (*door)->missing()) {
      logger.Warning("address_not_served", {{"listen", FormatValue((*door)->address())},
                                            {"address", missing.address},
                                            {"why", missing.why}});
    }
  }
  options->listen_client = (*clients)->address();
  options->listen_peer = (*peers)->address();
  options->listen_http = (*http)->address();
  *doors = {*std::move(clients), *std::move(peers), HttpEndpoint::Create(*std::move(http))};
  return std::nullopt;
}

}  // namespace flotilla::server
