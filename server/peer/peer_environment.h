// What all parts of the peer transport share.
#ifndef FLOTILLA_SERVER_PEER_PEER_ENVIRONMENT_H_
#define FLOTILLA_SERVER_PEER_PEER_ENVIRONMENT_H_

#include <atomic>
#include <map>
#include <memory>
#include <string>

#include "absl/base/thread_annotations.h"
#include "base/clock.h"
#include "base/executor.h"
#include "base/ids.h"
#include "base/logger.h"
#include "base/metrics.h"
#include "base/mutex.h"
#include "base/random.h"
#include "node/api/peer_transport.h"
#include "server/net/credentials.h"
#include "server/peer/peer_names.h"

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
  // Limits the received messages that wait for the executor. Reading pauses beyond it.
  size_t max_unhandled_bytes = 32 << 20;
  // This exceeds an entry with the largest command plus the messages batched before it.
  size_t max_message_bytes = 32 << 20;
};

// Counts what runs on gRPC's threads and refers to the environment, so that its owner can wait for
// the last. Thread-safe.
class Outstanding {
 public:
  void Add() {
    MutexLock lock(mu_);
    ++count_;
  }
  void Remove() {
    MutexLock lock(mu_);
    if (--count_ == 0) none_.NotifyAll();
  }
  void WaitForNone() {
    MutexLock lock(mu_);
    while (count_ > 0) none_.Wait(mu_);
  }

 private:
  Mutex mu_;
  CondVar none_;
  int count_ ABSL_GUARDED_BY(mu_) = 0;
};

// Counts the signs of life of a peer, on whatever connection they come. Thread-safe.
class PeerPulse {
 public:
  void Beat() { beats_.fetch_add(1, std::memory_order_relaxed); }
  uint64_t beats() const { return beats_.load(std::memory_order_relaxed); }

 private:
  std::atomic<uint64_t> beats_{0};
};

struct PeerEnvironment {
  PeerOptions options;
  Executor& executor;
  Clock& clock;
  CredentialsFactory& credentials;
  Logger& logger;
  MetricsRegistry& metrics;
  PeerNames names;                                      // executor only
  Random random;                                        // executor only; for jitter
  node::PeerEvents* events = nullptr;                   // executor only; null until the node exists
  std::map<NodeId, std::shared_ptr<PeerPulse>> pulses;  // executor only
  Outstanding outstanding;

  const std::shared_ptr<PeerPulse>& PulseOf(NodeId peer) {
    std::shared_ptr<PeerPulse>& pulse = pulses[peer];
    if (pulse == nullptr) pulse = std::make_shared<PeerPulse>();
    return pulse;
  }
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PEER_PEER_ENVIRONMENT_H_
