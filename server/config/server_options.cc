#include "server/config/server_options.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "base/net/address_text.h"
#include "base/status_macros.h"
#include "base/utf8.h"
#include "sharding/cluster_settings.h"
#include "sharding/slot.h"
#include "storage/wal/log_format.h"

namespace flotilla::server {
namespace {

using sharding::kMaxReplicas;
constexpr ByteSize kMaxKey{sharding::kMaxKeyBytes};
constexpr ByteSize kMaxValue{sharding::kMaxValueBytes};
constexpr ByteSize kMaxCommand{sharding::kMaxCommandBytes};
constexpr ByteSize kMaxMessage{16 << 20};
// The smallest size at which the log can begin a new segment file.
constexpr ByteSize kLeastLogSegment{3 * storage::kLogBlockBytes};
// Room in a message for framing and whatever accompanies one large command or answer.
constexpr ByteSize kMessageRest{2 << 20};
constexpr uint64_t kMaxWeight = 1'000'000;

bool IsWildcard(const Address& address) {
  return address.host == "0.0.0.0" || address.host == "::";
}

struct Port {
  const char* name;
  const Address& listen;
  const Address& advertise;
};
std::vector<Port> PortsOf(const ServerOptions& options) {
  std::vector<Port> ports = {Port{"client", options.listen_client, options.advertise_client},
                             Port{"peer", options.listen_peer, options.advertise_peer},
                             Port{"http", options.listen_http, options.advertise_http}};
  if (options.redis_enabled && !options.listen_redis.empty())
    ports.push_back({"redis", options.listen_redis, options.advertise_redis});
  if (options.redis_enabled && !options.listen_redis_cluster.empty()) {
    const Address& own = options.advertise_redis_cluster;
    ports.push_back({"redis-cluster", options.listen_redis_cluster,
                     own.empty() ? options.advertise_redis : own});
  }
  return ports;
}

bool IsExposed(const Port& port, const ServerOptions& options) {
  const TlsMode closed_from =
      &port.listen == &options.listen_peer ? TlsMode::kPeers : TlsMode::kRequire;
  return !IsLoopback(port.listen) && (!UsesTls(options) || options.tls_mode < closed_from);
}

absl::Status ValidateSecurity(const ServerOptions& options) {
  const bool names_all =
      !options.tls_ca.empty() && !options.tls_cert.empty() && !options.tls_key.empty();
  const bool is_wanted =
      UsesTls(options) || options.tls_require_client_cert || options.tls_mode != TlsMode::kRequire;
  if (is_wanted && options.tls_dir.empty() && !names_all) {
    return absl::InvalidArgumentError("TLS needs tls.dir, or all of tls.ca, tls.cert and tls.key");
  }
  if (options.tls_require_client_cert && options.tls_mode != TlsMode::kRequire &&
      !options.insecure) {
    return absl::InvalidArgumentError(
        "tls.require-client-cert can be bypassed while tls.mode allows plain text; pass "
        "--insecure to accept that");
  }
  if (options.http_hosts.find_first_of(":/*") != std::string::npos) {
    return absl::InvalidArgumentError(
        "http.hosts takes plain names, like db.example.org, without scheme, port or wildcard");
  }
  if (options.core.access_max_age < std::chrono::seconds(1)) {
    return absl::InvalidArgumentError("access.max-age must be at least 1s");
  }
  return absl::OkStatus();
}

absl::Status ValidatePorts(const ServerOptions& options) {
  if (!options.listen_redis_cluster.empty() && options.listen_redis.empty()) {
    return absl::InvalidArgumentError("listen-redis-cluster needs listen-redis");
  }
  if (!options.advertise_redis_cluster.empty() && options.listen_redis_cluster.empty()) {
    return absl::InvalidArgumentError("advertise-redis-cluster needs listen-redis-cluster");
  }
  for (const Port& port : PortsOf(options)) {
    if (IsExposed(port, options) && !options.insecure) {
      return absl::InvalidArgumentError(absl::StrCat(
          "listen-", port.name, " ", FormatValue(port.listen),
          " is open to the network, without encryption or access control; pass --insecure to "
          "accept that, or require TLS with --tls.dir (docs/security.md)"));
    }
    if (IsWildcard(port.listen) && port.advertise.empty()) {
      return absl::InvalidArgumentError(absl::StrCat(
          "listen-", port.name, " ", FormatValue(port.listen),
          " is a wildcard, to which others cannot connect; set --advertise-", port.name));
    }
    for (const Port& other : PortsOf(options)) {
      if (&port.listen != &other.listen && port.listen.port != 0 && port.listen == other.listen) {
        return absl::InvalidArgumentError(absl::StrCat("listen-", port.name, " and listen-",
                                                       other.name, " are both ",
                                                       FormatValue(port.listen)));
      }
    }
  }
  return absl::OkStatus();
}

absl::Status ValidateCluster(const ServerOptions& options) {
  if (options.node_id == 0) {
    return absl::InvalidArgumentError(
        "node-id is needed: a number from 1 that no other node has ever had");
  }
  if (options.node.data_dir.empty()) {
    return absl::InvalidArgumentError(
        "data-dir is needed: the directory that holds this node's data");
  }
  if (options.initial_nodes > 1 && options.join.empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("initial-nodes is ", options.initial_nodes,
                     ", but join is empty; list the peer addresses of all initial nodes"));
  }
  if (options.shards < 1 || options.shards > sharding::kSlotCount) {
    return absl::InvalidArgumentError(absl::StrCat("shards is ", options.shards,
                                                   "; it must be from 1 to ", sharding::kSlotCount,
                                                   ", the number of slots"));
  }
  if (options.replicas < 1 || options.replicas > kMaxReplicas) {
    return absl::InvalidArgumentError(
        absl::StrCat("replicas is ", options.replicas, "; it must be from 1 to ", kMaxReplicas));
  }
  if (!IsUtf8(options.node.zone)) {
    return absl::InvalidArgumentError("zone is not UTF-8; save the settings in that encoding");
  }
  if (!IsUtf8(options.node.host)) {
    return absl::InvalidArgumentError("host-id is not UTF-8; save the settings in that encoding");
  }
  if (options.weight > kMaxWeight) {
    return absl::InvalidArgumentError(
        absl::StrCat("weight is ", options.weight, "; it must be at most ", kMaxWeight));
  }
  return absl::OkStatus();
}

absl::Status ValidateLimits(const ServerOptions& options) {
  const auto check = [](const char* name, ByteSize actual, ByteSize limit) {
    if (actual.bytes > 0 && actual.bytes <= limit.bytes) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat(name, " is ", FormatValue(actual),
                                                   "; it must be positive and at most ",
                                                   FormatValue(limit)));
  };
  FLOTILLA_RETURN_IF_ERROR(
      check("max-key-size", ByteSize{options.node.limits.max_key_bytes}, kMaxKey));
  FLOTILLA_RETURN_IF_ERROR(
      check("max-value-size", ByteSize{options.node.limits.max_value_bytes}, kMaxValue));
  FLOTILLA_RETURN_IF_ERROR(
      check("max-command-size", ByteSize{options.node.limits.max_command_bytes}, kMaxCommand));
  FLOTILLA_RETURN_IF_ERROR(check("max-message-size", options.max_message_bytes, kMaxMessage));
  const ByteSize least_message{options.node.limits.max_command_bytes + kMessageRest.bytes};
  if (options.max_message_bytes.bytes < least_message.bytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("max-message-size is ", FormatValue(options.max_message_bytes),
                     "; it must be at least 2MiB more than max-command-size, that is ",
                     FormatValue(least_message)));
  }
  // A stream or call gets at most a quarter of a budget, and may need it for one whole message.
  const ByteSize least_budget{4 * options.max_message_bytes.bytes};
  const auto check_budget = [&least_budget](const char* name, ByteSize budget) {
    if (budget.bytes >= least_budget.bytes) return absl::OkStatus();
    return absl::InvalidArgumentError(absl::StrCat(
        name, " is ", FormatValue(budget),
        "; it must be at least four times max-message-size, that is ", FormatValue(least_budget)));
  };
  FLOTILLA_RETURN_IF_ERROR(
      check_budget("request.max-answer-size", ByteSize{options.core.gateway.max_unsent_bytes}));
  FLOTILLA_RETURN_IF_ERROR(
      check_budget("request.max-input-size", ByteSize{options.core.max_input_bytes}));
  if (options.node.max_pending_requests == 0) {
    return absl::InvalidArgumentError(
        "request.max-pending is 0, which refuses all requests; it must be at least 1");
  }
  if (options.dead_host_timeout < std::chrono::seconds(2) ||
      options.dead_host_timeout > std::chrono::hours(1)) {
    return absl::InvalidArgumentError(absl::StrCat("dead-host-timeout is ",
                                                   FormatValue(options.dead_host_timeout),
                                                   "; it must be from 2s to 1h"));
  }
  if (options.node.max_pending_bytes == 0 || options.core.requests.max_timeout <= Duration(0)) {
    return absl::InvalidArgumentError(
        "request.max-pending-size and request.max-timeout must be positive; 0 fails all requests");
  }
  constexpr uint64_t kMaxElectionTicks = 1'000'000'000;
  if (options.election_timeout_ticks > kMaxElectionTicks) {
    return absl::InvalidArgumentError(
        absl::StrCat("raft.election-ticks must be at most ", kMaxElectionTicks));
  }
  if (options.node.log.segment_bytes < kLeastLogSegment.bytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("log.segment-size is ", FormatValue(ByteSize{options.node.log.segment_bytes}),
                     "; it must be at least ", FormatValue(kLeastLogSegment)));
  }
  if (options.node.tick <= Duration(0) ||
      options.election_timeout_ticks <= options.heartbeat_ticks || options.heartbeat_ticks == 0) {
    return absl::InvalidArgumentError(
        "raft.tick must be positive, and raft.election-ticks greater than raft.heartbeat-ticks");
  }
  return absl::OkStatus();
}

