// A cluster whose disks or processors are too slow for its callers. It must go on completing most
// of what it can, keep its leases, and recover once the overload has ended.
#ifndef FLOTILLA_TESTS_SIMULATION_OVERLOAD_OVERLOAD_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_OVERLOAD_OVERLOAD_WORLD_H_

#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

RunResult RunOverloadWorld(const RunRequest& request);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_OVERLOAD_OVERLOAD_WORLD_H_
