// The repair world damages the tables and logs of several replicas at once, and demands that the
// cluster repairs itself whenever the data is intact somewhere (docs/simulation.md).
#ifndef FLOTILLA_TESTS_SIMULATION_REPAIR_REPAIR_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_REPAIR_REPAIR_WORLD_H_

#include <span>
#include <string_view>

#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

RunResult RunRepairWorld(const RunRequest& request);
std::span<const std::string_view> RequiredRepairMarks();

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_REPAIR_REPAIR_WORLD_H_
