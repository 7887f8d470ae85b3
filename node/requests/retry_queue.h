// Retries requests for callers that leave routing to the node. It hides leader changes, shard
// splits and moves, and stopping nodes for as long as a retry may succeed: the request waits here
// and is resent by the newest route.
//
// Only requests that certainly had no effect are retried, so each takes effect at most once. A
// retry starts when a leader, route, connection or replica changes, and otherwise after a growing
// backoff. At the deadline the caller is told why the request went unserved.
#ifndef FLOTILLA_NODE_REQUESTS_RETRY_QUEUE_H_
#define FLOTILLA_NODE_REQUESTS_RETRY_QUEUE_H_

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <variant>

#include "base/clock.h"
#include "base/executor.h"
#include "node/requests/pending_request.h"

namespace flotilla::node {

// Describes a refusal for such a caller, without mentioning leaders or shards.
std::string WhyUnserved(const Error& refusal);

// Lives on the node's executor. What waits here keeps its share of the node's request budget.
class RetryQueue {
 public:
  // Starts a retry. The request may come back to Take synchronously.
  struct Port {
    std::function<void(PendingWrite)> write;
    std::function<void(PendingRead)> read;
  };
  RetryQueue(const Clock& clock, Executor& executor, Port port);
  ~RetryQueue();
  RetryQueue(const RetryQueue&) = delete;
  RetryQueue& operator=(const RetryQueue&) = delete;

  // Takes a refused request if a retry may succeed. Otherwise returns false and leaves in `refusal`
  // the error to give the caller.
  bool Take(PendingWrite& write, Error& refusal);
  bool Take(PendingRead& read, Error& refusal);

  // Call after a change that may let a retry succeed.
  void Wake();
  // Answers all, and keeps nothing from now on.
  void Close(const Error& error);
  size_t size() const { return waiting_.size(); }

 private:
  struct Waiting {
    std::variant<PendingWrite, PendingRead> request;
    Error refusal;
  };

  template <typename Request>
  bool TakeAny(Request& request, Error& refusal);
  Duration PauseAfter(uint32_t tries) const;
  Duration PauseForAll() const;
  void Arm();
  void OnTimer();
  void TryAgain(Waiting entry);

  const Clock& clock_;
  Executor& executor_;
  const Port port_;
  // By the moment of the next try, or the deadline if that comes first.
  std::multimap<MonoTime, Waiting> waiting_;
  TimerId timer_ = 0;
  MonoTime armed_for_ = MonoTime::max();
  // When to retry all requests. This coalesces a burst of Wake calls.
  MonoTime woken_at_ = MonoTime::max();
  MonoTime last_woken_;
  bool closed_ = false;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REQUESTS_RETRY_QUEUE_H_
