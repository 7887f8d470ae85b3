// ScenarioMembers changes the members and the leader of kShard as an operator would. It runs the
// scenario and repeats each request until the change is done. The test fails if that takes too
// long.
#ifndef FLOTILLA_TESTS_SIMULATION_SCENARIOS_SCENARIO_MEMBERS_H_
#define FLOTILLA_TESTS_SIMULATION_SCENARIOS_SCENARIO_MEMBERS_H_

#include <chrono>
#include <functional>
#include <optional>

#include "absl/status/status.h"
#include "tests/simulation/cluster/cluster_host.h"

namespace flotilla::simulation {

class Scenario;

class ScenarioMembers {
 public:
  // The Scenario owns this object. The arguments outlive it.
  ScenarioMembers(Scenario& scenario, const ClusterHost& host) : scenario_(scenario), host_(host) {}

  // Adds the node as a learner.
  void Add(NodeIndex node);
  void Promote(NodeIndex node);
  // Adds the node and then promotes it.
  void Join(NodeIndex node);
  // Takes whichever steps are missing, and repeats a step that the cluster undoes.
  void BecomeVoter(NodeIndex node);
  void Remove(NodeIndex node);
  void Transfer(NodeIndex target);
  // Asks one node once. Returns nullopt if the node has not answered within `limit`.
  std::optional<absl::Status> TryChange(NodeIndex at, const raft::ConfigurationChange& change,
                                        Duration limit = std::chrono::seconds(5));
  // Returns whether the node votes in the leader's configuration, and that configuration is
  // settled.
  bool IsVoter(NodeIndex node) const;

 private:
  void Change(const raft::ConfigurationChange& change, const std::function<bool()>& is_done);

  Scenario& scenario_;
  const ClusterHost& host_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_SCENARIOS_SCENARIO_MEMBERS_H_
