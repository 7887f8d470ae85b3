// The ScenarioInspector fails the test if a term has two leaders, if a replica applies an entry
// before it is committed and durable, or if a node or replica stops itself without an excuse.
#ifndef FLOTILLA_TESTS_SIMULATION_SCENARIOS_SCENARIO_INSPECTOR_H_
#define FLOTILLA_TESTS_SIMULATION_SCENARIOS_SCENARIO_INSPECTOR_H_

#include <map>
#include <set>
#include <utility>

#include "absl/status/status.h"
#include "node/node.h"
#include "tests/simulation/cluster/cluster_host.h"
#include "tests/simulation/machine/sim_world.h"

namespace flotilla::simulation {

class ScenarioInspector {
 public:
  // The Scenario owns this object. The arguments outlive it.
  ScenarioInspector(SimWorld& world, const ClusterHost& host) : world_(world), host_(host) {}

  // Allows the node and its replicas to stop themselves.
  void Excuse(NodeIndex node) { excused_.insert(node); }
  // Returns why the node stopped itself since its last start, or OK.
  absl::Status StoppedBy(NodeIndex node) const;
  // Returns in how many terms an inspection has seen a leader of kShard.
  size_t leaders_seen() const;

  // The Scenario calls these three.
  void Inspect();
  void OnStopped(NodeIndex node, const absl::Status& why);
  void OnRestart(NodeIndex node) { stopped_.erase(node); }

 private:
  void InspectReplica(NodeIndex node, const node::ReplicaStatus& replica);

  SimWorld& world_;
  const ClusterHost& host_;
  // An excuse lasts for the rest of the scenario.
  std::set<NodeIndex> excused_;
  // A node has an entry from the time it stops itself until the test restarts it.
  std::map<NodeIndex, absl::Status> stopped_;
  // A term of a group has an entry once an inspection has seen its leader.
  std::map<std::pair<ShardId, Term>, NodeIndex> leaders_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_SCENARIOS_SCENARIO_INSPECTOR_H_
