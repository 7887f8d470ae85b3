// The backup world runs backup/ and node/recovery/ on whole nodes.
//
//   1. Writers, transfers across shards, `backup create` and `backup prune` work under faults of
//      the cluster and the tool.
//   2. The cluster heals and is backed up once more, or loses its majority and is recovered.
//   3. Every point of the backup is restored and judged, and so are some times between them.
//   4. One of them is restored into a new cluster of another shape, under faults again.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_BACKUP_WORLD_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_BACKUP_WORLD_H_

#include <span>
#include <string_view>

#include "tests/simulation/run_record.h"

namespace flotilla::simulation {

// Runs one seed, with all options drawn from it.
RunResult RunBackupWorld(const RunRequest& request);
// Only the runs that damage all replicas.
RunResult RunAssemblyWorld(const RunRequest& request);

// A sweep must have seen these situations.
std::span<const std::string_view> RequiredBackupMarks();

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_BACKUP_WORLD_H_
