// LivenessFaults injects the faults that a healed cluster must serve through: lost machines and
// rolling restarts. The seed decides whether each happens. A result of false means that the run has
// failed.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LIVENESS_FAULTS_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LIVENESS_FAULTS_H_

#include <functional>
#include <map>
#include <set>

#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/convergence_check.h"
#include "tests/simulation/cluster/world/inspecting_runner.h"
#include "tests/simulation/cluster/world/library_clients.h"
#include "tests/simulation/cluster/world/machine_loss.h"
#include "tests/simulation/cluster/world/promptness_judge.h"
#include "tests/simulation/cluster/world/supervisor.h"

namespace flotilla::simulation {

class LivenessFaults {
 public:
  // ClusterWorld owns this object and its arguments, which outlive it.
  LivenessFaults(ClusterRun& run, Supervisor& supervisor, InspectingRunner& runner,
                 MachineLoss& loss, ConvergenceCheck& convergence,
                 PromptnessJudge& promptness_judge, LibraryClients& clients)
      : run_(run),
        supervisor_(supervisor),
        runner_(runner),
        loss_(loss),
        convergence_(convergence),
        promptness_judge_(promptness_judge),
        clients_(clients) {}

  // Loses machines for good while the cluster still recovers. This follows the healing, because the
  // majorities of changing groups are known only when all nodes run.
  bool LoseMinority();
  // Stops and restarts the servers one at a time. Requests must stay prompt meanwhile.
  bool RestartInTurn();
  // Loses machines after the recovery, even if disks have failed or replicas are still moving.
  bool OutliveMore();

 private:
  // Cuts off as many random machines of the core as `can_go` allows, and returns whether any went.
  bool LoseForGood(const std::function<bool(const std::set<NodeIndex>&)>& can_go);
  bool RestartInOrder(NodeIndex node);
  // Returns the groups that the node leads and could hand to any other voter, with their terms.
  std::map<ShardId, Term> ReadyForHandOver(NodeIndex node) const;
  // The same for groups that stay so while the leader exchanges a few heartbeats.
  std::map<ShardId, Term> AwaitHeartbeats(NodeIndex node);
  // Judges and removes the groups in `led` whose replica the stopping node has closed.
  void CheckHandOvers(NodeIndex node, std::map<ShardId, Term>& led);

  ClusterRun& run_;
  Supervisor& supervisor_;
  InspectingRunner& runner_;
  MachineLoss& loss_;
  ConvergenceCheck& convergence_;
  PromptnessJudge& promptness_judge_;
  LibraryClients& clients_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_LIVENESS_FAULTS_H_
