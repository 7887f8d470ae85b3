// What a seed chooses for the store world. Each seed leaves some features and faults out, because a
// bug that one of them hides then shows, and the others get more of the run (swarm testing).
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_STORE_OPTIONS_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_STORE_OPTIONS_H_

#include <chrono>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/simulation/cluster/world/cluster_world_options.h"
#include "tests/simulation/run_record.h"

namespace flotilla::simulation::store {

enum class Feature {
  kKeys,  // always on
  kTtls,
  kRedis,
  kScripts,
  kHttp,
  kTransactions,
  kSnapshotReads,
  kLeases,
  kWatches,
  kUsers,
  kBackups,
  kSettings,
  kManyKeys,
  kScrubbing,
  kCollections,
  kChannels,
  kDatabases,
};

// Every key begins with one of these, and permissions name them.
inline constexpr const char* kKeyPrefixes[] = {"a/", "b/", "c/"};
inline constexpr std::chrono::seconds kShortRetentionMax{6};

// For the second and third key of a slot: a key on which one action at a time blocks its clients.
inline std::string QueueKeyBeside(const std::string& key) { return key + "q"; }

struct StoreOptions {
  // The features in `focus` are on, and the others are so less often than usual.
  static StoreOptions Draw(const RunRequest& request, const std::set<Feature>& focus);

  bool Has(Feature feature) const { return features.contains(feature); }
  uint32_t DrawDatabase(Random& random) const;

  std::set<Feature> features;
  ClusterWorldOptions cluster;
  // The keys that all callers use, four in each slot.
  std::vector<std::vector<std::string>> slots;
  // With kManyKeys, more keys than a page of the reaper. They are only written together.
  std::vector<std::string> crowd;
  std::vector<std::string> all_keys;  // ascending
  // One wall clock at a time is wrong by seconds or days, and no clock drifts.
  bool has_one_wrong_clock = false;
  bool has_lagging_leaders = false;
  bool has_cluster_wide_sessions = false;
  bool ends_lease_among_transactions = false;
  // The run begins with splits while the actions of this feature have locks.
  std::optional<Feature> splits_under_locks_of{};
  // Or it begins with a new watch behind a transaction that is stuck.
  bool watches_stuck_transaction = false;
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_STORE_OPTIONS_H_
