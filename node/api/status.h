// The status of a node, its replicas and the metadata shard.
#ifndef FLOTILLA_NODE_API_STATUS_H_
#define FLOTILLA_NODE_API_STATUS_H_

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/metadata/operation_record.h"
#include "node/api/disk_status.h"
#include "node/api/peer_transport.h"
#include "node/api/transfer_meter.h"
#include "raft/raft_core.h"
#include "sharding/cluster_settings.h"
#include "sharding/node_record.h"
#include "storage/log.h"
#include "storage/snapshot/kept_replica.h"

namespace flotilla::node {

enum class NodePhase : uint8_t {
  kStarting,  // reading the disk
  kJoining,   // looking for its cluster
  kServing,
  kStopping,
  kFailed,
};
std::string_view ToString(NodePhase phase);

// How far a requested comparison of a shard's replicas has come.
struct ScrubProgress {
  LogIndex after;  // only a pass that begins after this entry counts
  bool finished = false;
  uint64_t pages = 0;
  bool divergent = false;
  bool all_equal = false;  // every member took part in the whole pass, and none differs
};

// For `cluster status`, /readyz, metrics and the simulator's invariants.
struct ReplicaStatus {
  ShardId shard;
  uint64_t shard_version = 0;
  sharding::SlotRange slot_range;
  raft::RaftStatus raft;
  bool is_behind = false;  // it has not been up to date with its leader in the last second
  LogIndex engine_durable;
  uint64_t engine_bytes = 0;
  uint64_t compaction_debt_bytes = 0;
  uint64_t pending_writes = 0;
  uint64_t pending_reads = 0;
  double requests_per_second = 0;  // served by this replica, over the last seconds
  bool failed = false;
  std::string failure;
  // It has failed, but runs without state, and so counts for the majority (decision 56).
  bool still_votes = false;
  // The replica leads, and the rows of the shard's replicas are known to differ.
  bool divergent = false;
  ClusterId restored_from;  // none unless the shard was filled from a backup
  bool restoring = false;   // a restore has begun and not finished, so clients are refused
  uint64_t leases = 0;
  uint64_t lease_lock_waiters = 0;  // for locks and elections; only a leader has any
  uint64_t watched_ranges = 0;
  uint64_t history_bytes = 0;
  // Transactions across shards that have locks here, and those that have their record here.
  uint64_t txn_locks = 0;
  uint64_t txn_records = 0;
  Duration oldest_txn{0};  // the age of the oldest of both, since this replica saw it
  uint64_t lock_waiters = 0;
  bool is_held = false;  // for a snapshot read
  uint64_t pinned_views = 0;
  // A member that has lately shown other committed entries than this replica has, or none.
  NodeId contradicted_by;
};
// The metadata of nodes and shards, as this node knows it.
struct MetadataStatus {
  // This node's replica of the metadata shard, if it has one.
  std::optional<ReplicaStatus> replica;
  NodeId leader;  // none when unknown
  uint64_t map_version = 0;
  uint32_t replicas_wanted = 0;
  uint32_t own_replicas_wanted = 0;  // of the metadata shard itself
  std::vector<sharding::NodeRecord> nodes;
  // Only the metadata leader fills `heard` and `under_way`. A node's silence counts from its
  // last report, or from the beginning of this leadership.
  struct Heard {
    NodeId node;
    Duration ago{0};
  };
  std::vector<Heard> heard;
  struct StepUnderWay {
    std::string step;  // "move shard 3 from node 1 to node 4"
    ShardId shard;
    Duration since{0};
    kv::OperationId operation;  // none if the metadata shard does not record the step
    TransferMeter::Reading progress;
  };
  std::vector<StepUnderWay> under_way;
};
// A long-running operation on the cluster, with its progress.
struct OperationStatus {
  kv::OperationRecord record;
  Duration since{0};  // how long it has run, or ran
  TransferMeter::Reading progress;
};
using SettingsDone = std::function<void(absl::StatusOr<sharding::ClusterSettings>)>;

struct NodeStatus {
  NodeAddress self;
  ClusterId cluster;
  uint32_t cluster_version = 1;
  NodePhase phase = NodePhase::kStarting;
  std::string detail;  // what the node is waiting for, or why it has failed
  // The data directory has lost writes that peers saw, and some replica does not vote yet.
  bool went_back_in_time = false;
  std::vector<NodeAddress> peers;
  std::vector<NodeId> connected;
  // The connected peers whose link drops large messages, and the peers behind a lasting relay.
  std::vector<NodeId> stalled;
  std::vector<NodeId> relayed;
  std::vector<ReplicaStatus> replicas;  // of shards
  MetadataStatus metadata;
  storage::LogStatus log;
  DiskStatus disk;
  std::vector<storage::KeptReplica> kept;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_STATUS_H_
