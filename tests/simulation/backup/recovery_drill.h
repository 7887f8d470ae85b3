// Runs node/recovery/ on the disks of a cluster's survivors, and checks the cluster afterwards.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_RECOVERY_DRILL_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_RECOVERY_DRILL_H_

#include <cstdint>
#include <string>

#include "tests/simulation/backup/faulty_cluster.h"
#include "tests/simulation/backup/transfers.h"
#include "tests/simulation/backup/write_ledger.h"

namespace flotilla::simulation {

enum class RecoveryDamage : uint8_t {
  kNone,
  kOneNode,      // the states of some replicas on one survivor are unreadable
  kAllReplicas,  // needs real LevelDB (table_damage.h)
};

// The cluster is down. The tool is interrupted and run again until it succeeds, and the started
// survivors must then hold what its report has promised. Returns whether the cluster has a new id.
bool RecoverAndCheck(FaultyCluster& cluster, WriteLedger& ledger, const Transfers& transfers,
                     RecoveryDamage damage);

// Makes a running cluster of three nodes lose two, and with them a write of `key`. The recovered
// cluster must not give out that write's version again, however high a restore has set it.
void CheckVersionsAfterRecovery(FaultyCluster& cluster, const std::string& key);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_RECOVERY_DRILL_H_
