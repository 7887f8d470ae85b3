// The rollback world restores one node's disk from an old image, and lets that node form a majority
// with nodes that were away. The other nodes, the witnesses, have the writes that this majority
// lacks, and return later.
//
// Raft's promises end there, so the oracles of the other worlds are off. Instead, every write that
// a replica knew to be committed must still be served or lie in a kept replica, and every shard
// must become whole again by itself.
#ifndef FLOTILLA_TESTS_SIMULATION_ROLLBACK_ROLLBACK_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_ROLLBACK_ROLLBACK_WORLD_H_

#include <span>
#include <string_view>

#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

RunResult RunRollbackWorld(const RunRequest& request);

// A sweep must have seen these situations.
std::span<const std::string_view> RequiredRollbackMarks();

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_ROLLBACK_ROLLBACK_WORLD_H_
