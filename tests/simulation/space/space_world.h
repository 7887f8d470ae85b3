// Clients or another program fill the disks of a cluster, and the disks stay full. Deletes must
// then work, and writes must resume. The nodes run LevelDB and keep a reserve, and all sizes are a
// fraction of real ones (docs/simulation.md#the-space-world).
#ifndef FLOTILLA_TESTS_SIMULATION_SPACE_SPACE_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_SPACE_SPACE_WORLD_H_

#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

RunResult RunSpaceWorld(const RunRequest& request);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_SPACE_SPACE_WORLD_H_
