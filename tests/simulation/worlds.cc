#include "tests/simulation/worlds.h"

#include <set>

#include "tests/simulation/backup/backup_world.h"
#include "tests/simulation/cluster/cluster_world.h"
#include "tests/simulation/cluster/moving_world.h"
#include "tests/simulation/overload/overload_world.h"
#include "tests/simulation/raft/raft_world.h"
#include "tests/simulation/repair/repair_world.h"
#include "tests/simulation/rollback/fork_world.h"
#include "tests/simulation/rollback/rollback_world.h"
#include "tests/simulation/scrub/scrub_world.h"
#include "tests/simulation/space/space_world.h"
#include "tests/simulation/store/store_world.h"
#include "tests/simulation/upgrade/upgrade_world.h"

namespace flotilla::simulation {

std::vector<NamedWorld> AllWorlds() {
  using enum store::Feature;
  const auto store_with = [](const std::set<store::Feature>& focus) {
    return [focus](const RunRequest& request) { return store::RunStoreWorld(request, focus); };
  };
  return {
      {"store", store_with({}), store::RequiredStoreMarks(), 40, kStoreRegressions},
      {"cluster", RunClusterWorld, RequiredClusterMarks(), 100, kClusterRegressions},
      {"raft", RunRaftWorld, RequiredRaftMarks(), 100, kRaftRegressions},
      {"backup", RunBackupWorld, RequiredBackupMarks(), 25, kBackupRegressions},
      {"assembly", RunAssemblyWorld, {}, 5},
      {"scrub", RunScrubWorld, RequiredScrubMarks(), 20, kScrubRegressions},
      {"rollback", RunRollbackWorld, RequiredRollbackMarks(), 20},
      {"fork", RunForkWorld, {}, 3},
      {"repair", RunRepairWorld, RequiredRepairMarks(), 20},
      {"upgrade", RunUpgradeWorld, RequiredUpgradeMarks(), 20},
      {"moving", RunMovingWorld, RequiredMovingMarks(), 20},
      {"space", RunSpaceWorld, {}, 5, kSpaceRegressions},
      {"overload", RunOverloadWorld, {}, 5},
      // Together these get as many seeds as the store world, where each feature is rarer.
      {"expiry", store_with({kTtls, kRedis}), {}, 8},
      {"coordination", store_with({kTtls, kLeases, kWatches}), {}, 6, kCoordinationRegressions},
      {"transactions",
       store_with({kTtls, kTransactions, kSnapshotReads}),
       {},
       8,
       kTransactionRegressions},
      {"databases", store_with({kRedis, kScripts, kTransactions, kTtls, kDatabases}), {}, 4},
      {"collections", store_with({kRedis, kScripts, kCollections}), {}, 6},
      {"users", store_with({kUsers}), {}, 5},
      {"channels", store_with({kChannels}), {}, 3},
  };
}

}  // namespace flotilla::simulation
