#include "server/node_options.h"

#include <algorithm>

#include "server/process/version.h"
#include "storage/disks/reserved_disk.h"

namespace flotilla::server {
namespace {

// Writes proposed before the node noticed the low space must still fit.
uint64_t BytesThatEnginesLeaveFree(const ServerOptions& options) {
  return options.node.disk_reserve_bytes / 4;
}

}  // namespace

node::NodeOptions NodeOptionsOf(const ServerOptions& options) {
  node::NodeOptions node = options.node;
  node.node = NodeId(options.node_id);
  for (const Address& address : options.join) node.join.push_back(FormatValue(address));
  node.initial_nodes = static_cast<uint32_t>(options.initial_nodes);
  node.initial_shards = static_cast<uint32_t>(options.shards);
  node.replicas = static_cast<uint32_t>(options.replicas);
  node.weight = static_cast<uint32_t>(options.weight);
  node.initial_settings = sharding::SettingsOfNewCluster(options.shards, options.initial_nodes);
  if (options.split_bytes.has_value()) node.split_bytes = options.split_bytes->bytes;
  node.advertise_peer = FormatValue(options.advertise_peer);
  node.advertise_client = FormatValue(options.advertise_client);
  node.advertise_redis = FormatValue(options.advertise_redis);
  node.advertise_redis_cluster = FormatValue(options.advertise_redis_cluster);
  node.raft.election_timeout_ticks = static_cast<int>(options.election_timeout_ticks);
  node.raft.heartbeat_ticks = static_cast<int>(options.heartbeat_ticks);
  node.raft.quorum_of_one = options.breakage.quorum_of_one;
  node.disk_reserve_bytes = MinFreeBytesOf(options);
  node.log.keep_free_bytes = BytesThatEnginesLeaveFree(options);
  // With more, the engines could stop the log. With less, it could stop the flushes that free it.
  node.log.keep_free_bytes_when_full = node.log.keep_free_bytes / 4 * 3;
  return node;
}

uint64_t MinFreeBytesOf(const ServerOptions& options) {
  // The log reports a full disk at half a segment. Deletes need it, so other writes stop earlier.
  return std::max(options.node.disk_reserve_bytes, options.node.log.segment_bytes / 4 * 3);
}

PeerOptions PeerOptionsOf(const ServerOptions& options) {
  PeerOptions peers;
  peers.self = NodeId(options.node_id);
  peers.silence = options.node.tick * static_cast<int64_t>(options.election_timeout_ticks);
  peers.max_queued_bytes[static_cast<int>(node::PeerChannel::kAppend)] =
      options.peer_queue_bytes.bytes;
  return peers;
}

CoreOptions CoreOptionsOf(const ServerOptions& options) {
  // Room for the frame around the values.
  constexpr size_t kFrame = 64 << 10;
  const size_t message = options.max_message_bytes.bytes;
  CoreOptions core = options.core;
  core.version = Version();
  core.gateway.max_answer_bytes = message > 2 * kFrame ? message - kFrame : message / 2;
  core.requests.stale_reads = options.breakage.stale_reads;
  core.requests.no_sessions = options.breakage.no_sessions;
  core.largest_command_bytes = LargestCommand(options);
  return core;
}

uint64_t ReserveBytesOf(const ServerOptions& options) {
  return options.node.disk_reserve_bytes / 2;
}

storage::LevelDBOptions EngineOptionsOf(const ServerOptions& options,
                                        const DescriptorBudget& descriptors) {
  storage::LevelDBOptions engine;
  engine.compress = options.engine_compress;
  engine.open_tables_max = descriptors.tables;
  engine.write_buffer_bytes = options.node.memtable_budget_bytes;
  engine.block_cache_bytes = options.engine_cache_bytes.bytes;
  engine.reserved_disk_bytes = BytesThatEnginesLeaveFree(options);
  engine.disk_bytes_for_others = storage::ReservedDisk::KeptFromTables(ReserveBytesOf(options));
  // A node's own writes stop above this, so it still compacts a disk that it has filled itself.
  engine.compaction_room_bytes = options.node.disk_reserve_bytes / 4 * 3;
  return engine;
}

}  // namespace flotilla::server
