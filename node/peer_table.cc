#include "node/peer_table.h"

namespace flotilla::node {

Incarnation PeerTable::IncarnationOf(NodeId node) const {
  if (node == self_.node) return self_.incarnation;
  const auto peer = addresses_.find(node);
  if (peer == addresses_.end()) return {};
  const Incarnation listed = ListedIncarnation(node);
  const bool agreed = listed.is_none() || listed == peer->second.incarnation;
  return agreed ? peer->second.incarnation : Incarnation();
}

std::string PeerTable::ClientAddressOf(NodeId node) const {
  if (node == self_.node) return self_.client_address;
  if (const auto peer = addresses_.find(node); peer != addresses_.end()) {
    return peer->second.client_address;
  }
  const auto known = reporter_.nodes().find(node);
  return known == reporter_.nodes().end() ? std::string() : known->second.client_address;
}

std::vector<std::string> PeerTable::ListedAddresses() const {
  std::vector<std::string> addresses;
  for (const auto& [node, record] : reporter_.nodes()) addresses.push_back(record.peer_address);
  return addresses;
}

Incarnation PeerTable::ListedIncarnation(NodeId node) const {
  const auto known = reporter_.nodes().find(node);
  return known == reporter_.nodes().end() ? Incarnation() : known->second.incarnation;
}

}  // namespace flotilla::node
