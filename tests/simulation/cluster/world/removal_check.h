// Checks that a node deletes a replica's state only once its durable log has stopped naming it.
// A crash would show the same, but only if it fell between the deletion and the log's next sync.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_REMOVAL_CHECK_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_REMOVAL_CHECK_H_

#include "tests/simulation/cluster/world/cluster_run.h"

namespace flotilla::simulation {

// Watches the disks of all machines of `run` from now on.
void CheckStateRemovals(ClusterRun& run);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_REMOVAL_CHECK_H_
