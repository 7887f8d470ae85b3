// Faults that hit only the steps of transactions and snapshot reads between nodes, while all other
// requests go on. Locks and holds then last for long, so that plain calls, splits, expiries and new
// leaders meet them between two steps.
#ifndef FLOTILLA_TESTS_SIMULATION_STORE_FAULTS_STEP_FAULTS_H_
#define FLOTILLA_TESTS_SIMULATION_STORE_FAULTS_STEP_FAULTS_H_

#include "base/random.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/scenarios/traffic.h"

namespace flotilla::simulation::store {

class StepFaults {
 public:
  // The run outlives this object. The faults end with its safety phase.
  explicit StepFaults(ClusterRun& run);

  // Also loses all reads of one node at times. It then misses the changes of the access policy,
  // although its writes still arrive.
  void AddLostReads();
  // Loses the steps that release locks and holds until `end`, and at times those that
  // lead to a decision. The children of splits miss their finishes for longer than their parents.
  void ProlongLocks(Duration end, Random& random);
  // The leader of the first shard, which is the home of most transactions, gets no entries until
  // `end`. So it misses the splits of the other shards.
  void HideSplits(Duration end);
  // This one also works after the safety phase.
  void LoseUntil(Duration end, MessageKind kind);

 private:
  // Participants ask the home meanwhile. One node gets no entries, so its replicas are stale.
  void LoseFinishes(Random& random);
  // Some steps arrive after those that were sent later, or after their sender has given up.
  void DelaySteps(Random& random);
  void DeliverAfter(Duration delay, NodeIndex from, NodeIndex to, const node::PeerItem& item);
  bool Lasts(Duration end) const { return run_.safety_phase && run_.world.now() < end; }

  ClusterRun& run_;
  Traffic traffic_{run_.network};
};

}  // namespace flotilla::simulation::store

#endif  // FLOTILLA_TESTS_SIMULATION_STORE_FAULTS_STEP_FAULTS_H_
