// The fork world recovers a shard offline whose replicas have committed different histories, and
// whose tables are damaged. The recovered shard must not mix the rows of the two.
#ifndef FLOTILLA_TESTS_SIMULATION_ROLLBACK_FORK_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_ROLLBACK_FORK_WORLD_H_

#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

RunResult RunForkWorld(const RunRequest& request);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_ROLLBACK_FORK_WORLD_H_
