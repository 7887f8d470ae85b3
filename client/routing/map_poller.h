// Keeps one request for the shard map going: chooses its node, and the time of the next one. The
// poller is an entry of the core's timers, and the core decides whether it still needs a map.
#ifndef FLOTILLA_CLIENT_ROUTING_MAP_POLLER_H_
#define FLOTILLA_CLIENT_ROUTING_MAP_POLLER_H_

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <string>
#include <utility>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/limit.h"
#include "base/random.h"
#include "client/calls/call_timers.h"
#include "client/calls/node_search.h"
#include "client/routing/node_set.h"

namespace flotilla::client {

class MapPoller : public TimerEntry {
 public:
  // All references outlive the poller.
  MapPoller(BackoffLimits backoff, Duration hedge_delay, const Clock& clock, Random& random,
            CallTimers& timers, NodeSet& nodes)
      : backoff_(backoff),
        hedge_delay_(hedge_delay),
        clock_(clock),
        random_(random),
        timers_(timers),
        nodes_(nodes) {}

  // Does nothing while a request is under way or scheduled.
  void Ask() {
    if (linked()) return;
    asked_ = nodes_.ChooseForMap(source_, search_);
    search_.RecordFailedAttempt();
    if (asked_ == nullptr) return AskLater();
    asked_->RequestShardMap();
    timers_.Schedule(*this, clock_.Now() + hedge_delay_);
  }

  // The last request has failed, or its map was not enough.
  void AskLater() {
    asked_ = nullptr;
    const uint32_t grown = std::max(++failures_, kQuickPolls) - kQuickPolls;
    Duration delay = BackoffDelay(backoff_, grown, random_);
    // A stalled node soon either answers or is given up, so the fast polling is brief.
    if (nodes_.FindStalled() != nullptr) delay = std::min(delay, kPollDelayWhileStalled);
    timers_.Schedule(*this, clock_.Now() + delay);
  }

  // Forgets the request that is under way or scheduled.
  void Cancel() {
    asked_ = nullptr;
    Unlink();
  }
  void OnSuccess() {
    Cancel();
    failures_ = 0;
    ForgetSource();
  }

  // The target of the pending request, or null.
  const NodeLink* asked() const { return asked_; }
  // The endpoint of a node known to have a newer map; empty if there is none.
  const std::string& source() const { return source_; }
  void SetSource(std::string endpoint) {
    source_ = std::move(endpoint);
    search_.Restart();
  }
  void ForgetSource() { source_.clear(); }

 private:
  // Calls mostly wait for an election or a split, which takes a few round trips and syncs. So the
  // first map polls come in quick succession and go to the best-informed node.
  FLOTILLA_LIMIT(uint32_t, kQuickPolls, 20, 1);
  FLOTILLA_LIMIT(Duration, kPollDelayWhileStalled, 20ms, 5ms);

  const BackoffLimits backoff_;
  const Duration hedge_delay_;
  const Clock& clock_;
  Random& random_;
  CallTimers& timers_;
  NodeSet& nodes_;
  NodeLink* asked_ = nullptr;
  std::string source_;
  NodeSearch search_;
  uint32_t failures_ = 0;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_ROUTING_MAP_POLLER_H_
