// The scrub world compares the replicas of whole nodes all the time.
//
// For an odd seed it damages rows of single replicas while they crash, lag, move and split. No
// sound replica may be stopped, a difference must be reported once the faults have ended, and one
// must be repaired where two independent witnesses oppose it.
//
// An even seed runs the cluster or the store world. No fault there changes a row, so any alarm
// fails the run.
#ifndef FLOTILLA_TESTS_SIMULATION_SCRUB_SCRUB_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_SCRUB_SCRUB_WORLD_H_

#include <span>
#include <string_view>

#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

RunResult RunScrubWorld(RunRequest request);

// A sweep must have seen these situations.
std::span<const std::string_view> RequiredScrubMarks();

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_SCRUB_SCRUB_WORLD_H_
