// All that can be configured, with its defaults. settings.cc names each value as a flag, an
// environment variable and a key of the configuration file.
#ifndef FLOTILLA_SERVER_CONFIG_SERVER_OPTIONS_H_
#define FLOTILLA_SERVER_CONFIG_SERVER_OPTIONS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/status.h"
#include "base/clock.h"
#include "base/logger.h"
#include "node/api/options.h"
#include "server/config/breakage.h"
#include "server/config/tls_mode.h"
#include "server/config/trace_options.h"
#include "server/core/codec/value_text.h"
#include "server/core/core_options.h"

namespace flotilla::server {

struct ServerOptions {
  // Sets the defaults in which a server differs from a node in a test.
  ServerOptions() {
    node.balance = true;
    node.scrub_interval = std::chrono::hours(24);
  }

  // Most settings are parsed straight into these two. The other members belong to the process, or
  // must be checked and converted first (server/node_options.h).
  node::NodeOptions node;
  CoreOptions core;

  uint64_t node_id = 0;
  std::vector<Address> join;
  uint64_t initial_nodes = 0;
  uint64_t shards = 16;
  uint64_t replicas = 3;
  uint64_t weight = 1;
  std::optional<ByteSize> split_bytes;

  Address listen_client{"127.0.0.1", 6170};
  Address listen_peer{"127.0.0.1", 6171};
  Address listen_http{"127.0.0.1", 6172};
  Address listen_redis;          // empty: as BindPorts decides
  Address listen_redis_cluster;  // likewise
  Address advertise_client;
  Address advertise_peer;
  Address advertise_http;
  Address advertise_redis;
  Address advertise_redis_cluster;
  bool redis_enabled = true;
  bool http_console = true;
  bool http_keys = false;
  std::string http_hosts;  // comma-separated
  bool insecure = false;
  bool reflection = true;
  uint64_t max_connections = 4096;
  Duration dead_host_timeout = std::chrono::minutes(1);

  std::string tls_dir;
  std::string tls_ca;
  std::string tls_cert;
  std::string tls_key;
  TlsMode tls_mode = TlsMode::kRequire;
  bool tls_require_client_cert = false;
  std::string audit_file;

  LogLevel log_level = LogLevel::kInfo;
  bool log_stages = false;
  TraceOptions trace;
  Duration stop_timeout = std::chrono::seconds(10);

  // DivideMemory fills in this and the sizes of all caches and buffers.
  ByteSize memory;
  std::optional<uint64_t> nodes_per_host;
  ByteSize peer_queue_bytes;  // has no setting

  ByteSize max_message_bytes{16 << 20};

  uint64_t election_timeout_ticks = 10;
  uint64_t heartbeat_ticks = 1;

  ByteSize engine_cache_bytes;
  bool engine_compress = false;
  ByteSize min_free_space{128 << 20};

  // For tests only.
  bool lose_unsynced = false;
  Breakage breakage;
};

// Checks that the required settings are present and that the settings are consistent. Fails with
// kInvalidArgument.
absl::Status Validate(const ServerOptions& options);

// Fills in derived defaults. Advertised addresses default to the bound listen addresses. A node
// without `join` forms its own cluster, and a cluster begins with the nodes in `join`.
void Complete(ServerOptions* options);

// The size of the largest command that fits into a gRPC message of this node.
uint64_t LargestCommand(const ServerOptions& options);
bool IsLoopback(const Address& address);
bool UsesTls(const ServerOptions& options);
// The listen addresses at which other machines may speak plain text.
std::vector<Address> ExposedAddresses(const ServerOptions& options);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CONFIG_SERVER_OPTIONS_H_