absl::Status ValidateWatches(const ServerOptions& options) {
  constexpr ByteSize kLeastHistory{64 << 10};
  if (options.node.history_retention < std::chrono::seconds(1) ||
      options.node.history_retention > std::chrono::days(30)) {
    return absl::InvalidArgumentError(absl::StrCat("watch.retention is ",
                                                   FormatValue(options.node.history_retention),
                                                   "; it must be from 1s to 720h"));
  }
  if (options.node.history_bytes < kLeastHistory.bytes) {
    return absl::InvalidArgumentError(
        absl::StrCat("watch.history-size is ", FormatValue(ByteSize{options.node.history_bytes}),
                     "; it must be at least ", FormatValue(kLeastHistory)));
  }
  if (options.core.max_watches == 0) {
    return absl::InvalidArgumentError(
        "watch.max-count is 0, which refuses all watches; it must be at least 1");
  }
  return absl::OkStatus();
}

}  // namespace

uint64_t LargestCommand(const ServerOptions& options) {
  return options.max_message_bytes.bytes - kMessageRest.bytes;
}

bool IsLoopback(const Address& address) { return IsLoopbackHost(address.host); }

bool UsesTls(const ServerOptions& options) {
  return !options.tls_dir.empty() || !options.tls_ca.empty() || !options.tls_cert.empty() ||
         !options.tls_key.empty();
}

