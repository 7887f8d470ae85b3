// Reaches a peer through a third node while the direct connection is down (decision 44). All that
// nodes send each other passes through here, so no other part needs to know of a broken link.
//
//   A --probe--> relay --> B      while A lacks a connection to B, through each peer in turn
//   A <-- relay <--hello-- B      A now has a route
//   A --hello--> relay --> B      and so has B
//
// The hellos get the checks of a connection's handshake. Further probes keep the route alive.
//
// A link that drops large messages (stalled_links.h) is bypassed likewise, through a relay that
// passes a large probe and a large answer. If there is none, the peer is avoided: it counts as
// unreachable, although small messages still pass. The node owns this object, and calls it on its
// executor.
#ifndef FLOTILLA_NODE_PEER_RELAYING_TRANSPORT_H_
#define FLOTILLA_NODE_PEER_RELAYING_TRANSPORT_H_

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/ids.h"
#include "node/api/peer_transport.h"
#include "node/peer/envelope.h"
#include "node/peer/stalled_links.h"

namespace flotilla::node {

class RelayingTransport final : public PeerTransport {
 public:
  class Listener {
   public:
    virtual ~Listener() = default;
    // `relay` is none for a direct connection, which may replace a route at any time.
    virtual void OnReachable(NodeId peer, NodeId relay) = 0;
    virtual void OnUnreachable(NodeId peer) = 0;
  };

  RelayingTransport(NodeId self, PeerTransport& direct, const Clock& clock, PeerEvents& handshakes,
                    Listener& listener)
      : self_(self), direct_(direct), clock_(clock), handshakes_(handshakes), listener_(listener) {}

  void SetPeer(NodeId node, const std::string& address) override { direct_.SetPeer(node, address); }
  void RemovePeer(NodeId node) override;
  bool Send(NodeId to, PeerChannel channel, std::string bytes) override;
  void Exchange(const std::string& address, std::string hello,
                absl::AnyInvocable<void(absl::StatusOr<std::string>)> done) override {
    direct_.Exchange(address, std::move(hello), std::move(done));
  }

  // The events of the direct transport.
  void OnConnected(NodeId peer);
  void OnLost(NodeId peer);
  void OnStalled(NodeId peer);
  void OnLinkCheck(NodeId peer, const LinkCheck& check) { links_.OnCheck(peer, check); }
  // Returns the node that wrote the envelope, or none if it has nothing for this node to read.
  NodeId OnMessage(NodeId from, PeerChannel channel, std::string_view envelope);

  // Sends a probe if the peer has no working direct link and one is due. Call it regularly.
  void Seek(NodeId peer);
  // Ends the routes that have fallen silent, and decides which peers to avoid.
  void Tick();
  void SetClusterVersion(uint32_t version) { cluster_version_ = version; }

  // The peers with a direct connection.
  const std::set<NodeId>& connected() const { return connected_; }
  const std::set<NodeId>& avoided() const { return avoided_; }
  // While any peer is avoided: whether large messages are known to reach this one.
  bool IsSound(NodeId peer) const { return links_.IsSound(peer) || IsRelayed(peer); }
  // Returns the connected peers whose link drops large messages.
  std::vector<NodeId> Stalled() const;
  // Returns the peers that have needed a relay for longer than a new connection takes.
  std::vector<NodeId> Relayed() const;

 private:
  struct RelayRoute {
    NodeId relay;  // is in `connected_`
    MonoTime since;
    MonoTime confirmed_at;
  };
  struct Search {
    size_t probes = 0;  // since the peer last had a route
    MonoTime next_at = MonoTime::min();
  };

  void OnHello(NodeId relay, const RelayHeader& header);
  bool IsDirect(NodeId peer) const { return connected_.contains(peer) && !links_.IsStalled(peer); }
  bool IsRelayed(NodeId peer) const { return routes_.contains(peer) && !IsDirect(peer); }
  void UpdateAvoided();
  // On the bulk channel, the envelope is padded.
  void SendHeader(NodeId relay, const RelayHeader& header,
                  PeerChannel channel = PeerChannel::kUrgent);
  std::string EnvelopeWith(const LinkCheck& check) const;
  template <typename Predicate>
  void EndRoutes(Predicate has_ended);

  const NodeId self_;
  PeerTransport& direct_;
  const Clock& clock_;
  PeerEvents& handshakes_;
  Listener& listener_;
  uint32_t cluster_version_ = 1;
  std::set<NodeId> connected_;
  // A connected peer has a route too if only its connection to this node is down.
  std::map<NodeId, RelayRoute> routes_;
  std::map<NodeId, Search> searches_;
  StalledLinks links_{clock_, [this](NodeId to, PeerChannel channel, const LinkCheck& check) {
                        direct_.Send(to, channel, EnvelopeWith(check));
                      }};
  std::set<NodeId> avoided_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_RELAYING_TRANSPORT_H_
