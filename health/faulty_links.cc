#include "health/faulty_links.h"

#include <algorithm>

namespace flotilla::health {

namespace {

void AddLink(auto& links, uint64_t one, uint64_t other) {
  links[one].insert(other);
  links[other].insert(one);
}

bool HasLink(const auto& links, uint64_t one, uint64_t other) {
  return links.contains(one) && links.at(one).contains(other);
}

}  // namespace

FaultyLinks::FaultyLinks(const std::vector<NodeStatus>& nodes) {
  for (const NodeStatus& node : nodes) {
    for (const uint64_t peer : node.stalled) AddLink(stalled_, node.node_id, peer);
  }
  for (const NodeStatus& node : nodes) {
    for (const uint64_t peer : node.relayed) {
      AddLink(relayed_, node.node_id, peer);
      if (!HasLink(stalled_, node.node_id, peer)) AddLink(broken_, node.node_id, peer);
    }
  }
}

bool FaultyLinks::Separates(uint64_t one, uint64_t other) const {
  return HasLink(stalled_, one, other) && !HasLink(relayed_, one, other);
}

uint64_t FaultyLinks::CountLinked(const std::set<uint64_t>& nodes) const {
  Links among;
  for (const uint64_t one : nodes) {
    for (const uint64_t other : nodes) {
      if (HasLink(stalled_, one, other) || HasLink(broken_, one, other)) among[one].insert(other);
    }
  }
  return nodes.size() - GroupsOf(among).size();
}

std::vector<FaultyLinks::Group> FaultyLinks::GroupsOf(Links links) {
  std::vector<Group> groups;
  while (!links.empty()) {
    const auto worst = links.extract(
        std::ranges::max_element(links, {}, [](const auto& node) { return node.second.size(); }));
    groups.push_back({worst.key(), {worst.mapped().begin(), worst.mapped().end()}});
    for (auto& [node, peers] : links) peers.erase(worst.key());
    std::erase_if(links, [](const auto& node) { return node.second.empty(); });
  }
  return groups;
}

}  // namespace flotilla::health
