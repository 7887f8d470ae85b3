// What the current turn of the loop wants to tell peers. One envelope per peer and channel leaves
// when the turn ends: batching that grows with load and costs nothing at idle.
//
// Raft messages that may wait are held a little longer, so that a spare follower wakes up and syncs
// once for several rounds (decision 35).
#ifndef FLOTILLA_NODE_PEER_OUTBOX_H_
#define FLOTILLA_NODE_PEER_OUTBOX_H_

#include <map>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/executor.h"
#include "base/ids.h"
#include "node/api/peer_transport.h"
#include "node/peer/envelope.h"

namespace flotilla::node {

class Outbox {
 public:
  Outbox(PeerTransport& transport, const Clock& clock, Executor& executor, Duration longest_hold)
      : transport_(transport), clock_(clock), executor_(executor), longest_hold_(longest_hold) {}
  ~Outbox() { executor_.Cancel(timer_); }
  Outbox(const Outbox&) = delete;
  Outbox& operator=(const Outbox&) = delete;

  void Add(NodeId to, const PeerItem& item);
  void Add(const raft::Message& message);
  void Flush();
  // The held heartbeats only confirm reads. Call this when other followers have done so.
  void DropHeldReadRounds();
  void SetClusterVersion(uint32_t version) { cluster_version_ = version; }
  // Forwarded requests that the transport has dropped since this was last asked.
  std::vector<ForwardId> TakeUnsent() { return std::exchange(unsent_, {}); }

 private:
  struct Leaving {
    EnvelopeWriter envelope;
    std::vector<ForwardId> requests;  // the forwarded requests in this envelope
  };
  struct Held {
    std::vector<raft::Message> messages;
    size_t bytes = 0;
    bool is_released = false;  // until the turn ends, the peer's messages are not held
  };
  void SendBegun();
  void Send(NodeId to, PeerChannel channel, Leaving& leaving);
  void Release(NodeId to);
  void OnTimeout();

  PeerTransport& transport_;
  const Clock& clock_;
  Executor& executor_;
  const Duration longest_hold_;
  uint32_t cluster_version_ = 1;
  std::map<std::pair<NodeId, PeerChannel>, Leaving> leaving_;
  // The envelopes that this turn has begun, so that a turn's cost is independent of idle peers.
  std::vector<std::pair<NodeId, PeerChannel>> begun_;
  std::vector<ForwardId> unsent_;
  std::map<NodeId, Held> held_;  // between turns, only peers with held messages
  TimerId timer_ = 0;            // pending while any message is held
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_OUTBOX_H_
