// Faults for the process of a command-line tool, and for the disk that it works on.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_TOOL_FAULTS_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_TOOL_FAULTS_H_

#include "base/random.h"
#include "tests/simulation/machine/sim_disk.h"
#include "tests/simulation/run_record.h"
#include "tests/support/map_engine.h"

namespace flotilla::simulation {

// From now on the disk fails calls, or fills up, or the process dies at one of its calls.
void ArmToolFault(SimDisk& disk, Random& random);
// Whether a call has failed since the disk had these counts.
bool HasFailedSince(const SimDisk& disk, const DiskCounts& before);
// The process is gone, and has closed its files. The disk works again, perhaps after a power cut.
void EndToolProcess(SimDisk& disk, const CrashModel& model, Random& random, RunRecord& record);

// Engines that flush on the caller's thread.
storage::MapEngineSource CliEngines(Disk& disk);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_TOOL_FAULTS_H_
