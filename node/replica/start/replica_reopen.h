// Restarts a replica within the process: after a transient error (a full disk, too many open files,
// a failed background job of the engine), and before and after a repair in place. It reopens the
// engine, and reads the entries that the tables lack from the log.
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
// suspect, and is stopped with its engine closed. If `table_damage` is an error, the tables stay
// closed. Dropping the returned handle cancels the work.
std::shared_ptr<void> ReopenReplica(ShardId shard, absl::Status table_damage,
                                    ReplicaContext& context, ReplicaStarted done);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_START_REPLICA_REOPEN_H_
