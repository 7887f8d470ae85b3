#include "server/config/settings.h"

#include <algorithm>
#include <type_traits>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "base/edit_distance.h"
#include "base/net/address_text.h"
#include "base/status_macros.h"
#include "server/core/codec/value_text.h"

namespace flotilla::server {
namespace {

// Follows a path of members, which begins with one of ServerOptions.
template <auto... kPath>
auto& MemberAt(auto& options) {
  return (options.*....*kPath);
}

template <auto... kPath>
constexpr Setting Of(std::string_view name, std::string_view help) {
  return Setting{
      name, help,
      [](std::string_view text, ServerOptions* options) {
        return ParseValue(text, &MemberAt<kPath...>(*options));
      },
      [](const ServerOptions& options) { return FormatValue(MemberAt<kPath...>(options)); },
      std::is_same_v<decltype(MemberAt<kPath...>(std::declval<ServerOptions&>())), bool&>};
}

// A number of bytes, which users write with a unit.
template <auto... kPath>
constexpr Setting SizeOf(std::string_view name, std::string_view help) {
  return Setting{name, help,
                 [](std::string_view text, ServerOptions* options) {
                   ByteSize size;
                   absl::Status parsed = ParseValue(text, &size);
                   if (parsed.ok()) MemberAt<kPath...>(*options) = size.bytes;
                   return parsed;
                 },
                 [](const ServerOptions& options) {
                   return FormatValue(ByteSize{MemberAt<kPath...>(options)});
                 },
                 /*is_switch=*/false};
}

template <auto... kPath>
constexpr Setting Derived(std::string_view name, std::string_view help) {
  Setting setting = SizeOf<kPath...>(name, help);
  setting.is_derived = true;
  return setting;
}

// The examples have the setting's own default port, since a node's ports are easily mixed up.
absl::Status CheckAddress(std::string_view text, uint16_t usual_port) {
  Address address;
  if (ParseValue(text, &address).ok()) return absl::OkStatus();
  const std::string quoted = absl::StrCat("\"", absl::Utf8SafeCEscape(AbslView(text)), "\"");
  const std::string with_port = absl::StrCat(AbslView(WithoutScheme(text)), ":", usual_port);
  const bool is_number = std::ranges::all_of(text, absl::ascii_isdigit);
  if (!is_number && ParseValue(with_port, &address).ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat(quoted, " has no port; add one, as in ", absl::Utf8SafeCEscape(with_port)));
  }
  return absl::InvalidArgumentError(absl::StrCat(
      quoted, " is not an address, like 127.0.0.1:", usual_port, " or [::1]:", usual_port));
}

// A setting that is an address, or a list of them.
template <auto kMember, uint16_t kUsualPort>
constexpr Setting AddressOf(std::string_view name, std::string_view help) {
  Setting setting = Of<kMember>(name, help);
  setting.parse = [](std::string_view text, ServerOptions* options) -> absl::Status {
    if constexpr (std::is_same_v<decltype(kMember), Address ServerOptions::*>) {
      FLOTILLA_RETURN_IF_ERROR(CheckAddress(text, kUsualPort));
    } else {
      for (const absl::string_view part : absl::StrSplit(AbslView(text), ',')) {
        FLOTILLA_RETURN_IF_ERROR(
            CheckAddress(StdView(absl::StripAsciiWhitespace(part)), kUsualPort));
      }
    }
    return ParseValue(text, &(options->*kMember));
  };
  return setting;
}

constexpr uint16_t kUsualClientPort = 6170;
constexpr uint16_t kUsualPeerPort = 6171;
constexpr uint16_t kUsualHttpPort = 6172;
constexpr uint16_t kUsualRedisPort = 6173;
constexpr uint16_t kUsualRedisClusterPort = 6174;

using O = ServerOptions;
using N = node::NodeOptions;
using C = CoreOptions;

constexpr Setting kSettings[] = {
    Of<&O::node_id>("node-id",
                    "This node's id, from 1. It never changes, and must never be reused."),
    Of<&O::node, &N::data_dir>("data-dir",
                               "The data directory. It is created if it does not exist."),
    AddressOf<&O::join, kUsualPeerPort>(
        "join",
        "The peer addresses of the cluster's nodes, comma-separated. All initial nodes "
        "need the same list, which includes their own addresses. If unset, the node "
        "bootstraps a cluster of one."),
    Of<&O::initial_nodes>(
        "initial-nodes",
        "The number of nodes that bootstrap a new cluster. 0 means all nodes in --join."),
    Of<&O::shards>("shards", "The number of shards in a new cluster, at most 16384."),
    Of<&O::replicas>("replicas",
                     "The number of replicas of each shard in a new cluster. A cluster with "
                     "fewer nodes keeps fewer replicas."),
    Of<&O::node, &N::zone>(
        "zone",
        "This node's failure zone. The replicas of a shard are spread over zones. If "
        "unset, the node is a zone of its own."),
    Of<&O::node, &N::host>(
        "host-id",
        "A name for the machine that this node runs on. The replicas of a shard never "
        "share a host. "
        "If unset, the node is a host of its own."),
    Of<&O::weight>(
        "weight",
        "This node's capacity relative to the other nodes. A node with weight 0 gets no replicas."),
    Of<&O::node, &N::balance>(
        "balance",
        "Move replicas and leaders automatically: to new nodes, away from drained and "
        "dead nodes, and to even out the load."),
    Of<&O::node, &N::dead_after>(
        "dead-after", "Replace the replicas of a node that has been unresponsive for this long."),
    Of<&O::split_bytes>("split-size",
                        "Split shards that are larger than this. 0 disables it. If unset, the "
                        "cluster's setting applies."),
    Of<&O::node, &N::split_load>(
        "split-load",
        "Split shards that serve more single-slot requests per second than this. "
        "0 disables it. If unset, the cluster's setting applies."),
    Of<&O::node, &N::expiry_outage_max>(
        "expiry.max-outage",
        "The longest part of an outage that counts against TTLs, measured by the leader's wall "
        "clock. If unset, the whole outage counts when the wall clocks of most replicas agree."),

    AddressOf<&O::listen_client, kUsualClientPort>("listen-client",
                                                   "The address on which to serve gRPC clients."),
    AddressOf<&O::listen_peer, kUsualPeerPort>("listen-peer",
                                               "The address on which to serve other nodes."),
    AddressOf<&O::listen_http, kUsualHttpPort>(
        "listen-http", "The address on which to serve the console, /metrics, /livez and /readyz."),
    AddressOf<&O::listen_redis, kUsualRedisPort>(
        "listen-redis",
        "The address on which to serve Redis clients. If unset, the node uses port 6173 when "
        "--listen-client is port 6170 on loopback, and otherwise has no Redis port."),
    AddressOf<&O::listen_redis_cluster, kUsualRedisClusterPort>(
        "listen-redis-cluster",
        "The address of a second Redis port, to which the node sends cluster clients. If unset, "
        "the node picks one when its Redis port is on loopback and --advertise-redis is unset."),
    AddressOf<&O::advertise_client, kUsualClientPort>(
        "advertise-client",
        "The address at which clients reach this node. Defaults to --listen-client."),
    AddressOf<&O::advertise_peer, kUsualPeerPort>(
        "advertise-peer",
        "The address at which other nodes reach this node. Defaults to --listen-peer."),
    AddressOf<&O::advertise_http, kUsualHttpPort>(
        "advertise-http",
        "The address at which browsers reach this node. Defaults to --listen-http."),
    AddressOf<&O::advertise_redis, kUsualRedisPort>(
        "advertise-redis",
        "The address at which Redis clients reach this node. Defaults to --listen-redis."),
    AddressOf<&O::advertise_redis_cluster, kUsualRedisClusterPort>(
        "advertise-redis-cluster",
        "The address at which cluster clients reach the second Redis port. Defaults to "
        "--listen-redis-cluster, with the host of --advertise-redis if that is set."),
    Of<&O::redis_enabled>("redis.enabled",
                          "Allow a Redis port. With false, the node never opens one."),
    Of<&O::core, &C::redis_redirect>(
        "redis.redirect",
        "Answer MOVED to Redis clients for keys whose leader is on another node."),
    Of<&O::http_console>("http.console",
                         "Serve the console and the cluster's status on the HTTP port."),
    Of<&O::http_keys>(
        "http.keys",
        "Allow reading, writing and watching keys on the HTTP port, for curl and the console."),
    Of<&O::http_hosts>("http.hosts",
                       "Additional host names under which the console and keys may be requested, "
                       "comma-separated."),
    Of<&O::insecure>("insecure", "Allow listening on addresses other than loopback without TLS."),
    Of<&O::reflection>("reflection",
                       "Enable gRPC reflection, which describes the API to tools such as grpcurl."),
    Of<&O::max_connections>(
        "max-connections",
        "The number of connections, including those of peers, for which the "
        "node has room. It admits up to 128 more, and then refuses new clients."),
    Of<&O::dead_host_timeout>(
        "dead-host-timeout",
        "Close a connection once the other host has answered nothing for this long, from 2s to "
        "1h. A client that is only slow to read stays connected."),

    Of<&O::tls_dir>("tls.dir",
                    "Enable TLS with ca.crt, node-N.crt and node-N.key from this directory, as "
                    "created by flotilla cert. Changed files are reloaded automatically."),
    Of<&O::tls_ca>("tls.ca",
                   "The file with the trusted CA certificates. Overrides the one in --tls.dir."),
    Of<&O::tls_cert>("tls.cert",
                     "The file with this node's certificate. Overrides the one in --tls.dir."),
    Of<&O::tls_key>("tls.key",
                    "The file with this node's private key. Overrides the one in --tls.dir."),
    Of<&O::tls_mode>("tls.mode",
                     "How much plain text a node with TLS allows. accept: it accepts both, and "
                     "connects to peers in plain text. prefer: it accepts both, and connects with "
                     "TLS. peers: only clients may use plain text. require: TLS only."),
    Of<&O::tls_require_client_cert>("tls.require-client-cert",
                                    "Require a certificate from clients. Peers always need one."),
    Of<&O::core, &C::access_max_age>(
        "access.max-age",
        "In a cluster with users, a node refuses keys once it has been unable "
        "to confirm the users for this long."),
    Of<&O::audit_file>("audit.file",
                       "The audit log. Defaults to audit.jsonl in the data directory."),

    Of<&O::log_level>("log-level", "The lowest level to log: debug, info, warning or error."),
    Of<&O::core, &C::gateway, &Gateway::Options::slow_request>(
        "slow-request", "Log requests that take longer than this."),
    Of<&O::log_stages>("log-stages",
                       "Log the timing of each stage of writes that have a sampled traceparent."),
    Of<&O::stop_timeout>("stop-timeout", "The time allowed for a graceful stop."),

    Of<&O::trace, &TraceOptions::endpoint>(
        "trace.endpoint",
        "The OTLP/gRPC port of an OpenTelemetry collector, like http://collector:4317. If unset, "
        "the node does not trace."),
    Of<&O::trace, &TraceOptions::ca_file>(
        "trace.ca", "The file with the collector's CA certificate, for an https:// endpoint."),
    Of<&O::trace, &TraceOptions::service_name>("trace.service-name",
                                               "The name of this cluster in traces."),
    Of<&O::trace, &TraceOptions::sample_ratio>(
        "trace.sample-ratio",
        "The share of the requests without a traceparent that are traced, from 0 to 1."),
    Of<&O::trace, &TraceOptions::max_rate>(
        "trace.max-rate",
        "The maximum number of requests traced per second, at most 10000. Requests with and "
        "without a traceparent are counted separately."),

    Derived<&O::memory, &ByteSize::bytes>(
        "memory",
        "The node's memory budget, at least 256MiB. Defaults to a quarter of the "
        "machine's or the container's memory, and to more of a small one."),
    Of<&O::nodes_per_host>("nodes-per-host",
                           "The number of nodes on this machine. If set, they share half of its "
                           "memory, unless --memory is set too."),

    Of<&O::core, &C::requests, &RequestOptions::default_timeout>(
        "request.default-timeout", "The timeout of requests that do not specify one."),
    Of<&O::core, &C::requests, &RequestOptions::max_timeout>(
        "request.max-timeout",
        "The longest timeout that a request can have. Longer ones are reduced to it."),
    Of<&O::node, &N::max_pending_requests>(
        "request.max-pending",
        "The maximum number of requests in progress. Further ones are refused."),
    Derived<&O::node, &N::max_pending_bytes>(
        "request.max-pending-size",
        "The maximum total size of the requests in progress. Defaults to a share of --memory."),
    Derived<&O::core, &C::max_input_bytes>(
        "request.max-input-size",
        "The memory for input that is being received, on all client ports together. Callers that "
        "have not logged in share an eighth of it. At least four times --max-message-size. "
        "Defaults to a share of --memory."),
    Derived<&O::core, &C::gateway, &Gateway::Options::max_unsent_bytes>(
        "request.max-answer-size",
        "The memory for responses that have not been sent yet. Reads beyond "
        "it are refused. At least four times --max-message-size. Defaults to a share of --memory."),
    Of<&O::max_message_bytes>(
        "max-message-size",
        "The largest gRPC message: at most 16MiB, and at least 2MiB more than --max-command-size."),
    SizeOf<&O::node, &N::limits, &kv::Limits::max_key_bytes>(
        "max-key-size",
        "The largest key, at most 4KiB. It applies until the cluster's limit is raised."),
    SizeOf<&O::node, &N::limits, &kv::Limits::max_value_bytes>(
        "max-value-size",
        "The largest value, at most 8MiB. It applies until the cluster's limit is raised. Without "
        "this setting, a new cluster begins with 2MiB."),
    SizeOf<&O::node, &N::limits, &kv::Limits::max_command_bytes>(
        "max-command-size",
        "The largest write, including all its values, at most 8MiB. It "
        "applies until the cluster's limit is raised."),

    Of<&O::node, &N::history_retention>(
        "watch.retention",
        "How long shards keep the changes of watched keys, so that a watch can resume: from 1s to "
        "720h. Use the same value on all nodes."),
    SizeOf<&O::node, &N::history_bytes>(
        "watch.history-size",
        "The size of the changes that each shard keeps, at least 64KiB. Older ones are dropped. "
        "Use the same value on all nodes."),
    Of<&O::core, &C::max_watches>(
        "watch.max-count",
        "The maximum number of open watches on this node. Further ones are refused."),

    Of<&O::node, &N::tick>("raft.tick", "The unit of Raft's timers."),
    Of<&O::election_timeout_ticks>(
        "raft.election-ticks",
        "The election timeout, in ticks. A follower campaigns after half of it without a "
        "heartbeat, and wins if the other followers have lost the leader too."),
    Of<&O::heartbeat_ticks>("raft.heartbeat-ticks",
                            "The interval between a leader's heartbeats, in ticks."),
    Of<&O::node, &N::round_spacing>(
        "raft.round-spacing",
        "The longest time that a batch of requests waits for the previous batch, "
        "and that entries for a follower wait if the majority does not need it. "
        "0s disables both waits."),
    Derived<&O::node, &N::raft, &raft::RaftOptions::entry_cache_bytes>(
        "raft.entry-cache",
        "The memory per shard for log entries that slow peers still "
        "need. Defaults to a share of --memory."),

    SizeOf<&O::node, &N::snapshot_bytes_per_second>(
        "snapshot.rate",
        "The bytes of snapshots that this node sends per second. 0 means no limit."),
    Of<&O::node, &N::snapshot_max_sends>(
        "snapshot.max-sends",
        "The number of snapshots that this node sends at once; others wait. 0 means no limit."),
    Of<&O::node, &N::snapshot_max_receives>(
        "snapshot.max-receives",
        "The number of snapshots that this node receives at once; others wait. 0 means no limit."),
    Of<&O::node, &N::snapshot_keep>("snapshot.keep",
                                    "How long an interrupted snapshot transfer can be resumed."),

    Of<&O::node, &N::scrub_interval>(
        "scrub.interval", "How often the replicas of each shard are compared. 0s disables it."),
    SizeOf<&O::node, &N::scrub_bytes_per_second>(
        "scrub.rate",
        "The bytes compared per second, over all shards that this node leads. 0 means no limit."),

    SizeOf<&O::node, &N::log, &storage::LogOptions::segment_bytes>(
        "log.segment-size", "The size of each file of the write-ahead log."),
    SizeOf<&O::node, &N::log, &storage::LogOptions::budget_bytes>(
        "log.budget", "The size above which the write-ahead log is compacted more aggressively."),
    SizeOf<&O::node, &N::flush_log_bytes>(
        "log.flush-after",
        "Flush a shard's storage engine after the shard has written this much to the log."),
    Derived<&O::engine_cache_bytes, &ByteSize::bytes>(
        "engine.cache",
        "The size of the block and row cache, which all shards share. "
        "Defaults to a share of --memory."),
    Derived<&O::node, &N::memtable_budget_bytes>(
        "engine.memtable",
        "The memory for the unflushed writes of all shards "
        "together. Defaults to a share of --memory."),
    Of<&O::engine_compress>(
        "engine.compress",
        "Compress new tables with Snappy, which trades CPU time for disk space."),
    Of<&O::min_free_space>(
        "min-free-space",
        "Refuse all writes except deletes when the disk has less free space than this. The "
        "default is lower on a volume of less than 256MiB."),

    Of<&O::lose_unsynced>("test.lose-unsynced",
                          "For tests: keep unsynced data in memory only, so that killing the "
                          "process acts like a power cut."),
    Of<&O::breakage>("test.break",
                     "For testing checkers: the guarantees to violate, comma-separated, out of "
                     "no-fsync, stale-reads, no-sessions and quorum-of-one. This loses data, and "
                     "requires --i-want-to-lose-data."),
};

}  // namespace

std::span<const Setting> AllSettings() { return kSettings; }

const Setting* FindSetting(std::string_view name) {
  const auto it = std::ranges::find(kSettings, name, &Setting::name);
  return it == std::end(kSettings) ? nullptr : it;
}

const Setting* NearestSetting(std::string_view name) {
  const auto distance = [&](const Setting& setting) { return EditDistance(name, setting.name); };
  const Setting* nearest = std::ranges::min_element(kSettings, {}, distance);
  return distance(*nearest) <= std::max<size_t>(2, name.size() / 4) ? nearest : nullptr;
}

std::string EnvironmentNameOf(const Setting& setting) {
  return absl::AsciiStrToUpper(absl::StrCat(
      "FLOTILLA_", absl::StrReplaceAll(AbslView(setting.name), {{"-", "_"}, {".", "_"}})));
}

}  // namespace flotilla::server
