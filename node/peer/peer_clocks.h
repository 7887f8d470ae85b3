// What a node knows of its peers' wall clocks, and what a majority of them vouches for
// (decision 25). NodeImpl owns it and feeds it, and the replicas read it, on the node's executor.
//
// A peer has read its clock between a question and its answer. So a delay makes a reading less
// exact, but never wrong. Readings age by this node's monotonic clock.
#ifndef FLOTILLA_NODE_PEER_PEER_CLOCKS_H_
#define FLOTILLA_NODE_PEER_PEER_CLOCKS_H_

#include <cstdint>
#include <map>
#include <optional>

#include "base/clock.h"
#include "base/ids.h"
#include "kv/expiry.h"
#include "raft/types.h"

namespace flotilla::node {

// Either message may be lost, late or doubled.
struct ClockQuestion {
  uint64_t process = 0;  // tells the sender's lives apart, since each has its own monotonic clock
  MonoTime asked;

  static constexpr uint8_t kTags[] = {25};
  static void Fields(auto& self, auto& codec) {
    codec.Fixed64(self.process);
    codec(self.asked);
  }
  friend bool operator==(const ClockQuestion&, const ClockQuestion&) = default;
};
struct ClockAnswer {
  ClockQuestion question;
  uint64_t unix_ms = 0;

  static constexpr uint8_t kTags[] = {26};
  static void Fields(auto& self, auto& codec) { codec(self.question, self.unix_ms); }
  friend bool operator==(const ClockAnswer&, const ClockAnswer&) = default;
};

class PeerClocks {
 public:
  PeerClocks() = default;
  // `process` differs at each start of the node.
  PeerClocks(NodeId self, uint64_t process) : self_(self), process_(process) {}

  // Returns a question for the peer if one is due.
  std::optional<ClockQuestion> Ask(NodeId peer, MonoTime now);
  // Makes a question due, because the peer may have restarted with another time.
  void OnConnected(NodeId peer);
  void OnAnswer(NodeId peer, const ClockAnswer& answer, MonoTime now);

  struct Verdict {
    kv::MajorityTime time;
    bool agree = false;  // a majority of the clocks is within a second
    // A majority agrees, or the other voters have had their time to come back and settle it.
    bool is_final = false;
  };
  // Precondition: the configuration has voters.
  Verdict Consult(const raft::Configuration& configuration, MonoTime now, WallTime own) const;

  // The time that a message to the most distant voter and its answer take without any queue.
  Duration LongestRoundTrip(const raft::Configuration& configuration) const;

 private:
  struct Reading {
    uint64_t unix_ms = 0;
    MonoTime asked;
    MonoTime answered;
    MonoTime heard_since;  // the peer has had a valid reading ever since
  };
  struct Peer {
    MonoTime ask_at = MonoTime::min();
    std::optional<Reading> reading;
    Duration round_trip{0};
  };

  // Returns null unless the peer has a reading that is still valid.
  const Reading* Find(NodeId peer, MonoTime now) const;

  NodeId self_;
  uint64_t process_ = 0;
  std::map<NodeId, Peer> peers_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_PEER_CLOCKS_H_
