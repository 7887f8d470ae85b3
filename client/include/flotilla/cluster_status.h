// A cluster as its nodes describe it.
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CLUSTER_STATUS_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CLUSTER_STATUS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "flotilla/export.h"
#include "flotilla/status.h"

namespace flotilla {
inline namespace client_v1 {

// What a shard's leader knows of one of its members.
struct MemberProgress {
  uint64_t node_id = 0;
  bool voter = false;
  uint64_t match_index = 0;       // how much of the leader's log it is known to hold
  bool active = false;            // the leader has heard from it recently
  bool snapshot_pending = false;  // it is being sent a snapshot
};

// A replica of a shard on one node.
struct ReplicaStatus {
  uint64_t shard_id = 0;
  // The version and slots in the applied state. Version 0: the replica awaits its first snapshot.
  uint64_t shard_version = 0;
  uint32_t first_slot = 0;
  uint32_t last_slot = 0;
  uint64_t replica_id = 0;
  std::string role;             // "leader", "follower", "candidate" or "learner"
  uint64_t leader_node_id = 0;  // 0: none known
  uint64_t term = 0;
  uint64_t commit_index = 0;
  uint64_t applied_index = 0;
  uint64_t last_log_index = 0;
  uint64_t engine_bytes = 0;
  uint64_t pending_requests = 0;
  double requests_per_second = 0;       // served by this replica over the last few seconds
  std::vector<uint64_t> voters;         // node ids
  std::vector<uint64_t> learners;       // node ids
  std::vector<MemberProgress> members;  // all members; only the leader knows their progress
  std::string failure;                  // why the replica stopped; empty while it is healthy
  bool divergent = false;               // it leads, and the shard's replicas are known to differ
  bool restoring = false;               // an unfinished restore makes the shard refuse requests
  uint64_t txn_locks = 0;               // transactions across shards that have locks here
  uint64_t txn_records = 0;             // those that this shard coordinates
  double oldest_txn_seconds = 0;        // how long the replica has known the oldest of both
  uint64_t lock_waiters = 0;            // requests that wait for a transaction or a snapshot read
  uint64_t snapshot_views = 0;          // views that it keeps for snapshot reads
  // A node whose replica has committed other entries than this one. 0: none.
  uint64_t contradicted_by_node_id = 0;
};

// A former replica that its node keeps on disk until an operator discards it.
struct KeptReplica {
  uint64_t shard_id = 0;  // 0: the metadata shard
  std::string path;       // on that node
  // True: the shard lacks entries that this replica had committed. False: a scrub found that its
  // rows differed from those of the majority.
  bool contradicted = false;
};

// A node as the metadata shard lists it.
struct ListedNode {
  uint64_t node_id = 0;
  std::string client_address;
  std::string peer_address;
  std::string zone;     // empty: a zone of its own
  uint32_t weight = 0;  // capacity, relative to others'
  std::string duty;     // "serve", "drain" (to be emptied) or "leave" (to be emptied and forgotten)
  // The time since the metadata leader last heard from the node. Only that leader sets it.
  std::optional<double> silent_seconds;
  std::string host{};  // empty: a host of its own
};

// The progress of a new replica that is catching up.
struct TransferProgress {
  uint64_t bytes_done = 0;
  uint64_t bytes_total = 0;  // 0: unknown, or nothing to transfer
  uint64_t entries_behind = 0;
  // The estimated time until all bytes have arrived, at the rate so far.
  std::optional<double> seconds_left;
};

// A step that the balancer is carrying out.
struct StepUnderWay {
  std::string what;       // "move shard 3 from node 1 to node 4"
  uint64_t shard_id = 0;  // 0: the metadata shard itself
  double seconds = 0;
  uint64_t operation_id = 0;  // 0: a leadership transfer, which leaves no record
  TransferProgress progress;
};

// A move, an addition or removal of a replica, or a split, as the metadata shard records it.
struct ClusterOperation {
  uint64_t operation_id = 0;  // grows; never reused
  std::string what;           // "move shard 3 from node 1 to node 4"
  uint64_t shard_id = 0;      // 0: the metadata shard itself
  std::string cause;
  std::string state;   // "running", "cancelling", "succeeded", "failed" or "cancelled"
  std::string reason;  // why it failed, a note on how it ended, or the figures behind a split
  int64_t begin_unix_ms = 0;
  double seconds = 0;  // the time since it began, or its duration once it has ended
  TransferProgress progress;

  bool has_ended() const { return state != "running" && state != "cancelling"; }
};

// The metadata of nodes and shards, as one node knows it.
struct DirectoryStatus {
  uint64_t leader_node_id = 0;  // 0: none known
  uint64_t map_version = 0;
  uint32_t replicas_wanted = 0;  // per shard, given enough nodes
  std::vector<ListedNode> nodes;
  // Whether the metadata leader answered. Only it knows the silent nodes and the running steps.
  bool from_leader = false;
  std::vector<StepUnderWay> steps;
  // The answering node's replica of the metadata shard, if it has one.
  std::optional<ReplicaStatus> replica;
  // The number of slots whose shard the answering node does not know yet.
  uint32_t unknown_slots = 0;
  uint32_t own_replicas_wanted = 3;  // of the metadata shard itself, given enough nodes
};

// A peer's host name that a node cannot resolve.
struct NameFailure {
  std::string name;
  std::string why;
};

// What a node uses of its machine, measured once a second.
struct NodeResources {
  // The file system of the data directory, as df reports it. Both are 0 if that fails.
  uint64_t disk_used_bytes = 0;
  uint64_t disk_free_bytes = 0;
  uint64_t disk_min_free_bytes = 0;  // with less free space, the node refuses writes
  uint64_t memory_bytes = 0;         // resident
  double cpu_cores = 0;              // CPU time per second
  uint64_t uptime_seconds = 0;
};

// Whether a node's copy of the users and roles is current. A node serves keys only if it is.
enum class UsersState : uint8_t {
  kCurrent,      // also when the cluster has no users
  kUnconfirmed,  // the node cannot read the shard that stores the users
  kRolledBack,   // that shard holds an older version than the node, as after a recovery
};

struct NodeStatus {
  std::string endpoint;  // the address that the request went to
  Status status;         // the result of the request; on failure the fields below are empty
  uint64_t node_id = 0;
  uint64_t cluster_id = 0;
  std::string phase;   // "serving", "joining", ...
  std::string detail;  // describes what the node is waiting for
  bool ready = false;
  bool disk_full = false;
  std::string version;
  uint64_t log_bytes = 0;
  std::vector<uint64_t> connected;  // the nodes it is connected to
  std::vector<ReplicaStatus> replicas;
  DirectoryStatus directory;
  std::vector<NameFailure> unresolved_names;
  // The time until the node's certificate or its CA's expires. Unset without TLS.
  std::optional<int64_t> certificate_seconds_left{};
  // Whether one of them is near its end, measured by its lifetime. Unset if the node does not say.
  std::optional<bool> certificate_expiring{};
  UsersState users_state = UsersState::kCurrent;
  std::optional<NodeResources> resources{};  // unset by releases up to 0.2.0
  // The restore point of the last successful backup that the node took part in. 0: none.
  int64_t last_backup_unix_ms = 0;
  bool recovered = false;  // its data directory has been through `flotilla debug recover`
  bool disk_hung = false;  // a write to its disk has not returned for several seconds
  bool disk_slow = false;  // its disk is much slower than those of its peers
  // Its data directory is older than its peers remember it, and some replicas do not vote yet.
  bool went_back_in_time = false;
  std::vector<KeptReplica> kept_replicas{};
  std::vector<uint64_t> stalled{};  // the nodes to which its link drops large messages
  std::vector<uint64_t> relayed{};  // the nodes that it reaches only through a third one
  bool disk_out_of_inodes = false;  // this is why its disk counts as full
  std::string disk_write_error{};   // set if its disk has refused every write for several seconds
};

// A replica as its shard's leader and its own node describe it.
struct ShardReplica {
  uint64_t node_id = 0;
  std::string role;  // "leader", "voter" or "learner"
  // "ok", "snapshot" (receiving one), "silent" or "failed". Without a leader the state is
  // "leaderless", or "unknown" if the replica's node is unreachable too.
  std::string state;
  // How many entries the replica is behind the leader. Unset if there is no leader.
  std::optional<uint64_t> lag;
  uint64_t bytes = 0;  // 0 unless its node answers
};

// A shard, merged from what all nodes say.
struct ShardStatus {
  uint64_t shard_id = 0;
  uint64_t shard_version = 0;
  uint32_t first_slot = 0;  // both ends inclusive
  uint32_t last_slot = 0;
  uint64_t leader_node_id = 0;         // 0: the answering nodes know of no leader
  std::vector<ShardReplica> replicas;  // by node id
  uint64_t bytes = 0;                  // the size of its largest replica
  // The sums over all replicas.
  uint64_t pending_requests = 0;
  double requests_per_second = 0;
};

// A node of the cluster, merged from the metadata shard, its own answer and what the shards'
// leaders say.
struct ClusterNode {
  uint64_t node_id = 0;
  std::string client_address;
  std::string peer_address;
  std::string zone;
  uint32_t weight = 0;
  std::string duty;  // from the metadata shard; empty if the node is not listed there
  // "up", "down", "draining" or "leaving" (even when already empty), or "unreachable" (the node has
  // peers connected but does not answer this client). A node that has yet to join shows its phase.
  std::string state;
  std::optional<double> down_seconds;  // set if the node is down and the duration is known
  uint64_t replicas = 0;               // shard replicas that it holds
  uint64_t leaders = 0;                // shards that it leads
  std::string directory_role;          // "leader", "voter", "learner" or empty
  // The problem that the node reports, if any: "disk full", "2 replicas failed", "refuses keys" or
  // "not ready".
  std::string trouble;
  std::string host{};  // empty: a host of its own
};

struct HealthProblem {
  // A stable identifier such as "node_down". docs/health.md lists them all.
  std::string kind;
  std::string text;              // a sentence
  std::vector<uint64_t> shards;  // the affected shards; 0: the metadata shard
  uint64_t node_id = 0;          // the affected node, if any

  friend bool operator==(const HealthProblem& a, const HealthProblem& b) {
    return a.kind == b.kind && a.shards == b.shards && a.node_id == b.node_id;
  }
};

struct ClusterHealth {
  // "healthy", "degraded" (every shard is served, but something needs attention) or "unavailable"
  // (some keys are not served).
  std::string state;
  std::vector<HealthProblem> problems;  // causes first, such as a node that is down
  // How many more nodes may fail, in the worst case, while every shard and the metadata shard keep
  // a majority of their voters.
  uint64_t failures_tolerated = 0;
  std::vector<StepUnderWay> steps;
  // Conditions that do not change the state, such as a disk that is nearly full.
  std::vector<HealthProblem> warnings{};
};

struct ClusterStatus {
  std::vector<NodeStatus> nodes;  // by node id; those that did not answer come last

  // Whether every node that a shard depends on answers, every answering node is ready, and every
  // shard has a leader. health() is stricter: it also counts the replicas.
  FLOTILLA_EXPORT bool healthy() const;
  // What is wrong, one sentence each; empty when healthy.
  FLOTILLA_EXPORT std::vector<std::string> problems() const;
  // All shards that the nodes report, ordered by slot.
  FLOTILLA_EXPORT std::vector<ShardStatus> shards() const;

  // Whether shards() is complete, with every slot in exactly one shard.
  FLOTILLA_EXPORT bool knows_all_shards() const;

  // The metadata shard, as the best-informed node reports it.
  FLOTILLA_EXPORT DirectoryStatus directory() const;
  // The metadata shard's Raft group, as shard 0. Empty if no answering node has a replica of it.
  FLOTILLA_EXPORT std::optional<ShardStatus> directory_shard() const;
  // All nodes that the metadata shard lists, and those that answer, by node id.
  FLOTILLA_EXPORT std::vector<ClusterNode> members() const;
  FLOTILLA_EXPORT ClusterHealth health() const;
  // The newest restore point that any answering node knows of, in Unix milliseconds. 0: none.
  FLOTILLA_EXPORT int64_t last_backup_unix_ms() const;
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CLUSTER_STATUS_H_
