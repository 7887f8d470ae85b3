// The Upgrader acts as an operator who restarts nodes with newer and older builds, and asks any
// node to raise the cluster version at any moment. Once the cluster is healed, it follows the
// procedure of docs/upgrades.md, which must succeed.
#ifndef FLOTILLA_TESTS_SIMULATION_UPGRADE_UPGRADER_H_
#define FLOTILLA_TESTS_SIMULATION_UPGRADE_UPGRADER_H_

#include <cstdint>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "tests/simulation/cluster/healing_cluster.h"
#include "tests/simulation/upgrade/version_judge.h"

namespace flotilla::simulation {

class Upgrader {
 public:
  // The initial nodes' oldest build is `version`. Both references outlive the upgrader.
  Upgrader(HealingCluster& cluster, VersionJudge& judge, uint32_t version);

  // Returns the build with which a process starts.
  uint32_t OnStarting(NodeIndex node);
  void OnLogged(NodeIndex node, std::string_view event);

  // Restarts the first `count` nodes in turn with the build that is being rolled out.
  void RollOut(NodeIndex count);
  // Replaces the builds that a raise has shut out, and leaves the others as they are.
  void AdmitAll();
  // Restarts all nodes in turn with the newest build, and raises the version.
  void Finish();

 private:
  void ChangeSomeBuild(Random& random);
  void RaiseAtSomeNode(Random& random);
  void DisturbRaise(NodeIndex victim, uint64_t how);
  void KillAfterNaming(NodeIndex node);
  void Install(NodeIndex node, uint32_t build, bool in_order);
  void Raise(NodeIndex node);
  void AwaitBuild(NodeIndex node, uint32_t build);

  HealingCluster& cluster_;
  ClusterRun& run_;
  VersionJudge& judge_;
  Random random_;
  std::vector<uint32_t> installed_;
  // The build that the operator is rolling out.
  uint32_t goal_ = 0;
  // A raise has reported all nodes at the newest version.
  bool is_finished_ = false;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_UPGRADE_UPGRADER_H_
