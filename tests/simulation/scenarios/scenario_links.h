// ScenarioLinks cuts, delays and heals the links between the nodes of a scenario. A cut link
// silently loses its messages, including those in flight. Clients still reach every node.
#ifndef FLOTILLA_TESTS_SIMULATION_SCENARIOS_SCENARIO_LINKS_H_
#define FLOTILLA_TESTS_SIMULATION_SCENARIOS_SCENARIO_LINKS_H_

#include <vector>

#include "base/random.h"
#include "tests/simulation/cluster/cluster_host.h"
#include "tests/simulation/machine/sim_network.h"

namespace flotilla::simulation {

class Scenario;

class ScenarioLinks {
 public:
  // The Scenario owns this object. The arguments outlive it.
  ScenarioLinks(const Scenario& scenario, SimNetwork& network, const ClusterHost& host,
                Random& random)
      : scenario_(scenario), network_(network), host_(host), random_(random) {}

  // Cuts one direction of a link.
  void Cut(NodeIndex from, NodeIndex to) { network_.Block(from, to, true); }
  bool IsCut(NodeIndex from, NodeIndex to) const { return network_.blocked(from, to); }
  // These two act on both directions.
  void CutLink(NodeIndex a, NodeIndex b);
  void HealLink(NodeIndex a, NodeIndex b);
  // These two act on all links between the node and its peers.
  void Isolate(NodeIndex node);
  void Rejoin(NodeIndex node);
  // The link holds its messages until `until`, and then delivers all of them.
  void Hold(NodeIndex from, NodeIndex to, Duration until) { network_.Clog(from, to, until); }
  // A node reaches only the nodes of its own group. A node outside all groups is alone.
  void Partition(const std::vector<std::vector<NodeIndex>>& groups);
  // Puts each node on one of two sides.
  void PartitionAtRandom();
  // Restores every link that is cut or held.
  void Heal();

  void SetLinks(const LinkOptions& links) { network_.SetAllLinks(links); }
  void SetLinksOf(NodeIndex node, const LinkOptions& links);

 private:
  const Scenario& scenario_;
  SimNetwork& network_;
  const ClusterHost& host_;
  Random& random_;
};

}  // namespace flotilla::simulation

#endif  // FLOTILLA_TESTS_SIMULATION_SCENARIOS_SCENARIO_LINKS_H_
