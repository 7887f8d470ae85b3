// What the current turn of the loop wants to tell peers. One envelope per peer and channel leaves
// when the turn ends: batching that grows with load and costs nothing at idle.
#ifndef FLOTILLA_NODE_PEER_OUTBOX_H_
#define FLOTILLA_NODE_PEER_OUTBOX_H_

#include <map>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/ids.h"
#include "node/api/peer_transport.h"
#include "node/peer/envelope.h"

namespace flotilla::node {

class Outbox {
 public:
  Outbox(PeerTransport& transport, const Clock& clock) : transport_(transport), clock_(clock) {}

  void Add(NodeId to, const PeerItem& item);
  void Add(const raft::Message& message) { Add(message.to.node, message); }
  void Flush();
  void SetClusterVersion(uint32_t version) { cluster_version_ = version; }
  // Forwarded requests that the transport has dropped since this was last asked.
  std::vector<ForwardId> TakeUnsent() { return std::exchange(unsent_, {}); }

 private:
  struct Leaving {
    EnvelopeWriter envelope;
    std::vector<ForwardId> requests;  // the forwarded requests in this envelope
  };
  void Send(NodeId to, PeerChannel channel, Leaving& leaving);

  PeerTransport& transport_;
  const Clock& clock_;
  uint32_t cluster_version_ = 1;
  // Ordered, so that peers are served in the same order in every run of a seed.
  std::map<std::pair<NodeId, PeerChannel>, Leaving> leaving_;
  std::vector<ForwardId> unsent_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_OUTBOX_H_
