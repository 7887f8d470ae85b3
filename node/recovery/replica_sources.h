// Collects the states and the entries that stopped replicas can contribute to one replica's log.
#ifndef FLOTILLA_NODE_RECOVERY_REPLICA_SOURCES_H_
#define FLOTILLA_NODE_RECOVERY_REPLICA_SOURCES_H_

#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "node/recovery/joined_log.h"
#include "node/recovery/stopped_dir.h"
#include "storage/partial_state.h"

namespace flotilla::node {

// The rows of a replica after some entry in [earliest, latest]. The two differ if the row that
// names the entry is unreadable.
struct SourceState {
  storage::PartialState state;
  LogIndex earliest;
  LogIndex latest;

  bool IsAt(LogIndex index) const { return earliest == index && latest == index; }
};

struct ReplicaSources {
  JoinedLog log;
  std::vector<SourceState> states{};
};

// Reads all tables of the shard in `dirs`, which include `home`. It leaves out a replica that is
// suspect, as an outvoted one is, or that has committed an entry which the log of `home` lacks.
absl::StatusOr<ReplicaSources> CollectSources(StoppedDir& home, std::span<StoppedDir* const> dirs,
                                              ShardId shard);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_RECOVERY_REPLICA_SOURCES_H_
