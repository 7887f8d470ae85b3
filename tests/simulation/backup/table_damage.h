// Damages the LevelDB files of every replica of a stopped cluster.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_TABLE_DAMAGE_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_TABLE_DAMAGE_H_

#include <set>

#include "base/ids.h"
#include "base/random.h"
#include "tests/simulation/backup/faulty_cluster.h"

namespace flotilla::simulation {

// Returns the shards of which every row and entry that is needed is still intact somewhere.
std::set<ShardId> DamageAllReplicas(FaultyCluster& cluster, Random& random);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_TABLE_DAMAGE_H_
