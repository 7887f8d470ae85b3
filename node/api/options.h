// The settings of a node.
#ifndef FLOTILLA_NODE_API_OPTIONS_H_
#define FLOTILLA_NODE_API_OPTIONS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/ids.h"
#include "kv/cluster_version.h"
#include "kv/command.h"
#include "kv/state_machine.h"
#include "node/api/space_limits.h"
#include "raft/raft_core.h"
#include "sharding/cluster_settings.h"
#include "storage/log.h"

namespace flotilla::node {

struct NodeOptions {
  NodeId node;
  std::string data_dir;
  std::vector<std::string> join;  // peer addresses, our own may be among them
  uint32_t initial_nodes = 1;
  std::string advertise_peer;
  std::string advertise_client;
  std::string advertise_redis;          // empty: the node has no such port
  std::string advertise_redis_cluster;  // likewise
  // Nodes of one zone fail together. Empty: a zone of its own.
  std::string zone;
  // Nodes of one host share a machine. Empty: a host of its own.
  std::string host;
  // The node's capacity relative to others. With 0 it gets no replicas.
  uint32_t weight = 1;

  // Tests lower this to stand in for an older release.
  uint32_t supported_version = kv::kNewestClusterVersion;

  // The number of shards in a new cluster. Each owns an equal slot range.
  uint32_t initial_shards = 1;
  // Set if no operator has chosen the limit for values. `limits` then has that of older releases,
  // whose nodes must agree with it at a bootstrap. A cluster without such nodes begins with this
  // one, and the node accepts whatever its cluster does.
  std::optional<size_t> value_bytes_of_new_cluster;

  raft::RaftOptions raft;
  Duration tick = std::chrono::milliseconds(50);

  // Every shard has this many replicas, or an odd number where nodes are fewer. 0: one on every
  // initial node.
  uint32_t replicas = 0;
  // Whether this node, when it leads the metadata shard, moves replicas and leaders and splits
  // shards.
  bool balance = false;
  // A node's replicas are replaced once it has been silent for this long.
  Duration dead_after = std::chrono::minutes(10);
  // The metadata shard forgets a node that has left, holds no replica and has been silent for this
  // long.
  Duration gone_after = std::chrono::seconds(15);
  // A replica keeps this many bytes of applied entries while it drafts a split's child. Beyond
  // that, and always with 0, it makes the child at the split.
  uint64_t child_draft_bytes = 16 << 20;
  // A new cluster stores these, if its first metadata leader runs with them.
  sharding::ClusterSettings initial_settings;
  // These two override the cluster's settings.
  std::optional<uint64_t> split_bytes;
  std::optional<uint64_t> split_load;
  // The balancer splits no shard once there are this many.
  uint32_t max_shards = 4096;
  // The balancer averages load over one span before it splits a shard, and over several before it
  // moves leaders. It ignores loads below `least_load` requests per second.
  Duration load_span = std::chrono::seconds(30);
  uint64_t least_load = 50;

  storage::LogOptions log;  // directory, node and incarnation are filled in by the node
  kv::Limits limits;
  kv::SessionLimits session_limits;

  // Limits on unanswered requests, counted over all shards and including forwarded ones. The bytes
  // are those of commands and keys.
  size_t max_pending_requests = 100'000;
  size_t max_pending_bytes = 256 << 20;
  // The most bytes of client commands in one log entry.
  size_t max_entry_bytes = 1 << 20;
  // A round of writes or reads waits at most this long for the answers to the last one
  // (node/replica/shared/round_pacer.h). With 0 every turn is a round.
  Duration round_spacing = std::chrono::milliseconds(8);
  // One turn applies and reads at most this many bytes on the node's own thread, which takes about
  // a millisecond.
  size_t in_place_bytes = 256 << 10;
  // A follower gathers committed puts up to either limit, and applies them as one batch.
  Duration gather_for = std::chrono::milliseconds(200);
  size_t gather_bytes = 128 << 10;
  // After a restart, a leader counts at most this much downtime towards the expiry of keys, by its
  // own wall clock. nullopt: it counts all that the wall clocks of a majority vouch for.
  std::optional<Duration> expiry_outage_max;
  // The shards that this node leads keep the changes to watched keys up to either limit. They stop
  // recording a range when no watch has renewed it for the retention time.
  Duration history_retention = std::chrono::hours(1);
  uint64_t history_bytes = 128 << 20;
  // A replica flushes its engine when the log after the durable index exceeds either limit.
  uint64_t flush_log_bytes = 192 << 20;
  uint64_t flush_log_entries = 200'000;
  // The approximate limit on unflushed writes of all replicas (node/replica/log/memtable_budget.h).
  uint64_t memtable_budget_bytes = 32 << 20;
  // The node's replicas share these evenly: the applied entries that are kept for slow peers, and
  // the committed entries that wait to be applied. The limits in `raft` hold for each replica too.
  size_t entry_cache_budget_bytes = SIZE_MAX;
  size_t unapplied_budget_bytes = SIZE_MAX;
  // A replica rests once it has applied less than `rest_flush_bytes` in this time: it frees its
  // cached log entries, and flushes its engine if at least that much is unflushed.
  Duration rest_after = std::chrono::seconds(10);
  uint64_t rest_flush_bytes = 1 << 20;
  // A replica whose state changes measures its garbage at this interval, and lets this many bytes
  // of it pass in any case (node/state/space_watch.h).
  Duration reclaim_interval = std::chrono::seconds(5);
  uint64_t reclaim_slack_bytes = 256 << 10;
  // A group's log is compacted once at least this many entries can be dropped.
  uint64_t compact_log_entries = 10'000;
  // From --min-free-space.
  SpaceLimits space{64 << 20};
  size_t snapshot_chunk_bytes = 256 << 10;
  size_t snapshot_window_chunks = 8;
  // All snapshots that this node sends share this rate. 0: no limit.
  uint64_t snapshot_bytes_per_second = 128 << 20;
  // The most snapshots that are sent, and received, at once. Others wait. 0: no limit.
  size_t snapshot_max_sends = 2;
  size_t snapshot_max_receives = 2;
  // Both sides keep an interrupted snapshot this long, so that it can be resumed.
  Duration snapshot_keep = std::chrono::minutes(1);
  // The replicas of each shard that this node leads are compared once in this time. 0: never.
  Duration scrub_interval{0};
  // The comparisons of all shards share this rate (0: no limit), and read pages of this size.
  uint64_t scrub_bytes_per_second = 4 << 20;
  uint32_t scrub_page_bytes = 512 << 10;

  // Sets `space`, and the log's part of it.
  void LimitSpace(const SpaceLimits& thresholds) {
    space = thresholds;
    log.keep_free_bytes = space.engines;
    log.keep_free_bytes_when_full = space.full_log;
  }
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_OPTIONS_H_
