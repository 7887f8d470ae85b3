// The upgrade world runs nodes of several builds under faults, and raises the cluster version
// (docs/simulation.md).
#ifndef FLOTILLA_TESTS_SIMULATION_UPGRADE_UPGRADE_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_UPGRADE_UPGRADE_WORLD_H_

#include <span>
#include <string_view>

#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

RunResult RunUpgradeWorld(const RunRequest& request);

// A sweep must have seen these situations.
std::span<const std::string_view> RequiredUpgradeMarks();

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_UPGRADE_UPGRADE_WORLD_H_
