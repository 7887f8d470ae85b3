// Situations that need a lock to last, with which some runs begin. Among the random faults, few
// calls get their locks, and a split or a new watch seldom meets them.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_FAULTS_LOCK_DRILL_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_FAULTS_LOCK_DRILL_H_

#include "base/random.h"
#include "tests/simulation/cluster/healing_cluster.h"
#include "tests/simulation/store/callers/callers.h"
#include "tests/simulation/store/callers/watchers.h"
#include "tests/simulation/store/faults/step_faults.h"

namespace flotilla::simulation::store {

// Each method runs the cluster until its situation is over.
struct LockDrill {
  // Splits every shard twice, while the callers perform only the actions of this feature.
  void SplitUnderLocks(Feature locking) const;
  // Begins a watch after the shards have recorded the intents of a transaction that is stuck.
  void WatchStuckTransaction() const;

  HealingCluster& cluster;
  StepFaults& step_faults;
  Callers& callers;
  Watchers& watchers;
  Random& random;
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_FAULTS_LOCK_DRILL_H_
