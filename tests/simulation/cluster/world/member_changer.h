// The MemberChanger acts as an operator who changes leaders, members and the duties of nodes at
// random in the safety phase. The cluster may refuse any of its requests.
#ifndef FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_MEMBER_CHANGER_H_
#define FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_MEMBER_CHANGER_H_

#include <vector>

#include "node/node.h"
#include "tests/simulation/cluster/world/cluster_run.h"
#include "tests/simulation/cluster/world/known_shards.h"
#include "tests/simulation/cluster/world/supervisor.h"

namespace flotilla::simulation {

class MemberChanger {
 public:
  // ClusterWorld owns this object and its arguments, which outlive it.
  MemberChanger(ClusterRun& run, KnownShards& shards, Supervisor& supervisor)
      : run_(run), shards_(shards), supervisor_(supervisor) {}

  // Asks for the leadership of a random group to go to a random node.
  void OneTransfer();
  // Asks a random group to add, promote, demote or remove a member.
  void ChangeSomeMembership();
  // Tells a random node to drain or to leave.
  void ChangeSomeDuty();

 private:
  void AskDeposedLeaders();
  void ChangeMembership(node::Node& leader, const node::ReplicaStatus& replica);
  void RetireWhoLeft(const std::vector<sharding::NodeRecord>& nodes);

  ClusterRun& run_;
  KnownShards& shards_;
  Supervisor& supervisor_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_CLUSTER_WORLD_MEMBER_CHANGER_H_
