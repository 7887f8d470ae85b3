// What the replicas of one node, and the parts around them, share. It outlives them all.
#ifndef FLOTILLA_NODE_REPLICA_SHARED_REPLICA_CONTEXT_H_
#define FLOTILLA_NODE_REPLICA_SHARED_REPLICA_CONTEXT_H_

#include <algorithm>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/clock.h"
#include "base/disk.h"
#include "base/executor.h"
#include "base/limit.h"
#include "base/logger.h"
#include "kv/cluster_version.h"
#include "node/api/environment.h"
#include "node/api/errors.h"
#include "node/api/node_metrics.h"
#include "node/api/options.h"
#include "node/api/status.h"
#include "node/peer/outbox.h"
#include "node/peer/peer_clocks.h"
#include "node/replica/shared/replica_host.h"
#include "node/replica/shared/round_pacer.h"
#include "node/requests/forwarder.h"
#include "node/requests/request_budget.h"
#include "node/requests/retry_queue.h"
#include "node/state/data_dir.h"
#include "node/state/disk_health.h"
#include "node/state/disk_space.h"
#include "node/state/retired_states.h"
#include "node/state/space_reclaimer.h"
#include "node/transfer/byte_rate.h"
#include "node/transfer/transfer_slots.h"
#include "storage/engine.h"
#include "storage/log.h"

namespace flotilla::node {

// On a node with more replicas than this, the idle ones only exchange heartbeats, and do their
// other periodic work at this interval. It stays well below the second after which a replica is
// behind.
FLOTILLA_LIMIT(size_t, kManyReplicas, 32, 1);
FLOTILLA_LIMIT(Duration, kIdleInterval, 600ms, 200ms);

// Facts about the whole node. Only NodeImpl and its DiskMonitor change them.
struct HostState {
  NodePhase phase = NodePhase::kStarting;
  // Counts the node's ticks since its start.
  uint64_t ticks = 0;
  // Whether the idle replicas do their periodic work in the latest tick.
  bool ticks_idle_replicas = true;
  // Until then, followers wait four times as long for their leaders (LargeTxnNotice).
  uint64_t patient_until_tick = 0;
  // The number of running replicas at the last tick.
  size_t replicas = 0;
  // The node may write and send the formats up to this version (docs/upgrades.md). It only rises.
  uint32_t cluster_version = 1;
  DiskHealth disk_health{};
  PeerClocks peer_clocks{};
  // They answer heartbeats, but large messages do not get through (RelayingTransport::avoided).
  std::set<NodeId> avoided_peers{};
  // The cluster's settings as they apply on this node (ClusterMetadata::Settings).
  sharding::ClusterSettings settings{};
};

// Paces the work of all replicas together, so that none of them crowds out the others.
struct NodePacing {
  NodePacing(const NodeOptions& options, const NodeEnvironment& env, ReplicaHost& host)
      : write_rounds(env.clock, env.executor, options.round_spacing,
                     std::bind_front(&ReplicaHost::RequestTurn, &host)),
        read_rounds(env.clock, env.executor, options.round_spacing,
                    std::bind_front(&ReplicaHost::RequestTurn, &host)),
        snapshot_sends(options.snapshot_max_sends, env.executor),
        snapshot_receives(options.snapshot_max_receives, env.executor),
        snapshot_rate(options.snapshot_bytes_per_second, env.clock),
        scrub_rate(options.scrub_bytes_per_second, env.clock),
        lock_waiters(options.max_pending_requests / 2, options.max_pending_bytes / 2) {}

  RoundPacer write_rounds;
  RoundPacer read_rounds;
  TransferSlots snapshot_sends;
  TransferSlots snapshot_receives;
  ByteRate snapshot_rate;
  ByteRate scrub_rate;
  // Requests that wait for the locks of transactions leave half of the node's budget to others.
  RequestBudget lock_waiters;
  // What this turn has left of NodeOptions::in_place_bytes.
  size_t in_place_bytes = 0;
  // The next resting replica may flush at this time.
  MonoTime next_idle_flush{};
  // The size of the entries that all replicas have applied since the node's start.
  uint64_t applied_log_bytes = 0;
};

struct ReplicaContext {
  // The node.
  const NodeOptions& options;
  NodeEnvironment& env;
  ReplicaHost& host;
  const HostState& node;
  NodePacing& pacing;
  NodeMetrics& metrics;

  // Its disk.
  const DataDir& dir;
  DiskSpace& space;
  storage::Log& log;
  RetiredStates& retired;
  SpaceReclaimer& reclaimer;

  // Its peers.
  Outbox& outbox;
  Forwarder& forwarder;
  RetryQueue& retries;

  // Names snapshot transfers. It starts at a random number.
  uint64_t next_transfer = 1;
  // Counts over all groups, so that a process never uses a directory's name twice.
  Generation next_generation{1};

  Generation NewGeneration() { return std::exchange(next_generation, next_generation.next()); }
  // Returns the path of a state that is about to be deleted. The log must not name it, so it has
  // never had acknowledged entries of its own, or a durable record has replaced it.
  std::string PathOfUnnamed(ShardId shard, Generation generation) const {
    const std::optional<storage::RecalledGroup> recalled = log.Recall(shard);
    FLOTILLA_CHECK(!recalled.has_value() || recalled->group.generation != generation);
    return dir.GenerationPath(shard, generation);
  }
  bool RepairsInPlace() const { return node.cluster_version >= kv::kVersionWithRepairInPlace; }
  // Whether writes are refused for want of space.
  bool LacksSpace() const { return space.is_low() || log.Status().disk_full; }
  // The free space that a snapshot or a split may take.
  uint64_t RoomForCopies() const { return space.RoomForCopies(); }
  // Refuses an encoded command or a read that the cluster's version lacks.
  template <typename Request>
  std::optional<Error> RefuseIfTooNew(const Request& request) const {
    if (node.cluster_version == kv::kNewestClusterVersion) return std::nullopt;
    const uint32_t needed = kv::VersionNeededBy(request, node.cluster_version);
    if (needed <= node.cluster_version) return std::nullopt;
    return NeedsUpgrade(needed, node.cluster_version);
  }
  // Queues an item for a peer. It leaves with the next turn.
  template <typename Item>
  void Send(NodeId to, const Item& item) {
    outbox.Add(to, item);
    host.ScheduleTurn();
  }
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SHARED_REPLICA_CONTEXT_H_
