#include "node/peer_table.h"

#include <algorithm>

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

std::map<NodeId, std::string> PeerTable::ListedAddresses() const {
  std::map<NodeId, std::string> addresses;
  for (const auto& [node, record] : reporter_.nodes()) addresses[node] = record.peer_address;
  if (addresses.empty()) return addresses;
  // An initial node that went down before its first report has no record either, but unlike a
  // removed node it has replicas.
  const sharding::ShardMap& map = reporter_.map();
  for (const auto& [node, address] : addresses_) {
    if (addresses.contains(node)) continue;
    const bool has_replica = std::ranges::any_of(map.shards(), [id = node](const auto& shard) {
      return shard.second.claim.configuration.On(id) != nullptr;
    });
    if (has_replica || !map.IsBootstrapped()) addresses[node] = address.peer_address;
  }
  return addresses;
}

Incarnation PeerTable::ListedIncarnation(NodeId node) const {
  const auto known = reporter_.nodes().find(node);
  return known == reporter_.nodes().end() ? Incarnation() : known->second.incarnation;
}

}  // namespace flotilla::node
