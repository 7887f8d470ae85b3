// What the replicas of one node, and the parts around them, share. It outlives them all.
#ifndef FLOTILLA_NODE_REPLICA_REPLICA_CONTEXT_H_
#define FLOTILLA_NODE_REPLICA_REPLICA_CONTEXT_H_

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/disk.h"
#include "base/executor.h"
#include "base/logger.h"
#include "kv/cluster_version.h"
#include "node/api/environment.h"
#include "node/api/errors.h"
#include "node/api/node_metrics.h"
#include "node/api/options.h"
#include "node/api/status.h"
#include "node/peer/outbox.h"
#include "node/replica/round_pacer.h"
#include "node/requests/forwarder.h"
#include "node/requests/request_keeper.h"
#include "node/state/data_folder.h"
#include "node/state/retired_states.h"
#include "node/state/space_reclaimer.h"
#include "node/transfer/byte_rate.h"
#include "node/transfer/snapshot_limits.h"
#include "storage/engine.h"
#include "storage/log.h"

namespace flotilla::node {

struct ReplicaStart;

struct ReplicaContext {
  const NodeOptions& options;
  NodeEnvironment& env;
  const DataFolder& folder;
  storage::Log& log;
  Outbox& outbox;
  Forwarder& forwarder;
  RequestKeeper& keeper;
  RoundPacer& write_rounds;
  RoundPacer& read_rounds;
  NodeMetrics& metrics;
  SnapshotLimits& snapshots;
  RetiredStates& retired;
  SpaceReclaimer& reclaimer;
  const NodePhase& phase;
  // Counts the node's ticks since its start.
  const uint64_t& ticks;
  // Makes sure that a turn follows, which submits the log and flushes the outbox.
  std::function<void()> schedule_turn;
  // Has the replica's Turn run in the node's next turn.
  std::function<void(ShardId)> request_turn;
  // Whether a request to that node, and its answer, have a way to go.
  std::function<bool(NodeId)> can_ask;
  // The advertised client address of a node, empty when unknown.
  std::function<std::string(NodeId)> client_address;
  // Returns the disk that a node has now, or none while that is uncertain.
  std::function<Incarnation(NodeId)> incarnation;
  // Drops a replica that its group has removed, and leaves its tombstone.
  std::function<void(ShardId, ReplicaId)> removed;
  // See ReplicaTable::IsSettled: a split makes a child's replica only while this is false.
  std::function<bool(ShardId, ReplicaId)> is_settled;
  // Names a child's first state in the log, runs it, and gives the waiting parent a turn. With
  // `campaign` a leaderless child asks for votes at once. The state is dropped when another replica
  // of the child is starting.
  std::function<void(ReplicaStart start, ShardId parent, bool campaign)> run_child;
  // This replica has stopped itself; it says why. Reported once.
  std::function<void(ShardId, ReplicaId)> failed;
  // Drawn at random at start, then counted up: names snapshot transfers.
  uint64_t next_transfer = 1;
  // What this turn has left of NodeOptions::in_place_bytes.
  size_t in_place_bytes = 0;
  // The node may write and send the formats up to this version (docs/upgrades.md). It only rises.
  uint32_t cluster_version = 1;
  // Less than NodeOptions::disk_reserve_bytes is free.
  bool disk_low = false;
  // The next idle replica may flush at this time.
  MonoTime next_rest_flush{};
  // Counted up over all groups: a folder's name is never used twice in one life of the process.
  Generation next_generation{1};
  // The shards that this node leads compare their replicas at this rate, together.
  ByteRate scrub_rate{options.scrub_bytes_per_second, env.clock};

  Generation NewGeneration() { return std::exchange(next_generation, next_generation.next()); }
  // Whether writes are refused for want of space.
  bool LacksSpace() const { return disk_low || log.Status().disk_full; }
  // Refuses an encoded command or a read that the cluster's version lacks.
  template <typename Request>
  std::optional<Error> RefuseIfTooNew(const Request& request) const {
    if (cluster_version == kv::kNewestClusterVersion) return std::nullopt;
    const uint32_t needed = kv::VersionNeededBy(request, cluster_version);
    if (needed <= cluster_version) return std::nullopt;
    return NeedsUpgrade(needed, cluster_version);
  }
  // Queues an item for a peer. It leaves with the next turn.
  template <typename Item>
  void Send(NodeId to, const Item& item) {
    outbox.Add(to, item);
    schedule_turn();
  }
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_REPLICA_CONTEXT_H_
