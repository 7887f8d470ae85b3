// What a power cut would leave of a node's disk. Looking at it does not disturb the run.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_DURABLE_LOG_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_DURABLE_LOG_H_

#include <memory>

#include "absl/status/statusor.h"
#include "base/status_macros.h"
#include "node/state/data_dir.h"
#include "storage/wal/log_recovery.h"
#include "tests/simulation/machine/sim_disk.h"

namespace flotilla::simulation {

// The copy has no faults.
inline std::unique_ptr<SimDisk> DurablePartOf(const SimDisk& disk) {
  std::unique_ptr<SimDisk> durable = disk.CloneAfterCrash(0, CrashModel::LoseAllUnsynced());
  durable->SetOptions({});
  return durable;
}

inline absl::StatusOr<storage::RecoveredLog> ReadDurableLog(const SimDisk& disk) {
  const std::unique_ptr<SimDisk> durable = DurablePartOf(disk);
  FLOTILLA_ASSIGN_OR_RETURN(const node::Identity identity,
                            node::DecodeIdentity(durable->Peek("/data/IDENTITY")));
  return storage::ReadLog(
      {.dir = "/data/log", .node = identity.node, .incarnation = identity.incarnation}, *durable);
}

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_DURABLE_LOG_H_
