// The other nodes as this one knows them: from their own handshakes first, else from the metadata
// shard.
#ifndef FLOTILLA_NODE_PEER_TABLE_H_
#define FLOTILLA_NODE_PEER_TABLE_H_

#include <map>
#include <set>
#include <string>

#include "node/api/peer_transport.h"
#include "node/placement/metadata_reporter.h"

namespace flotilla::node {

class PeerTable {
 public:
  PeerTable(NodeAddress self, const MetadataReporter& reporter)
      : self_(std::move(self)), reporter_(reporter) {}

  void OnAddress(const NodeAddress& peer) { addresses_[peer.node] = peer; }
  void OnRemoved(NodeId node) { addresses_.erase(node); }
  void OnConnected(NodeId node, MonoTime now) { connected_.try_emplace(node, now); }
  // These two return whether that is news.
  bool OnLost(NodeId node) { return connected_.erase(node) > 0; }
  bool OnCalledBy(NodeId node) { return callers_.insert(node).second; }

  const std::map<NodeId, NodeAddress>& addresses() const { return addresses_; }
  // Says since when each peer has been connected, directly or through a relay.
  const std::map<NodeId, MonoTime>& connected() const { return connected_; }
  // Whether a request to that node, and its answer, have a way to go.
  bool CanAsk(NodeId node) const { return connected_.contains(node) && callers_.contains(node); }
  // Returns none for an unknown node, and while the metadata shard names another disk than the node
  // does.
  Incarnation IncarnationOf(NodeId node) const;
  // Returns an empty address for an unknown node.
  std::string ClientAddressOf(NodeId node) const;

  // Of the nodes that have a record or a replica in the metadata shard; empty until it has been
  // heard.
  std::map<NodeId, std::string> ListedAddresses() const;
  // Asks the metadata shard alone.
  Incarnation ListedIncarnation(NodeId node) const;

 private:
  const NodeAddress self_;
  const MetadataReporter& reporter_;
  std::map<NodeId, NodeAddress> addresses_;
  std::map<NodeId, MonoTime> connected_;
  // These nodes have connected to this process. Their answers come on that connection.
  std::set<NodeId> callers_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_TABLE_H_
