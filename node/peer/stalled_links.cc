#include "node/peer/stalled_links.h"

#include "base/limit.h"

namespace flotilla::node {

namespace {

// More than a jumbo frame, so that the message fills a packet on any network.
FLOTILLA_LIMIT(size_t, kLinkPaddingBytes, 16 << 10, 2 << 10);
FLOTILLA_LIMIT(Duration, kBetweenLinkChecks, 1s, 250ms);
// A probe or a relay ends most stalls sooner, and no leader needs to move then.
FLOTILLA_LIMIT(Duration, kStallUntilAvoided, 1s, 500ms);

}  // namespace

LinkCheck LinkCheck::Padded(Kind kind) {
  return {.kind = kind, .padding = std::string(kLinkPaddingBytes, '\0')};
}

StalledLinks::Stall& StalledLinks::Begin(NodeId peer) {
  // Whatever has stalled this link may have reached the others since they were probed.
  if (stalls_.empty()) sound_.clear();
  sound_.erase(peer);
  const auto [stall, is_new] = stalls_.try_emplace(peer, Stall{.since = clock_.Now()});
  if (is_new) next_check_ = MonoTime::min();
  return stall->second;
}

// The first envelope of heartbeats may be large enough to stall the new connection too.
void StalledLinks::OnConnected(NodeId peer) {
  if (IsStalled(peer)) Check(peer);
}

void StalledLinks::OnCheck(NodeId peer, const LinkCheck& check) {
  using enum LinkCheck::Kind;
  if (check.kind == kProbe) return send_(peer, PeerChannel::kBulk, LinkCheck::Padded(kAnswer));
  if (check.kind == kAnswer) {
    stalls_.erase(peer);
    sound_.insert(peer);
  } else if (check.kind == kStalledHere || IsStalled(peer)) {
    Begin(peer).peer_has_sound_link = check.has_sound_link;
  }
}

void StalledLinks::Tick(const std::set<NodeId>& connected) {
  if (stalls_.empty() || clock_.Now() < next_check_) return;
  next_check_ = clock_.Now() + kBetweenLinkChecks;
  for (const NodeId peer : connected) {
    if (!IsSound(peer)) Check(peer);
  }
}

void StalledLinks::Check(NodeId peer) {
  using enum LinkCheck::Kind;
  if (const auto stall = stalls_.find(peer); stall != stalls_.end()) {
    send_(peer, PeerChannel::kUrgent,
          {.kind = stall->second.was_seen_here ? kStalledHere : kStalledThere,
           .has_sound_link = !sound_.empty()});
  }
  // A probe that fails stalls its connection. This one carries nothing that would pass anyway.
  send_(peer, PeerChannel::kBulk, LinkCheck::Padded(kProbe));
}

std::vector<NodeId> StalledLinks::WorthAvoiding() const {
  std::vector<NodeId> peers;
  for (const auto& [peer, stall] : stalls_) {
    const bool has_alternative = !sound_.empty() || stall.peer_has_sound_link;
    if (has_alternative && clock_.Now() - stall.since >= kStallUntilAvoided) peers.push_back(peer);
  }
  return peers;
}

}  // namespace flotilla::node
