// Makes the first state of a revived or emptied shard, beside the states that the log names.
#ifndef FLOTILLA_NODE_RECOVERY_REVIVED_STATE_H_
#define FLOTILLA_NODE_RECOVERY_REVIVED_STATE_H_

#include <vector>

#include "absl/status/statusor.h"
#include "node/recovery/assembly.h"
#include "node/recovery/open_txns.h"
#include "node/recovery/recovery_plan.h"
#include "node/recovery/stopped_dir.h"
#include "storage/log.h"

namespace flotilla::node {

struct RevivedState {
  storage::SnapshotRecord record;  // that would make it live
  std::vector<OpenTxn> open_txns;
};

// Writes the state durably as `generation`, which is unused. The node's own replicas keep their
// contents. `assembly` is finished, or null unless the plan's state is assembled. Blocking.
absl::StatusOr<RevivedState> WriteRevivedState(StoppedDir& dir, const RecoveryPlan& plan,
                                               const ShardPlan& shard, Generation generation,
                                               const Assembly* assembly);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_RECOVERY_REVIVED_STATE_H_
