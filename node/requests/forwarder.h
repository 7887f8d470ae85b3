// Requests that this node sent to another one on behalf of its own callers. A write is sent once:
// when its answer cannot come any more, the outcome is unknown.
#ifndef FLOTILLA_NODE_REQUESTS_FORWARDER_H_
#define FLOTILLA_NODE_REQUESTS_FORWARDER_H_

#include <map>
#include <vector>

#include "base/clock.h"
#include "base/executor.h"
#include "base/ids.h"
#include "node/peer/envelope.h"
#include "node/peer/outbox.h"
#include "node/requests/pending_request.h"

namespace flotilla::node {

class Forwarder {
 public:
  // `first_id` is random, so that a reply addressed to the previous process matches no request.
  Forwarder(Outbox& outbox, const Clock& clock, Executor& executor, ForwardId first_id)
      : outbox_(outbox), clock_(clock), executor_(executor), next_id_(first_id) {}
  ~Forwarder() { executor_.Cancel(timer_); }
  Forwarder(const Forwarder&) = delete;
  Forwarder& operator=(const Forwarder&) = delete;

  void Write(NodeId to, PendingWrite write);
  void Read(NodeId to, PendingRead read);

  void OnAnswer(WriteAnswer answer);
  void OnAnswer(ReadAnswer answer);
  // The connection broke: nothing that was sent will be answered.
  void OnPeerLost(NodeId node);
  // The transport dropped these requests before sending them.
  void OnUnsent(const std::vector<ForwardId>& requests);
  // Fails the requests that may wait for a lock. Their outcome is unknown, and a repeat is safe.
  void FailLockWaiters(Error error);
  // Fails every request that awaits a reply.
  void FailAll(const Error& error);
  size_t size() const { return writes_.size() + reads_.size(); }

 private:
  template <typename Pending>
  struct Sent {
    NodeId to;
    // The deadline or, for a retryable read, the time of the retry if that is earlier.
    MonoTime patience;
    Pending request;
  };

  void Arm(MonoTime when);
  void OnTimer();

  Outbox& outbox_;
  const Clock& clock_;
  Executor& executor_;
  ForwardId next_id_;
  std::map<ForwardId, Sent<PendingWrite>> writes_;
  std::map<ForwardId, Sent<PendingRead>> reads_;
  TimerId timer_ = 0;
  MonoTime armed_for_ = MonoTime::max();
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_FORWARDER_H_
