#include "tests/simulation/scenarios/scenario_links.h"

#include "tests/simulation/scenarios/scenario.h"

namespace flotilla::simulation {

void ScenarioLinks::CutLink(NodeIndex a, NodeIndex b) {
  network_.Block(a, b, true);
  network_.Block(b, a, true);
}

void ScenarioLinks::HealLink(NodeIndex a, NodeIndex b) {
  network_.Block(a, b, false);
  network_.Block(b, a, false);
}

void ScenarioLinks::Isolate(NodeIndex node) {
  for (const NodeIndex peer : scenario_.AllBut({node})) CutLink(node, peer);
}

void ScenarioLinks::Rejoin(NodeIndex node) {
  for (const NodeIndex peer : scenario_.AllBut({node})) HealLink(node, peer);
}

void ScenarioLinks::Partition(const std::vector<std::vector<NodeIndex>>& groups) {
  for (NodeIndex node = 0; node < host_.size(); ++node) Isolate(node);
  for (const std::vector<NodeIndex>& group : groups) {
    for (const NodeIndex a : group) {
      for (const NodeIndex b : group) {
        if (a != b) HealLink(a, b);
      }
    }
  }
}

void ScenarioLinks::PartitionAtRandom() {
  std::vector<std::vector<NodeIndex>> sides(2);
  for (NodeIndex node = 0; node < host_.size(); ++node) sides[random_.Below(2)].push_back(node);
  Partition(sides);
}

void ScenarioLinks::Heal() {
  network_.UnblockAll();
  network_.UnclogAll();
}

void ScenarioLinks::SetLinksOf(NodeIndex node, const LinkOptions& links) {
  for (const NodeIndex peer : scenario_.AllBut({node})) {
    network_.SetLink(node, peer, links);
    network_.SetLink(peer, node, links);
  }
}

}  // namespace flotilla::simulation
