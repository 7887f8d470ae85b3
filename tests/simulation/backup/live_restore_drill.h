// Restores a prefix into a cluster that has faults, beside a client that writes the same keys.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_LIVE_RESTORE_DRILL_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_LIVE_RESTORE_DRILL_H_

#include <chrono>

#include "tests/simulation/backup/backup_tool.h"
#include "tests/simulation/backup/dir_judge.h"
#include "tests/simulation/backup/faulty_cluster.h"
#include "tests/simulation/backup/transfers.h"
#include "tests/simulation/backup/write_ledger.h"

namespace flotilla::simulation {

// The target's wall time must be this far ahead of the source's. A TTL that starts again then
// shows.
inline constexpr std::chrono::hours kLiveRestoreDelay{100};

// Repeats the restore until it has finished, and checks its counts and every key that it wrote.
// Precondition: the target has started, and has none of the ledger's keys.
void RestoreLiveAndCheck(FaultyCluster& target, BackupTool& tool, const WriteLedger& ledger,
                         const Transfers& transfers, const DirJudge::Choice& choice);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_LIVE_RESTORE_DRILL_H_
