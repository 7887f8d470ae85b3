#include "server/node_options.h"

#include <algorithm>

#include "storage/disks/reserved_disk.h"

namespace flotilla::server {

kv::Limits LimitsOf(const ServerOptions& options, const kv::RaiseLimits& raised) {
  kv::Limits limits;
  limits.max_key_bytes = options.max_key_bytes.bytes;
  limits.max_value_bytes = options.max_value_bytes.bytes;
  limits.max_command_bytes = options.max_command_bytes.bytes;
  limits = raised.AppliedTo(limits);
  limits.max_command_bytes = std::min(limits.max_command_bytes, LargestCommand(options));
  return limits;
}

node::NodeOptions NodeOptionsOf(const ServerOptions& options) {
  node::NodeOptions node;
  node.node = NodeId(options.node_id);
  node.data_folder = options.data_dir;
  for (const Address& address : options.join) node.join.push_back(FormatValue(address));
  node.initial_nodes = static_cast<uint32_t>(options.initial_nodes);
  node.initial_shards = static_cast<uint32_t>(options.shards);
  node.replicas = static_cast<uint32_t>(options.replicas);
  node.zone = options.zone;
  node.host = options.host;
  node.weight = static_cast<uint32_t>(options.weight);
  node.balance = options.balance;
  node.dead_after = options.dead_after;
  node.initial_settings = sharding::SettingsOfNewCluster(options.shards, options.initial_nodes);
  if (options.split_bytes.has_value()) node.split_bytes = options.split_bytes->bytes;
  node.split_load = options.split_load;
  node.advertise_peer = FormatValue(options.advertise_peer);
  node.advertise_client = FormatValue(options.advertise_client);
  node.advertise_redis = FormatValue(options.advertise_redis);
  node.advertise_redis_cluster = FormatValue(options.advertise_redis_cluster);
  node.expiry_outage_max = options.expiry_outage_max;
  node.raft.election_timeout_ticks = static_cast<int>(options.election_timeout_ticks);
  node.raft.heartbeat_ticks = static_cast<int>(options.heartbeat_ticks);
  node.raft.entry_cache_bytes = options.entry_cache_bytes.bytes;
  node.entry_cache_budget_bytes = options.entry_caches_bytes.bytes;
  node.unapplied_budget_bytes = options.unapplied_bytes.bytes;
  node.raft.quorum_of_one = options.breakage.quorum_of_one;
  node.tick = options.tick;
  node.log.segment_bytes = options.log_segment_bytes.bytes;
  node.log.budget_bytes = options.log_budget_bytes.bytes;
  node.log.max_queued_bytes = options.log_queue_bytes.bytes;
  node.limits = LimitsOf(options);
  node.max_pending_requests = options.max_pending_requests;
  node.max_pending_bytes = options.max_pending_bytes.bytes;
  node.round_spacing = options.round_spacing;
  node.flush_log_bytes = options.flush_log_bytes.bytes;
  node.memtable_budget_bytes = options.engine_memtable_bytes.bytes;
  node.snapshot_bytes_per_second = options.snapshot_bytes_per_second.bytes;
  node.snapshot_max_sends = options.snapshot_max_sends;
  node.snapshot_max_receives = options.snapshot_max_receives;
  node.snapshot_keep = options.snapshot_keep;
  node.scrub_interval = options.scrub_interval;
  node.scrub_bytes_per_second = options.scrub_bytes_per_second.bytes;
  node.history_retention = options.watch_retention;
  node.history_bytes = options.watch_history_bytes.bytes;
  node.disk_reserve_bytes = options.min_free_space.bytes;
  return node;
}

PeerOptions PeerOptionsOf(const ServerOptions& options) {
  PeerOptions peers;
  peers.self = NodeId(options.node_id);
  peers.silence = options.tick * static_cast<int64_t>(options.election_timeout_ticks);
  peers.max_queued_bytes[static_cast<int>(node::PeerChannel::kAppend)] =
      options.peer_queue_bytes.bytes;
  return peers;
}

RequestOptions RequestOptionsOf(const ServerOptions& options, const SharedLimits& limits) {
  return {.limits = limits,
          .default_timeout = options.default_timeout,
          .max_timeout = options.max_timeout,
          .stale_reads = options.breakage.stale_reads,
          .no_sessions = options.breakage.no_sessions};
}

Gateway::Options GatewayOptionsOf(const ServerOptions& options) {
  // Room for the frame around the values.
  constexpr size_t kFrame = 64 << 10;
  const size_t message = options.max_message_bytes.bytes;
  return {.max_answer_bytes = message > 2 * kFrame ? message - kFrame : message / 2,
          .max_unsent_bytes = options.max_unsent_bytes.bytes,
          .slow_request = options.slow_request};
}

WatchHub::Options WatchOptionsOf(const ServerOptions& options, const SharedLimits& limits) {
  // A range lapses after the retention, so several renewals in a row may fail.
  return {.max_watches = options.max_watches,
          .renew_interval = options.watch_retention / 6,
          .limits = limits};
}

uint64_t ReserveBytesOf(const ServerOptions& options) { return options.min_free_space.bytes / 2; }

storage::LevelDBOptions EngineOptionsOf(const ServerOptions& options,
                                        const DescriptorBudget& descriptors) {
  storage::LevelDBOptions engine;
  engine.compress = options.engine_compress;
  engine.open_tables_max = descriptors.tables;
  engine.write_buffer_bytes = options.engine_memtable_bytes.bytes;
  engine.block_cache_bytes = options.engine_cache_bytes.bytes;
  // Writes proposed before the node noticed the low space must still fit.
  engine.reserved_disk_bytes = options.min_free_space.bytes / 4;
  engine.disk_bytes_for_others = storage::ReservedDisk::KeptFromTables(ReserveBytesOf(options));
  // A node's own writes stop above this, so it still compacts a disk that it has filled itself.
  engine.compaction_room_bytes = options.min_free_space.bytes / 4 * 3;
  return engine;
}

}  // namespace flotilla::server
