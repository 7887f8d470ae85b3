#include "node/state/replica_state.h"

#include "base/status_macros.h"

namespace flotilla::node {

absl::StatusOr<ReplicaState> OpenReplicaState(storage::EngineSource& engines,
                                              const std::string& dir, std::string_view note,
                                              ShardId shard) {
  ReplicaState state;
  FLOTILLA_ASSIGN_OR_RETURN(state.engine, engines.Open(dir, note, /*create=*/false));
  FLOTILLA_ASSIGN_OR_RETURN(state.machine, kv::StateMachine::Load(*state.engine, shard));
  state.dir = dir;
  return state;
}

}  // namespace flotilla::node
