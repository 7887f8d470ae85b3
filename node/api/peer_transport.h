// The port through which nodes reach each other: gRPC streams in the server, faulty links in the
// simulator. Messages are bytes, and delivery is best effort. Within one connection, the messages
// of a channel arrive in order and at most once.
#ifndef FLOTILLA_NODE_API_PEER_TRANSPORT_H_
#define FLOTILLA_NODE_API_PEER_TRANSPORT_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "absl/status/statusor.h"
#include "base/ids.h"
#include "node/api/bootstrap_plan.h"

namespace flotilla::node {

// Each channel has its own connection, so that bulk data never delays heartbeats (tikv#442).
enum class PeerChannel : uint8_t { kUrgent = 0, kAppend = 1, kBulk = 2 };
inline constexpr int kPeerChannelCount = 3;

// A member of the bootstrap group of a cluster, or a node that joined later.
struct NodeAddress {
  NodeId node;
  Incarnation incarnation;
  std::string peer_address;
  std::string client_address;

  static void Fields(auto& self, auto& codec) {
    codec(self.node, self.incarnation, self.peer_address, self.client_address);
  }
  friend bool operator==(const NodeAddress&, const NodeAddress&) = default;
};

// The batches that one process of a node has durably written to its write-ahead log. A process
// begins where its predecessor ended, so two spans overlap only if the directory went back in time.
struct LogSpan {
  uint64_t process = 0;  // drawn at its start; 0: unknown
  Lsn after;
  Lsn last;  // so far; not below `after`

  static void Fields(auto& self, auto& codec) {
    codec.Fixed64(self.process);
    codec(self.after, self.last);
  }
  friend bool operator==(const LogSpan&, const LogSpan&) = default;
};

// What a node tells its peers about its write-ahead log (node/rollback_watch.h).
struct ProgressReport {
  // Of its latest processes, oldest first. The last one is running.
  std::vector<LogSpan> spans;
  // The processes whose writes the node durably knows to have lost.
  std::vector<uint64_t> lost;

  static constexpr uint8_t kTags[] = {64};
  static void Fields(auto& self, auto& codec) {
    codec(self.spans, self.lost);
    codec.Require(!self.spans.empty());
  }
  friend bool operator==(const ProgressReport&, const ProgressReport&) = default;
};

// A peer, and how far its write-ahead log has been seen to reach.
struct KnownPeer {
  NodeAddress address;
  LogSpan seen{};

  static void Fields(auto& self, auto& codec) { codec(self.address, self.seen); }
  friend bool operator==(const KnownPeer&, const KnownPeer&) = default;
};

// A node's handshake message. Encoded by node/peer/address_codec.h.
struct Hello {
  // The sender's cluster version, and the newest that it supports. Two ranges must overlap.
  uint32_t protocol_oldest = 1;
  uint32_t protocol_newest = 1;
  NodeAddress self;
  ClusterId cluster;  // none: this node's directory is empty
  uint32_t initial_nodes = 0;
  BootstrapPlan plan;  // the plan with which the sender's cluster was, or will be, bootstrapped
  std::vector<std::string> join;  // sorted
  // The bootstrap members, in the order of their ids; empty while none is formed.
  std::vector<NodeAddress> initial_members;
  // Addresses of other nodes that the sender knows. Only a hint: the receiver asks each for its own
  // Hello.
  std::vector<std::string> others;
  // Both are empty below cluster version 5.
  ProgressReport progress{};
  std::vector<KnownPeer> witnessed{};
};

class PeerTransport {
 public:
  virtual ~PeerTransport() = default;

  // Sets the address of a node. A new address replaces its connections.
  virtual void SetPeer(NodeId node, const std::string& address) = 0;
  // Closes the connections to a node and stops dialling it, until the next SetPeer.
  virtual void RemovePeer(NodeId node) = 0;

  // Queues bytes for a peer. If the peer is disconnected or its queue is full, drops all of them,
  // as a network may always do, and returns false. Never blocks.
  virtual bool Send(NodeId to, PeerChannel channel, std::string bytes) = 0;

  // Sends our Hello to `address` and asks for the peer's. `done` runs on the node's executor within
  // about a second.
  virtual void Exchange(const std::string& address, std::string hello,
                        absl::AnyInvocable<void(absl::StatusOr<std::string>)> done) = 0;
};

// What the transport tells the node, on the node's executor.
class PeerEvents {
 public:
  virtual ~PeerEvents() = default;
  // Answers a peer's Exchange with our Hello, or with the reason for refusing it.
  virtual absl::StatusOr<std::string> OnExchange(std::string_view hello) = 0;
  // Checks the first message of an incoming stream, and returns the peer's id. kFailedPrecondition:
  // the peer is of another cluster, has a wiped disk under a known id, or shares no version with
  // us.
  virtual absl::StatusOr<NodeId> OnHandshake(std::string_view hello) = 0;
  // Our Hello for the streams that the transport opens.
  virtual std::string LocalHello() = 0;

  virtual void OnPeerMessage(NodeId from, PeerChannel channel, std::string_view bytes) = 0;
  // The urgent connection to a node came up, or broke. A break hints that the node may have died.
  virtual void OnPeerConnected(NodeId node) = 0;
  virtual void OnPeerLost(NodeId node) = 0;
  // A connection of any channel was given up, with all that it held, because nothing on it had
  // arrived for many seconds although the node answered on others.
  virtual void OnPeerStalled(NodeId node) = 0;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_PEER_TRANSPORT_H_
