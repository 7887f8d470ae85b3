#include "node/peer/relaying_transport.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <vector>

#include "base/limit.h"
#include "kv/cluster_version.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(Duration, kBetweenProbes, 250ms, 100ms);
// A peer that so many probes have missed is probably down, and is sought less often.
FLOTILLA_LIMIT(size_t, kQuickProbes, 12, 6);
FLOTILLA_LIMIT(Duration, kBetweenLateProbes, 1s, 250ms);
FLOTILLA_LIMIT(Duration, kRouteSilenceMax, 1200ms, 800ms);
// A restarted peer is often found through a relay just before it is dialled again.
FLOTILLA_LIMIT(Duration, kRouteLastsAfter, 2s, 1s);

}  // namespace

void RelayingTransport::RemovePeer(NodeId node) {
  links_.Forget(node);
  direct_.RemovePeer(node);
}

bool RelayingTransport::Send(NodeId to, PeerChannel channel, std::string bytes) {
  const auto route = routes_.find(to);
  if (route == routes_.end() || IsDirect(to)) {
    return direct_.Send(to, channel, std::move(bytes));
  }
  AddRelayHeader({.from = self_, .to = to}, bytes);
  return direct_.Send(route->second.relay, channel, std::move(bytes));
}

template <typename Predicate>
void RelayingTransport::EndRoutes(Predicate has_ended) {
  std::vector<NodeId> ended;
  for (const auto& [peer, route] : routes_) {
    if (has_ended(route)) ended.push_back(peer);
  }
  for (const NodeId peer : ended) {
    routes_.erase(peer);
    if (!connected_.contains(peer)) listener_.OnUnreachable(peer);
  }
}

void RelayingTransport::OnConnected(NodeId peer) {
  connected_.insert(peer);
  searches_.erase(peer);
  links_.OnConnected(peer);
  if (!avoided_.contains(peer)) listener_.OnReachable(peer, NodeId());
}

void RelayingTransport::OnStalled(NodeId peer) {
  if (cluster_version_ >= kv::kVersionWithLinkChecks) links_.OnStalled(peer);
}

// The peer may have died, and an election must not wait for its route to fall silent.
void RelayingTransport::OnLost(NodeId peer) {
  connected_.erase(peer);
  links_.OnLost(peer);
  routes_.erase(peer);
  listener_.OnUnreachable(peer);
  EndRoutes([peer](const RelayRoute& route) { return route.relay == peer; });
}

void RelayingTransport::Tick() {
  const MonoTime oldest = clock_.Now() - kRouteSilenceMax;
  EndRoutes([this, oldest](const RelayRoute& route) {
    return route.confirmed_at < oldest || links_.IsStalled(route.relay);
  });
  links_.Tick(connected_);
  UpdateAvoided();
}

void RelayingTransport::UpdateAvoided() {
  std::vector<NodeId> peers = links_.WorthAvoiding();
  std::erase_if(peers, [this](NodeId peer) { return routes_.contains(peer); });
  const std::set<NodeId> before = std::exchange(avoided_, {peers.begin(), peers.end()});
  for (const NodeId peer : peers) {
    if (!before.contains(peer)) listener_.OnUnreachable(peer);
  }
  for (const NodeId peer : before) {
    // A new route has been reported already.
    if (!avoided_.contains(peer) && connected_.contains(peer) && !IsRelayed(peer))
      listener_.OnReachable(peer, NodeId());
  }
}

std::vector<NodeId> RelayingTransport::Stalled() const {
  std::vector<NodeId> peers;
  std::ranges::copy_if(connected_, std::back_inserter(peers),
                       [this](NodeId peer) { return links_.IsStalled(peer); });
  return peers;
}

std::vector<NodeId> RelayingTransport::Relayed() const {
  std::vector<NodeId> peers;
  for (const auto& [peer, route] : routes_) {
    const bool lasts = links_.IsStalled(peer) || clock_.Now() - route.since > kRouteLastsAfter;
    if (lasts && !IsDirect(peer)) peers.push_back(peer);
  }
  return peers;
}

void RelayingTransport::Seek(NodeId peer) {
  if (cluster_version_ < kv::kVersionWithRelays || peer.is_none() || peer == self_) return;
  if (connected_.empty() || IsDirect(peer)) return;
  Search& search = searches_[peer];
  const MonoTime now = clock_.Now();
  if (now < search.next_at) return;
  search.next_at = now + (search.probes < kQuickProbes ? kBetweenProbes : kBetweenLateProbes);
  RelayHeader probe{.from = self_, .to = peer, .is_probe = true};
  if (const auto route = routes_.find(peer); route != routes_.end()) {
    probe.hello = handshakes_.LocalHello();
    return SendHeader(route->second.relay, probe);
  }
  std::vector<NodeId> relays(connected_.begin(), connected_.end());
  std::erase_if(relays, [this](NodeId relay) { return !IsDirect(relay); });
  if (relays.empty()) return;
  // Different pairs of nodes begin at different relays, which spreads the load.
  const size_t turn = (self_.value() + peer.value() + search.probes++) % relays.size();
  SendHeader(relays[turn], probe,
             links_.IsStalled(peer) ? PeerChannel::kBulk : PeerChannel::kUrgent);
}

NodeId RelayingTransport::OnMessage(NodeId from, PeerChannel channel, std::string_view envelope) {
  const std::optional<RelayHeader> header = RelayHeaderOf(envelope);
  if (!header.has_value()) return from;
  if (header->to != self_) {
    // Only the first hop passes an envelope on, so none can go round in circles.
    if (header->from == from && IsDirect(header->to)) {
      direct_.Send(header->to, channel, std::string(envelope));
    }
    return {};
  }
  if (header->is_probe) {
    SendHeader(from, {.from = self_, .to = header->from, .hello = handshakes_.LocalHello()},
               channel);
  }
  if (!header->hello.empty()) OnHello(from, *header);
  return routes_.contains(header->from) ? header->from : NodeId();
}

// A peer sends its hello only through a relay by which it has heard from this node. So the hello
// proves both directions.
void RelayingTransport::OnHello(NodeId relay, const RelayHeader& header) {
  const NodeId peer = header.from;
  const absl::StatusOr<NodeId> accepted = handshakes_.OnHandshake(header.hello);
  if (!accepted.ok() || *accepted != peer || !IsDirect(relay)) return;
  const auto [route, is_new] =
      routes_.try_emplace(peer, RelayRoute{.relay = relay, .since = clock_.Now()});
  if (route->second.relay == relay) route->second.confirmed_at = clock_.Now();
  if (!is_new || IsDirect(peer)) return;
  // The peer reads nothing from this node before it has this node's hello.
  searches_.erase(peer);
  Seek(peer);
  listener_.OnReachable(peer, relay);
}

void RelayingTransport::SendHeader(NodeId relay, const RelayHeader& header, PeerChannel channel) {
  std::string envelope = channel == PeerChannel::kBulk
                             ? EnvelopeWith(LinkCheck::Padded(LinkCheck::Kind::kProbe))
                             : EnvelopeWriter().Take(cluster_version_);
  AddRelayHeader(header, envelope);
  direct_.Send(relay, channel, std::move(envelope));
}

std::string RelayingTransport::EnvelopeWith(const LinkCheck& check) const {
  EnvelopeWriter envelope;
  envelope.Add(check, clock_.Now());
  return envelope.Take(cluster_version_);
}

}  // namespace flotilla::node
