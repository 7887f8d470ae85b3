// One channel to one peer: keeps a connection up, redialling when it breaks.
#ifndef FLOTILLA_SERVER_NETWORK_PEER_PEER_LINK_H_
#define FLOTILLA_SERVER_NETWORK_PEER_PEER_LINK_H_

#include <cstddef>
#include <memory>
#include <string>

#include "absl/status/status.h"
#include "base/executor.h"
#include "base/ids.h"
#include "base/metrics.h"
#include "node/api/peer_transport.h"
#include "server/network/peer/peer_environment.h"
#include "server/network/peer/peer_stream.h"

namespace flotilla::server {

// The metrics of one link. They persist when the peer's address changes.
struct PeerLinkMetrics {
  Counter* sent_bytes = nullptr;
  Counter* dropped_messages = nullptr;
  Counter* connects = nullptr;
  Gauge* connected = nullptr;
};

// Lives on the executor.
class PeerLink : public std::enable_shared_from_this<PeerLink> {
 public:
  PeerLink(PeerEnvironment& environment, NodeId peer, node::PeerChannel channel,
           std::string address, const PeerLinkMetrics& metrics);

  // Begins to dial. Once.
  void Start();
  // Closes the link permanently. Reports the loss of a connection that was up.
  void Close();

  // Returns false if the message was dropped.
  bool Send(std::string message);
  // Why the urgent connection is down; empty while it is up, and before the first failure.
  const std::string& last_complaint() const { return last_complaint_; }

 private:
  void Dial();
  // The name of the peer's host is being looked up, or does not resolve.
  void AwaitName();
  void GiveUp(const std::string& why);
  // Looks for signs of life now and then while the connection is up.
  void Watch();
  void OnUp(const PeerStream* stream, NodeId node);
  void OnDown(const PeerStream* stream, const absl::Status& why);
  void ReportLost();
  void RedialLater();
  void LogChange(const absl::Status& why);

  PeerEnvironment& environment_;
  const NodeId peer_;
  const node::PeerChannel channel_;
  const std::string address_;
  const PeerLinkMetrics metrics_;

  DialTarget target_;                   // of the last attempt
  std::shared_ptr<PeerStream> stream_;  // null between attempts
  bool up_ = false;
  bool closed_ = false;

  // Silence is measured in turns of Watch, so time during which this process is suspended does not
  // count.
  const std::shared_ptr<PeerPulse> pulse_;
  uint64_t beats_ = 0;
  int silent_turns_ = 0;
  uint64_t answers_ = 0;
  int turns_without_answer_ = 0;  // on any link to the peer
  uint64_t question_ = 0;
  int unanswered_turns_ = 0;
  int turns_since_question_ = 0;

  int failures_ = 0;  // in a row
  std::string last_complaint_;
  TimerId timer_ = 0;  // to redial, to give up a handshake, or to watch
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_PEER_PEER_LINK_H_
