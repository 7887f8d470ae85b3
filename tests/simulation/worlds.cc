#include "tests/simulation/worlds.h"

#include <set>

#include "tests/simulation/backup/backup_world.h"
#include "tests/simulation/cluster/cluster_world.h"
#include "tests/simulation/cluster/moving_world.h"
#include "tests/simulation/raft/raft_world.h"
#include "tests/simulation/scrub/scrub_world.h"
#include "tests/simulation/store/store_world.h"
#include "tests/simulation/upgrade/upgrade_world.h"

namespace flotilla::simulation {

std::vector<NamedWorld> AllWorlds() {
  using enum store::Feature;
  const auto store_with = [](const std::set<store::Feature>& focus) {
    return [focus](const RunRequest& request) { return store::RunStoreWorld(request, focus); };
  };
  return {
      {"store", store_with({}), store::RequiredStoreMarks(), 80, kStoreRegressions},
      {"cluster", RunClusterWorld, RequiredClusterMarks(), 100, kClusterRegressions},
      {"raft", RunRaftWorld, RequiredRaftMarks(), 100, kRaftRegressions},
      {"backup", RunBackupWorld, RequiredBackupMarks(), 25, kBackupRegressions},
      {"scrub", RunScrubWorld, RequiredScrubMarks(), 20, kScrubRegressions},
      {"upgrade", RunUpgradeWorld, RequiredUpgradeMarks(), 20},
      {"moving", RunMovingWorld, RequiredMovingMarks(), 5},
      {"expiry", store_with({kTtls, kRedis})},
      {"coordination", store_with({kTtls, kLeases, kWatches}), {}, 0, kCoordinationRegressions},
      {"transactions",
       store_with({kTtls, kTransactions, kSnapshotReads}),
       {},
       0,
       kTransactionRegressions},
      {"databases", store_with({kRedis, kScripts, kTransactions, kTtls, kDatabases})},
      {"collections", store_with({kRedis, kScripts, kCollections})},
      {"users", store_with({kUsers})},
      {"channels", store_with({kChannels})},
  };
}

}  // namespace flotilla::simulation
