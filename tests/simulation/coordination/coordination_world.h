// The coordination world runs whole nodes with writers, watchers and holders of leases and locks.
//
//   1. Under random faults, splits and moves, every response must be right.
//   2. In the healed cluster, leases must also end on time, even across one more change of leader.
//   3. In the end, every watch must catch up, and no row of a lease or a history may be left.
#ifndef FLOTILLA_TESTS_SIMULATION_COORDINATION_COORDINATION_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_COORDINATION_COORDINATION_WORLD_H_

#include <span>
#include <string_view>

#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

// Runs one seed, with all options drawn from it.
RunResult RunCoordinationWorld(const RunRequest& request);

// A sweep must have seen these situations.
std::span<const std::string_view> RequiredCoordinationMarks();

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_COORDINATION_COORDINATION_WORLD_H_
