// A cluster that outlives its first nodes. New nodes replace all initial ones, which are the only
// nodes in anybody's join list. Then the power fails, and the cluster must find itself again.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_MOVING_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_MOVING_WORLD_H_

#include <span>
#include <string_view>

#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

RunResult RunMovingWorld(const RunRequest& request);
std::span<const std::string_view> RequiredMovingMarks();

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_MOVING_WORLD_H_
