// Runs what `flotilla debug recover` runs, on the disks of stopped machines.
#ifndef FLOTILLA_TESTS_SIMULATION_BACKUP_RECOVERY_TOOL_H_
#define FLOTILLA_TESTS_SIMULATION_BACKUP_RECOVERY_TOOL_H_

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/background_pool.h"
#include "node/recovery/offline_recovery.h"
#include "tests/simulation/cluster/cluster_host.h"

namespace flotilla::simulation {

class RecoveryTool {
 public:
  RecoveryTool(SimWorld& world, Clock& clock, Random& random, bool real_leveldb)
      : world_(world), clock_(clock), random_(random), real_leveldb_(real_leveldb) {}

  // The result is valid until the next call.
  absl::StatusOr<node::OfflineRecovery> Prepare(const std::vector<SimDisk*>& disks,
                                                const std::vector<node::NodeSurvey>& surveys = {},
                                                const std::vector<SimDisk*>& copies = {});
  // Marks these replicas as their node does when its log may have lost records.
  absl::Status MakeSuspect(SimDisk& disk, const std::set<ShardId>& shards);

 private:
  std::vector<node::DirPlace> PlacesOn(const std::vector<SimDisk*>& disks);

  SimWorld& world_;
  Clock& clock_;
  Random& random_;
  const bool real_leveldb_;
  DeferredBackgroundPool pool_;
  std::vector<std::unique_ptr<storage::EngineSource>> engines_;
};

// What the operator was told.
struct RecoveryReport {
  node::RecoveryPlan plan;
  std::map<ShardId, node::ShardLoss> losses;

  const node::ShardPlan& ShardOf(const std::string& key) const;
  // Null if the key's shard has all its rows.
  const node::ShardLoss* LossOf(const std::string& key) const;
  // Whether the report admits that some acknowledged write of a client may be missing.
  bool NamesLoss() const;
  // The same for the writes of one key.
  bool MayLack(const std::string& key, uint32_t database = 0) const;
};

bool Names(const std::vector<node::LostKeys>& ranges, const std::string& key,
           uint32_t database = 0);

// Recovers a cluster with real LevelDB from these machines, on which no process runs, and accepts
// any loss. The others count as lost.
absl::StatusOr<RecoveryReport> RecoverStoppedMachines(SimWorld& world, ClusterHost& host,
                                                      const std::vector<NodeIndex>& machines);

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_BACKUP_RECOVERY_TOOL_H_
