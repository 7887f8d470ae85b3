// Sends messages to all other nodes, outside the log, and collects their answers (decision 52).
//
// A peer gets a node's messages in order and at most once. Lost ones are sent again for a few
// seconds. The sender then skips that peer until it responds, and the peer learns of the gap from
// the next heartbeat. A node sends no heartbeats before its first message.
//
// A sender that crashes cannot reveal a gap. Its peers either presume one, or tell each other the
// last number that they have heard of.
#ifndef FLOTILLA_NODE_PEER_BROADCASTER_H_
#define FLOTILLA_NODE_PEER_BROADCASTER_H_

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "node/peer/envelope.h"

namespace flotilla::node {

// Lives on the node's executor.
class Broadcaster {
 public:
  class Listener {
   public:
    virtual ~Listener() = default;
    // Returns this node's answer.
    virtual std::string OnBroadcast(std::string_view payload) = 0;
    // This node has missed a message, or presumes so because their sender has fallen silent.
    virtual void OnBroadcastsMissed(NodeId from) = 0;
    // Whether it holds messages that it has yet to pass to Send.
    virtual bool HasUnsentMessages() const = 0;
  };
  using Transmit = absl::AnyInvocable<void(NodeId, const PeerItem&)>;
  using Done = absl::AnyInvocable<void(std::vector<std::string> answers)>;

  Broadcaster(uint64_t process, Transmit transmit)
      : process_(process), transmit_(std::move(transmit)) {}

  // The listener outlives the node's traffic. A node without one gives empty answers.
  void SetListener(Listener& listener) { listener_ = &listener; }
  // Requires kv::kVersionWithChannels. `done` runs within seconds, and at once if there is no peer
  // to wait for.
  void Send(std::string payload, Done done);
  // Whether a sender's silence or restart alone is no reason for OnBroadcastsMissed. True requires
  // kv::kVersionWithKeptSubscribers.
  void ReportOnlyKnownLosses(bool only_known) { reports_only_known_losses_ = only_known; }
  // Callers should then begin nothing that needs a broadcast.
  bool is_stopping() const { return is_stopping_; }

  // The node calls the rest.
  // Messages wait briefly for a peer that has not been reached yet, as after this node's start.
  void Expect(NodeId node);
  void OnReachable(NodeId node);
  void OnUnreachable(NodeId node);
  void OnBroadcast(NodeId from, const Broadcast& broadcast);
  void OnAnswer(NodeId from, BroadcastAnswer answer);
  void Tick(Duration interval);
  void BeginToStop() { is_stopping_ = true; }
  bool IsIdle() const { return pending_.empty() && !HasUnsentMessages(); }
  void Stop();

 private:
  struct Pending {
    std::string payload;
    Done done;
    Duration since;
    std::vector<std::string> answers{};
  };
  struct Receiver {
    uint64_t settled = 0;
    uint64_t sent = 0;
    size_t bytes_in_flight = 0;  // of the messages between those two
    bool is_skipped = false;
    std::optional<Duration> unreachable_since{};
    Duration heartbeat_at{};
  };
  struct Sender {
    uint64_t process = 0;
    uint64_t received = 0;
    uint64_t announced = 0;  // the highest number that is known to have been sent
    std::map<uint64_t, std::string> answers{};  // to the messages that may come again
    // Absent after a goodbye, a long silence, or the start of another process.
    std::optional<Duration> heard_at{};
  };

  bool HasUnsentMessages() const { return listener_ != nullptr && listener_->HasUnsentMessages(); }
  void SendPending(NodeId node, Receiver& receiver);
  void SendHeartbeat(NodeId node, Receiver& receiver,
                     Broadcast::Kind kind = Broadcast::Kind::kHeartbeat);
  void Skip(Receiver& receiver) const;
  void FinishSettled();
  Sender& SenderOf(NodeId node, uint64_t process);
  void OnSenderLost(NodeId node, Sender& sender);
  void EndSender(NodeId node, Sender& sender);
  void SendLastHeard(NodeId to, NodeId about, const Sender& sender);
  void OnLastHeard(const Broadcast& notice);
  void ReportMissed(NodeId from);

  const uint64_t process_;
  Transmit transmit_;
  Listener* listener_ = nullptr;
  bool reports_only_known_losses_ = false;
  bool is_stopping_ = false;
  bool has_stopped_ = false;
  // The sum of the ticks, so that a pause of this node is not held against its peers.
  Duration now_{};
  uint64_t last_ = 0;
  std::map<uint64_t, Pending> pending_;  // by number
  std::map<NodeId, Receiver> receivers_;
  // A node's newest process and the one before, about which news can still arrive.
  std::map<NodeId, std::array<Sender, 2>> senders_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_BROADCASTER_H_
