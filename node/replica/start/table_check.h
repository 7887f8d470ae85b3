// Reads all tables of a closed replica, in the background, to find out whether they are sound.
#ifndef FLOTILLA_NODE_REPLICA_START_TABLE_CHECK_H_
#define FLOTILLA_NODE_REPLICA_START_TABLE_CHECK_H_

#include <functional>
#include <memory>

#include "node/replica/shared/replica_context.h"

namespace flotilla::node {

// Its only change on the disk is to remove the damage mark of sound tables. Dropping the returned
// handle cancels the work, also within `done`.
std::shared_ptr<void> CheckTables(const storage::RecoveredGroup& group, ReplicaContext& context,
                                  std::function<void(const absl::Status&)> done);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_START_TABLE_CHECK_H_