std::vector<Address> ExposedAddresses(const ServerOptions& options) {
  std::vector<Address> exposed;
  for (const Port& port : PortsOf(options)) {
    if (IsExposed(port, options)) exposed.push_back(port.listen);
  }
  return exposed;
}

absl::Status Validate(const ServerOptions& options) {
  FLOTILLA_RETURN_IF_ERROR(ValidateCluster(options));
  FLOTILLA_RETURN_IF_ERROR(ValidateSecurity(options));
  FLOTILLA_RETURN_IF_ERROR(ValidatePorts(options));
  FLOTILLA_RETURN_IF_ERROR(ValidateWatches(options));
  FLOTILLA_RETURN_IF_ERROR(ValidateTracing(options.trace));
  return ValidateLimits(options);
}

void Complete(ServerOptions* options) {
  Address& redis_cluster = options->advertise_redis_cluster;
  if (redis_cluster.empty() && !options->listen_redis_cluster.empty())
    redis_cluster.host = options->advertise_redis.host;
  const std::pair<const Address&, Address&> ports[] = {
      {options->listen_client, options->advertise_client},
      {options->listen_peer, options->advertise_peer},
      {options->listen_http, options->advertise_http},
      {options->listen_redis, options->advertise_redis},
      {options->listen_redis_cluster, redis_cluster}};
  for (const auto& [listen, advertise] : ports) {
    if (advertise.empty()) advertise = listen;
    if (advertise.port == 0) advertise.port = listen.port;
  }
  if (redis_cluster.empty() && options->core.redis_redirect)
    redis_cluster = options->advertise_redis;
  if (options->join.empty()) options->join = {options->advertise_peer};
  if (options->initial_nodes == 0) options->initial_nodes = options->join.size();
}

}  // namespace flotilla::server
