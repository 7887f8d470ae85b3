// All that can be configured, with its defaults. settings.cc names each member as a flag, an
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
#include "server/config/breakage.h"
#include "server/config/tls_mode.h"
#include "server/config/value_text.h"

namespace flotilla::server {

struct ServerOptions {
  uint64_t node_id = 0;
  std::string data_dir;
  std::vector<Address> join;
  uint64_t initial_nodes = 0;
  uint64_t shards = 16;
  uint64_t replicas = 3;
  std::string zone;
  std::string host;
  uint64_t weight = 1;
  bool balance = true;
  Duration dead_after = std::chrono::minutes(10);
  std::optional<ByteSize> split_bytes;
  std::optional<uint64_t> split_load;
  std::optional<Duration> expiry_outage_max;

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
  bool redis_redirect = false;
  bool http_console = true;
  bool http_keys = false;
  std::string http_hosts;  // comma-separated
  bool insecure = false;
  bool reflection = true;
  uint64_t max_connections = 4096;

  std::string tls_dir;
  std::string tls_ca;
  std::string tls_cert;
  std::string tls_key;
  TlsMode tls_mode = TlsMode::kRequire;
  bool tls_require_client_cert = false;
  Duration access_max_age = std::chrono::seconds(1);
  std::string audit_file;

  LogLevel log_level = LogLevel::kInfo;
  Duration slow_request = std::chrono::seconds(1);
  bool log_stages = false;
  Duration stop_timeout = std::chrono::seconds(10);

  // DivideMemory fills in this and the other sizes that have no default here.
  ByteSize memory;
  std::optional<uint64_t> nodes_per_host;
  // These shares have no setting: the entry caches and the committed entries of all replicas, the
  // log's queue, and each peer's.
  ByteSize entry_caches_bytes;
  ByteSize unapplied_bytes;
  ByteSize log_queue_bytes;
  ByteSize peer_queue_bytes;

  Duration default_timeout = std::chrono::seconds(10);
  Duration max_timeout = std::chrono::minutes(1);
  uint64_t max_pending_requests = 100'000;
  ByteSize max_pending_bytes;
  ByteSize max_input_bytes;
  ByteSize max_unsent_bytes;
  ByteSize max_message_bytes{16 << 20};
  ByteSize max_key_bytes{4 << 10};
  ByteSize max_value_bytes{1 << 20};
  ByteSize max_command_bytes{4 << 20};

  Duration tick = std::chrono::milliseconds(50);
  uint64_t election_timeout_ticks = 10;
  uint64_t heartbeat_ticks = 1;
  Duration round_spacing = std::chrono::milliseconds(8);
  ByteSize entry_cache_bytes;

  ByteSize snapshot_bytes_per_second{128 << 20};
  uint64_t snapshot_max_sends = 2;
  uint64_t snapshot_max_receives = 2;
  Duration snapshot_keep = std::chrono::minutes(1);

  Duration scrub_interval = std::chrono::hours(24);
  ByteSize scrub_bytes_per_second{4 << 20};

  Duration watch_retention = std::chrono::hours(1);
  ByteSize watch_history_bytes{128 << 20};
  uint64_t max_watches = 10'000;

  ByteSize log_segment_bytes{64 << 20};
  ByteSize log_budget_bytes{1 << 30};
  ByteSize engine_cache_bytes;
  ByteSize engine_memtable_bytes;
  bool engine_compress = false;
  ByteSize flush_log_bytes{64 << 20};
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
