#include "server/config/settings.h"

#include <algorithm>
#include <numeric>
#include <type_traits>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "base/status_macros.h"
#include "server/config/value_text.h"

namespace flotilla::server {
namespace {

// A setting that is one member of ServerOptions.
template <auto kMember>
constexpr Setting Of(std::string_view name, std::string_view help) {
  using Value = std::remove_cvref_t<decltype(std::declval<ServerOptions>().*kMember)>;
  return Setting{name, help,
                 [](std::string_view text, ServerOptions* options) {
                   return ParseValue(text, &(options->*kMember));
                 },
                 [](const ServerOptions& options) { return FormatValue(options.*kMember); },
                 std::is_same_v<Value, bool>};
}

using O = ServerOptions;

constexpr Setting kSettings[] = {
    Of<&O::node_id>("node-id", "This node's number, from 1; never changes and is never reused."),
    Of<&O::data_dir>("data-dir", "The folder that holds this node's data; created when missing."),
    Of<&O::join>("join",
                 "Peer addresses of the cluster's nodes, comma-separated; the same on all initial "
                 "nodes, with their own among them. None: a cluster of one."),
    Of<&O::initial_nodes>("initial-nodes",
                          "With how many nodes a new cluster begins. 0: as many as join names."),
    Of<&O::shards>("shards", "With how many shards a new cluster begins; at most 16384."),
    Of<&O::replicas>(
        "replicas", "Of every shard; with fewer nodes, fewer. Counts when the cluster is founded."),
    Of<&O::zone>(
        "zone",
        "Where this node is: nodes of one zone fail together, and replicas are spread over "
        "zones. Empty: a zone of its own."),
    Of<&O::weight>("weight",
                   "This node's capacity, relative to others'; with 0 it is given no replicas."),
    Of<&O::balance>(
        "balance",
        "Whether replicas and leaders are moved without being asked: to new nodes, away "
        "from drained and dead ones, and to even out."),
    Of<&O::dead_after>("dead-after",
                       "What a node holds is replaced when it has been silent for so long."),
    Of<&O::split_bytes>("split-size", "Shards above it are split. 0: never."),
    Of<&O::split_load>("split-load",
                       "Requests per second, each for one slot, above which a shard is split. To "
                       "be the same on all nodes. 0: never."),
    Of<&O::expiry_outage_max>(
        "expiry.max-outage",
        "How much of a restart counts against times to live, by the leader's wall clock. "
        "If unset, the whole outage counts when most replicas' wall clocks agree."),

    Of<&O::listen_client>("listen-client", "Where clients are served (gRPC)."),
    Of<&O::listen_peer>("listen-peer", "Where other nodes are served (gRPC)."),
    Of<&O::listen_http>("listen-http",
                        "Where the console, /metrics, /livez and /readyz are served (HTTP)."),
    Of<&O::listen_redis>("listen-redis",
                         "Where Redis clients are served. Empty: port 6173 if listen-client is "
                         "port 6170 on loopback, else nowhere."),
    Of<&O::advertise_client>("advertise-client",
                             "The address that clients are told; listen-client when empty."),
    Of<&O::advertise_peer>("advertise-peer",
                           "The address that other nodes dial; listen-peer when empty."),
    Of<&O::advertise_http>("advertise-http",
                           "The address that people are told; listen-http when empty."),
    Of<&O::advertise_redis>("advertise-redis",
                            "The address that Redis clients are told; listen-redis when empty."),
    Of<&O::redis_enabled>("redis.enabled", "Whether there may be a Redis port at all."),
    Of<&O::redis_redirect>("redis.redirect",
                           "Whether Redis clients get MOVED for keys that another node leads."),
    Of<&O::http_console>("http.console",
                         "Whether the HTTP port serves the console and the cluster's status."),
    Of<&O::http_keys>("http.keys",
                      "Whether the HTTP port reads and writes keys, for curl and the console."),
    Of<&O::http_hosts>(
        "http.hosts",
        "Further host names by which the console and keys are reached, comma-separated."),
    Of<&O::insecure>("insecure",
                     "Allows listening beyond loopback without encryption and access control."),
    Of<&O::reflection>("reflection", "Whether gRPC reflection describes the API to tools."),
    Of<&O::max_connections>("max-connections",
                            "Connections of clients and peers together; more are closed at once."),

    Of<&O::tls_dir>("tls.dir",
                    "Turns TLS on: the folder with ca.crt, node-N.crt and node-N.key, as flotilla "
                    "cert makes them. New files take effect by themselves."),
    Of<&O::tls_ca>("tls.ca", "The trusted authorities (PEM), in place of the file in tls.dir."),
    Of<&O::tls_cert>("tls.cert", "This node's certificate, likewise."),
    Of<&O::tls_key>("tls.key", "This node's private key, likewise."),
    Of<&O::tls_mode>("tls.mode",
                     "From plain text to TLS: accept (takes both), prefer (also dials with TLS), "
                     "peers (plain text from clients only), require."),
    Of<&O::tls_require_client_cert>(
        "tls.require-client-cert",
        "Whether clients need a certificate to connect. Peers always do."),
    Of<&O::access_max_age>(
        "access.max-age",
        "Once there are users, a node that cannot confirm them for so long stops serving keys."),
    Of<&O::audit_file>("audit.file", "The audit log; audit.jsonl in data-dir when empty."),

    Of<&O::log_level>("log-level", "Least level of log lines: debug, info, warning, error."),
    Of<&O::slow_request>("slow-request", "Requests that take longer are logged."),
    Of<&O::log_stages>("log-stages",
                       "Whether the stages of writes with a sampled traceparent are logged."),
    Of<&O::stop_timeout>("stop-timeout", "How long a graceful stop may take."),

    Of<&O::default_timeout>("request.default-timeout", "Of a request that names none."),
    Of<&O::max_timeout>("request.max-timeout", "Longer timeouts are cut to this."),
    Of<&O::max_pending_requests>("request.max-pending",
                                 "Requests accepted and not yet answered; more are refused."),
    Of<&O::max_pending_bytes>("request.max-pending-size", "The same in bytes."),
    Of<&O::max_input_bytes>("request.max-input-size",
                            "Input being received, on all ports together; an eighth of it for "
                            "callers that have not logged in. At least four times "
                            "max-message-size."),
    Of<&O::max_unsent_bytes>("request.max-answer-size",
                             "Answers that have not left yet; reads beyond it are refused. At "
                             "least four times max-message-size."),
    Of<&O::max_message_bytes>("max-message-size",
                              "Of one gRPC message; at most 16MiB, and at least 2MiB more than "
                              "max-command-size."),
    Of<&O::max_key_bytes>("max-key-size", "At most 4KiB. Counts when the cluster is founded."),
    Of<&O::max_value_bytes>("max-value-size", "At most 8MiB. Counts when the cluster is founded."),
    Of<&O::max_command_bytes>("max-command-size",
                              "Of one write with all its values; at most 8MiB. Counts when the "
                              "cluster is founded."),

    Of<&O::tick>("raft.tick", "The unit of Raft's timers."),
    Of<&O::election_timeout_ticks>("raft.election-ticks",
                                   "A follower that hears no leader campaigns after half of this, "
                                   "and wins if the others hear none either."),
    Of<&O::heartbeat_ticks>("raft.heartbeat-ticks", "Between two heartbeats of a leader."),
    Of<&O::round_spacing>("raft.round-spacing",
                          "Longest wait of a batch for the one before it. 0: none."),
    Of<&O::entry_cache_bytes>("raft.entry-cache", "Log entries of a shard kept for slow peers."),

    Of<&O::snapshot_bytes_per_second>("snapshot.rate",
                                      "Bytes of snapshots sent per second. 0: no limit."),
    Of<&O::snapshot_max_sends>("snapshot.max-sends", "Sent at once; others wait. 0: no limit."),
    Of<&O::snapshot_max_receives>("snapshot.max-receives", "Received at once, likewise."),
    Of<&O::snapshot_keep>("snapshot.keep", "How long an interrupted one waits to go on."),

    Of<&O::scrub_interval>("scrub.interval",
                           "How often the replicas of each shard are compared. 0s: never."),
    Of<&O::scrub_bytes_per_second>(
        "scrub.rate",
        "Bytes compared per second, of all shards that this node leads. 0: no limit."),

    Of<&O::log_segment_bytes>("log.segment-size", "Of one file of the write-ahead log."),
    Of<&O::log_budget_bytes>("log.budget", "Beyond this the write-ahead log is compacted harder."),
    Of<&O::flush_log_bytes>("log.flush-after", "Log of a shard after which its engine is flushed."),
    Of<&O::engine_cache_bytes>("engine.cache", "Cache of blocks and rows, of all shards together."),
    Of<&O::engine_memtable_bytes>(
        "engine.memtable", "Unflushed writes of one shard, and the aim for up to 16 together."),
    Of<&O::min_free_space>("min-free-space", "Writes but deletes are refused with less disk free."),

    Of<&O::lose_unsynced>("test.lose-unsynced",
                          "For tests: whether the end of the process is a power cut to its data. "
                          "What is not synced is in memory only."),
    Of<&O::breakage>("test.break",
                     "For tests of tests: which promises to break, of no-fsync, stale-reads, "
                     "no-sessions and quorum-of-one, comma-separated. Loses data, and is refused "
                     "without --i-want-to-lose-data."),
};

// Levenshtein's distance, row by row.
size_t EditDistance(std::string_view a, std::string_view b) {
  std::vector<size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), 0);
  for (size_t i = 0; i < a.size(); ++i) {
    size_t diagonal = std::exchange(row[0], i + 1);
    for (size_t j = 0; j < b.size(); ++j) {
      const size_t replaced = diagonal + (a[i] == b[j] ? 0 : 1);
      diagonal = row[j + 1];
      row[j + 1] = std::min({replaced, row[j] + 1, diagonal + 1});
    }
  }
  return row[b.size()];
}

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
