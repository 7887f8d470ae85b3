// Restarts, within the process, a replica that stopped on a transient error (a full disk, too many
// open files, a failed background job of the engine). It reopens the engine and reapplies the
// missing entries from the log. All data is intact, so peers are not involved.
#ifndef FLOTILLA_NODE_REPLICA_START_REPLICA_REOPEN_H_
#define FLOTILLA_NODE_REPLICA_START_REPLICA_REOPEN_H_

#include <memory>
#include <optional>

#include "base/clock.h"
#include "node/replica/shared/replica_context.h"
#include "node/replica/start/replica_start.h"

namespace flotilla::node {

// When to try again: soon after the first failure, later after each that follows closely.
class ReopenBackoff {
 public:
  // The moment of the next attempt.
  MonoTime Failed(MonoTime now);

 private:
  std::optional<MonoTime> last_failure_;
  Duration delay_{};
};

// Does for one replica what a restart would. Preconditions: the replica is live in the log, is not
// suspect, and is stopped with its engine closed. Dropping the returned handle cancels the work.
std::shared_ptr<void> ReopenReplica(ShardId shard, ReplicaContext& context, ReplicaStarted done);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_START_REPLICA_REOPEN_H_
