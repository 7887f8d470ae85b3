// What all parts of the peer transport share. They all live on the loop.
#ifndef FLOTILLA_SERVER_NETWORK_PEER_PEER_ENVIRONMENT_H_
#define FLOTILLA_SERVER_NETWORK_PEER_PEER_ENVIRONMENT_H_

#include <map>
#include <memory>
#include <string>

#include "base/clock.h"
#include "base/executor.h"
#include "base/ids.h"
#include "base/logger.h"
#include "base/metrics.h"
#include "base/random.h"
#include "node/api/peer_transport.h"
#include "server/network/peer/peer_names.h"
#include "server/network/rpc/grpc_loop.h"
#include "server/network/rpc/outstanding.h"
#include "server/network/sockets/credentials.h"

namespace flotilla::server {

std::string_view ToString(node::PeerChannel channel);

struct PeerOptions {
  NodeId self;
  // A link drops its connection if the peer stays silent for twice this long despite a probe.
  Duration silence = std::chrono::milliseconds(500);
  Duration connect_timeout = std::chrono::seconds(1);
  // The delay between connection attempts doubles from the least to the most, with jitter.
  Duration redial_least = std::chrono::milliseconds(100);
  Duration redial_most = std::chrono::milliseconds(500);
  // Limits each channel's send queue. A message that would exceed the limit is dropped.
  size_t max_queued_bytes[node::kPeerChannelCount] = {4 << 20, 64 << 20, 16 << 20};
  // This exceeds an entry with the largest command plus the messages batched before it.
  size_t max_message_bytes = 32 << 20;
};

// Counts the signs of life of a peer, on whatever connection they come.
class PeerPulse {
 public:
  void Beat() { ++beats_; }
  // An answer also shows that this node's messages arrive.
  void Answer() {
    ++beats_;
    ++answers_;
  }
  uint64_t beats() const { return beats_; }
  uint64_t answers() const { return answers_; }

 private:
  uint64_t beats_ = 0;
  uint64_t answers_ = 0;
};

struct PeerEnvironment {
  PeerOptions options;
  Executor& executor;
  grpc::CompletionQueue* queue;
  Clock& clock;
  CredentialsFactory& credentials;
  Logger& logger;
  MetricsRegistry& metrics;
  PeerNames names;
  Random random;                       // for jitter
  node::PeerEvents* events = nullptr;  // null until the node exists
  std::map<NodeId, std::shared_ptr<PeerPulse>> pulses;
  Outstanding outstanding;

  const std::shared_ptr<PeerPulse>& PulseOf(NodeId peer) {
    std::shared_ptr<PeerPulse>& pulse = pulses[peer];
    if (pulse == nullptr) pulse = std::make_shared<PeerPulse>();
    return pulse;
  }
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_PEER_PEER_ENVIRONMENT_H_
