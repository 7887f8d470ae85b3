// What somebody sees who looks into the store itself, for those who judge a history in which many
// ends are unknown.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_ORACLE_STATE_WITNESS_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_ORACLE_STATE_WITNESS_H_

#include <vector>

#include "base/clock.h"
#include "base/ids.h"
#include "storage/engine.h"
#include "tests/simulation/history/history.h"

namespace flotilla::simulation {

// Reads of the keys that a write has touched, by slot. `state` is the newest of its shard and came
// to be right now: whatever has an answer is in it, and whatever begins later comes after it.
std::vector<HistoryCall> WitnessesOf(ShardId shard, const storage::WriteBatch& batch,
                                     const storage::StateReader& state, Duration now);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_ORACLE_STATE_WITNESS_H_
