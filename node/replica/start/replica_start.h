// How replicas come to be: opened after a restart, written for a new cluster's bootstrap groups,
// and created empty for a group that has added this node.
#ifndef FLOTILLA_NODE_REPLICA_START_REPLICA_START_H_
#define FLOTILLA_NODE_REPLICA_START_REPLICA_START_H_

#include <algorithm>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "node/peer/copy_history.h"
#include "node/replica/shared/replica_context.h"
#include "node/state/replica_state.h"
#include "raft/raft_core.h"
#include "sharding/shard_descriptor.h"

namespace flotilla::node {

// All that is known of a replica when it begins to run.
struct ReplicaStart {
  raft::InitialState raft;
  Generation generation;
  ReplicaState state;  // empty: it waits for its first snapshot
  std::string engine_note;
  CopyHistory copy_history{};
  uint64_t seed = 0;
  // The keys of a new child have aged since its parent applied the split.
  std::optional<MonoTime> split_at;
  // With either of these, the replica runs without state (decision 56).
  absl::Status table_damage{};
  std::vector<storage::IndexRange> lost{};  // entries whose commands it has to fetch
  // When to read the damaged tables again.
  MonoTime check_tables_at{};
  // The log has lost entries up to this one, and the tables contain them all.
  LogIndex lost_but_applied{};
  // The tables end with an entry that the log has overwritten, so they must be kept.
  bool is_contradicted = false;
};

// A replica's tables: open, damaged, both, or neither if it waits for its first snapshot.
struct OpenedTables {
  ReplicaState state;
  absl::Status damage;
};

// Opens a group that the log recovered, with its applied state. Blocking, at start only. kDataLoss
// means that the replica must stay stopped and be replaced. Other errors lose no data (see
// IsTransient).
absl::StatusOr<ReplicaStart> OpenRecovered(storage::RecoveredGroup group, ReplicaContext& context);

// The steps of OpenRecovered. The first one blocks, and reports damage as its error unless the
// replica may run without state.
absl::StatusOr<OpenedTables> OpenTables(const storage::RecoveredGroup& group, bool repairs_in_place,
                                        ReplicaContext& context);
// The replica needs the commands after this entry in memory.
LogIndex LastNotNeeded(const storage::RecoveredGroup& group, const OpenedTables& tables);
// `group` has those commands, unless they are lost.
ReplicaStart StartFrom(storage::RecoveredGroup group, OpenedTables tables, ReplicaContext& context);

inline LogIndex LastIndexOf(const storage::RecoveredGroup& group) {
  return group.snapshot.index + group.entries.size();
}
inline raft::Entry& EntryAt(storage::RecoveredGroup& group, LogIndex index) {
  return group.entries.at(index - group.snapshot.index.next());
}
inline bool IsLost(const storage::RecoveredGroup& group, LogIndex index) {
  return std::ranges::any_of(group.lost, [index](const storage::IndexRange& range) {
    return range.first <= index && index <= range.last;
  });
}

// Whether the error that stopped a replica may be transient. Corruption is permanent, and a newer
// format needs a newer build.
bool IsTransient(const absl::Status& why);

// Equal slot ranges for the groups that a new cluster begins with; shard ids count from 1.
std::vector<sharding::ShardDescriptor> BootstrapShards(uint32_t count);

// A group's initial members. A shard gets as many initial nodes as the plan says, each shard
// starting one initial node further on. The metadata shard gets the first three. A group created
// later gets none.
struct BootstrapGroup {
  std::vector<NodeAddress> members;  // ascending by node, and so are their replica ids
  NodeId first_leader;               // campaigns at once: nobody has to time out
};
BootstrapGroup InitialNodesOf(ShardId shard, const Identity& identity);
// The first state of every replica in that group.
kv::AppliedState BootstrapState(const sharding::ShardDescriptor& descriptor,
                                const Identity& identity);

using ReplicaStarted = std::function<void(absl::StatusOr<ReplicaStart>)>;

// Writes the first state of a bootstrap group's replica, waits until the engine has proven it
// durable, and names it in the log. Every initial node writes the same: it stands at index 1, term
// 1, so that a member that is added later finds no entry to begin with and is sent a snapshot. The
// work goes on as long as the caller keeps what is returned.
std::shared_ptr<void> FoundReplica(const sharding::ShardDescriptor& descriptor,
                                   ReplicaContext& context, ReplicaStarted done);

// Records a replica's first state in the log. The replica exists from then on.
void NameInLog(ReplicaStart start, ReplicaContext& context, ReplicaStarted done);

// A replica without state: it may vote, and waits for a snapshot. Named in the log before it runs,
// so that it cannot forget what it promised.
void CreateEmptyReplica(ShardId shard, ReplicaId replica, ReplicaContext& context,
                        ReplicaStarted done);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_START_REPLICA_START_H_
