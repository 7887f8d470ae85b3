// The CoreHealer begins the liveness phase of a cluster run. It chooses a core of machines that
// holds a majority of every group, heals it, and cuts off the other machines.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_CORE_HEALER_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_CORE_HEALER_H_

#include <vector>

#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/known_shards.h"
#include "tests/simulation/cluster/world/library_clients.h"
#include "tests/simulation/cluster/world/promptness_judge.h"
#include "tests/simulation/cluster/world/supervisor.h"

namespace flotilla::simulation {

class CoreHealer {
 public:
  // ClusterWorld owns this object and its arguments, which outlive it.
  CoreHealer(ClusterRun& run, KnownShards& shards, Supervisor& supervisor,
             PromptnessJudge& promptness_judge, LibraryClients& clients)
      : run_(run),
        shards_(shards),
        supervisor_(supervisor),
        promptness_judge_(promptness_judge),
        clients_(clients) {}

  // Notes that a group has begun to replace a failed replica.
  void NoteRepair() { repaired_ = true; }
  // The owner calls this once, after it has stopped the faults.
  void HealCore();

 private:
  // Returns whether an operator, the balancer or a repair may have changed the members of a group.
  bool MembersMayChange() const;
  bool HasMetadataQuorum(const std::vector<NodeIndex>& nodes) const;

  ClusterRun& run_;
  KnownShards& shards_;
  Supervisor& supervisor_;
  PromptnessJudge& promptness_judge_;
  LibraryClients& clients_;
  // This is true from the first repair on. A joint configuration needs more than just any majority
  // of the machines, and the replica that holds it may be down.
  bool repaired_ = false;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_CORE_HEALER_H_
