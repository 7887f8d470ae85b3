// One connection to another node for one channel, from its first message to its end. Carries
// messages one way, away from us.
#ifndef FLOTILLA_SERVER_NETWORK_PEER_PEER_STREAM_H_
#define FLOTILLA_SERVER_NETWORK_PEER_PEER_STREAM_H_

#include <cstddef>
#include <functional>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "base/ids.h"
#include "base/net/name_resolver.h"
#include "node/api/peer_transport.h"
#include "server/network/peer/peer_environment.h"

namespace flotilla::server {

class PeerStream {
 public:
  // `up`: the peer took our hello and says who it is. `down`: the
  // connection broke or was never made; exactly once, and nothing comes after it.
  struct Events {
    std::function<void(NodeId node)> up;
    std::function<void(absl::Status why)> down;
  };

  // `target` must be resolved. Every message from the peer on this stream counts as a beat of
  // `pulse`.
  static std::shared_ptr<PeerStream> Open(PeerEnvironment& environment, const DialTarget& target,
                                          NodeId peer, node::PeerChannel channel, std::string hello,
                                          std::shared_ptr<PeerPulse> pulse, Events events);
  virtual ~PeerStream() = default;

  // Queues a message; false when it was dropped: not up, or the queue is full.
  virtual bool Send(std::string message) = 0;
  // Asks the peer for a sign of life, unless a question is open.
  virtual void Ask() = 0;
  // The number of the question that the peer has not answered yet; 0: none.
  virtual uint64_t OpenQuestion() const = 0;
  // Closes the stream; `down` runs once gRPC has ended its last write.
  virtual void Close() = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_PEER_PEER_STREAM_H_
