// Describes a replayed command in the terms of the promises: its events and the leases that it
// uses and ends.
#ifndef FLOTILLA_TESTS_SIMULATION_COORDINATION_COMMAND_EFFECTS_H_
#define FLOTILLA_TESTS_SIMULATION_COORDINATION_COMMAND_EFFECTS_H_

#include <string>

#include "kv/commands/lease_operations.h"
#include "tests/simulation/coordination/applied_command.h"
#include "tests/simulation/coordination/shard_replay.h"

namespace flotilla::simulation {

// The name by which the checkers know a lease.
std::string NameOfLease(const kv::LeaseId& id);

// Leaves out whatever concerns the slots of other shards.
AppliedCommand EffectsOf(const ReplayedStep& step, Duration now);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_COORDINATION_COMMAND_EFFECTS_H_
