#include "server/node_options.h"

#include "base/check.h"
#include "server/process/version.h"
#include "storage/disks/reserved_disk.h"

namespace flotilla::server {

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
  node.LimitSpace(SpaceLimitsOf(options));
  return node;
}

node::SpaceLimits SpaceLimitsOf(const ServerOptions& options) {
  const node::SpaceLimits limits(options.min_free_space.bytes, options.node.log.segment_bytes);
  FLOTILLA_CHECK_EQ(limits.tables, storage::ReservedDisk::KeptFromTables(limits.reserve));
  return limits;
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

storage::LevelDBOptions EngineOptionsOf(const ServerOptions& options,
                                        const DescriptorBudget& descriptors) {
  storage::LevelDBOptions engine;
  engine.compress = options.engine_compress;
  engine.open_tables_max = descriptors.tables;
  engine.write_buffer_bytes = options.node.memtable_budget_bytes;
  engine.block_cache_bytes = options.engine_cache_bytes.bytes;
  const node::SpaceLimits space = SpaceLimitsOf(options);
  engine.reserved_disk_bytes = space.engines;
  engine.disk_bytes_for_others = space.tables;
  engine.compaction_room_bytes = space.compactions;
  return engine;
}

}  // namespace flotilla::server
