#include "server/ports.h"

#include <string>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/status_macros.h"
#include "server/network/redis_endpoint.h"

namespace flotilla::server {
namespace {

Failure CannotListen(const char* port, const absl::Status& why) {
  const char* const remedy = absl::IsNotFound(why) ? "wait until this machine has the address"
                                                   : "stop the process that uses the port";
  return {.code = ExitCode::kAddress,
          .what = absl::StrCat("cannot serve ", port),
          .why = std::string(StdView(why.message())),
          .remedy = absl::StrCat(remedy, ", or choose another address with --listen-", port)};
}

Listener::Options ListenerOptions(const char* port, int descriptor_limit,
                                  const ServerOptions& options, MetricsRegistry& metrics) {
  const MetricLabels labels = {{"port", port}};
  return {
      .descriptor_limit = descriptor_limit,
      .accepted =
          &metrics.AddCounter("flotilla_connections_accepted_total", "Connections let in.", labels),
      .turned_away = &metrics.AddCounter("flotilla_connections_refused_total",
                                         "Connections closed at once: there are too many.", labels),
      .dead_host_timeout = options.dead_host_timeout};
}

// Clients remember the port, so it must be the same after a restart. The range lies above Linux's
// ephemeral ports, and far from the neighbours of `redis_port`, which other nodes may need.
uint16_t ClusterPortFor(uint16_t redis_port) { return 61000 + redis_port % 4500; }

// Unless it is asked for, this port opens only where no firewall or port mapping can be in the way.
std::optional<Failure> BindRedisCluster(const Listener::Options& listener_options,
                                        ServerOptions* options, Logger& logger, Ports* ports) {
  const Address& first = options->listen_redis;
  Address& second = options->listen_redis_cluster;
  const bool is_asked = !second.empty();
  const bool is_local = IsLoopback(first) && options->advertise_redis.empty();
  if (!is_asked && (!is_local || options->core.redis_redirect)) return std::nullopt;
  auto listener = Listener::Listen(
      is_asked ? second : Address{first.host, ClusterPortFor(first.port)}, listener_options);
  if (!listener.ok() && is_asked) return CannotListen("redis-cluster", listener.status());
  if (!listener.ok()) listener = Listener::Listen({first.host, 0}, listener_options);
  if (listener.ok()) {
    ports->redis_cluster = *std::move(listener);
    second = ports->redis_cluster->address();
  } else {
    logger.Warning("redis_not_served", {{"why", StdView(listener.status().message())}});
  }
  return std::nullopt;
}

// A port that nobody has asked for stays on loopback, and never keeps the node from starting.
std::optional<Failure> BindRedis(const Listener::Options& listener_options, ServerOptions* options,
                                 Logger& logger, Ports* ports) {
  const bool is_asked = !options->listen_redis.empty();
  const Address& client = options->listen_client;
  const bool is_usual = IsLoopback(client) && client.port == ServerOptions().listen_client.port;
  if (options->redis_enabled && (is_asked || is_usual)) {
    auto redis = Listener::Listen(is_asked ? options->listen_redis : Address{client.host, 6173},
                                  listener_options);
    if (redis.ok()) {
      ports->redis = *std::move(redis);
      options->listen_redis = ports->redis->address();
      return BindRedisCluster(listener_options, options, logger, ports);
    }
    if (is_asked) return CannotListen("redis", redis.status());
    logger.Warning("redis_not_served", {{"why", StdView(redis.status().message())}});
  }
  options->listen_redis = options->advertise_redis = {};
  options->listen_redis_cluster = options->advertise_redis_cluster = {};
  return std::nullopt;
}

}  // namespace

std::optional<Failure> BindPorts(const DescriptorBudget& budget, ServerOptions* options,
                                 MetricsRegistry& metrics, Logger& logger, Ports* ports) {
  auto clients = Listener::Listen(options->listen_client,
                                  ListenerOptions("client", budget.clients, *options, metrics));
  if (!clients.ok()) return CannotListen("client", clients.status());
  auto peers = Listener::Listen(options->listen_peer,
                                ListenerOptions("peer", budget.peers, *options, metrics));
  if (!peers.ok()) return CannotListen("peer", peers.status());
  auto http = Listener::Listen(options->listen_http,
                               ListenerOptions("http", budget.http, *options, metrics));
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
  *ports = {*std::move(clients), *std::move(peers), *std::move(http)};
  Listener::Options of_redis = ListenerOptions("redis", budget.redis, *options, metrics);
  of_redis.refusal = RedisEndpoint::kTooManyClients;
  ports->redis_refusals = of_redis.turned_away;
  return BindRedis(of_redis, options, logger, ports);
}

}  // namespace flotilla::server
