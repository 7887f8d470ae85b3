// Tracks the links that pass small messages but not large ones, as with a wrong MTU (decision 44).
// RelayingTransport owns this object, and calls it on the node's executor.
//
// A link is stalled from when either end gives up one of its connections until a large probe and
// its large answer have passed. While any link is stalled, the node probes all its links, so that
// it acts only if it knows of a better one.
#ifndef FLOTILLA_NODE_PEER_STALLED_LINKS_H_
#define FLOTILLA_NODE_PEER_STALLED_LINKS_H_

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/ids.h"
#include "node/api/peer_transport.h"

namespace flotilla::node {

// It concerns the direct link on which it travels. In a relayed envelope it is only padding.
struct LinkCheck {
  enum class Kind : uint8_t {
    kProbe = 1,
    kAnswer = 2,
    kStalledHere = 3,   // the sender has given up a connection
    kStalledThere = 4,  // the sender has been told so
  };
  Kind kind = Kind::kProbe;
  bool has_sound_link = false;  // the sender has, to some other node
  std::string padding{};

  static LinkCheck Padded(Kind kind);

  static constexpr uint8_t kTags[] = {70};
  static void Fields(auto& self, auto& codec) {
    codec(self.kind, self.has_sound_link, self.padding);
    codec.Require(self.kind >= Kind::kProbe && self.kind <= Kind::kStalledThere);
  }
};

class StalledLinks {
 public:
  using Send = std::function<void(NodeId to, PeerChannel channel, const LinkCheck& check)>;

  StalledLinks(const Clock& clock, Send send) : clock_(clock), send_(std::move(send)) {}

  // The events of the direct transport.
  void OnStalled(NodeId peer) { Begin(peer).was_seen_here = true; }
  void OnConnected(NodeId peer);
  void OnLost(NodeId peer) { sound_.erase(peer); }
  void OnCheck(NodeId peer, const LinkCheck& check);
  void Forget(NodeId peer) { stalls_.erase(peer); }
  // Probes the links to these peers if that is due. Call it regularly.
  void Tick(const std::set<NodeId>& connected);

  bool IsStalled(NodeId peer) const { return stalls_.contains(peer); }
  // Whether a probe has passed since the present stalls began.
  bool IsSound(NodeId peer) const { return sound_.contains(peer); }
  // Returns the peers whose stall has lasted for a while, and is known not to affect all links.
  std::vector<NodeId> WorthAvoiding() const;

 private:
  struct Stall {
    MonoTime since;
    bool was_seen_here = false;
    bool peer_has_sound_link = false;
  };

  Stall& Begin(NodeId peer);
  void Check(NodeId peer);

  const Clock& clock_;
  const Send send_;
  std::map<NodeId, Stall> stalls_;
  std::set<NodeId> sound_;  // none of them is in `stalls_`
  MonoTime next_check_ = MonoTime::min();
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_STALLED_LINKS_H_
