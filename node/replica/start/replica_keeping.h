// Moves a stopped replica's state, and a copy of its log, out of the reach of all cleanups
// (storage/snapshot/kept_replica.h).
#ifndef FLOTILLA_NODE_REPLICA_START_REPLICA_KEEPING_H_
#define FLOTILLA_NODE_REPLICA_START_REPLICA_KEEPING_H_

#include <functional>
#include <memory>
#include <optional>

#include "node/replica/shared/replica_context.h"
#include "storage/snapshot/kept_replica.h"

namespace flotilla::node {

// Gets nullopt if the replica has no state on disk. After an error the log still has its entries.
using ReplicaKept = std::function<void(absl::StatusOr<std::optional<storage::KeptReplica>>)>;

// The replica's engine must be closed, and nothing else may write its records meanwhile. `done`
// runs later, unless the result is released first. The log supplies the description's note and
// indexes.
std::shared_ptr<void> KeepReplica(const storage::KeptDescription& description,
                                  ReplicaContext& context, ReplicaKept done);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_START_REPLICA_KEEPING_H_
