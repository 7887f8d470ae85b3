// Chooses the node on which a client opens its watches. Any node serves any watch.
//
// All watches share one search and one back-off. So when a node with 10,000 watches fails, they
// move together, and share the connections to the next node. The search takes every other node from
// the configured endpoints, because a load balancer may be the only address that the client can
// reach.
#ifndef FLOTILLA_CLIENT_COORDINATION_WATCH_ROUTER_H_
#define FLOTILLA_CLIENT_COORDINATION_WATCH_ROUTER_H_

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/random.h"
#include "client/coordination/watch_channel.h"

namespace flotilla::client {

struct WatchRouterOptions {
  std::vector<std::string> endpoints;  // at least one
  // Returns these endpoints and those of the discovered nodes.
  std::function<std::vector<std::string>()> known_endpoints;
  // Starts to discover nodes.
  std::function<void()> discover;
  BackoffLimits backoff{};
  // How late a response may be before its node counts as silent.
  Duration patience = std::chrono::seconds(2);
  uint64_t seed = 0;  // for jitter
};

// Runs on the client's executor.
class WatchRouter {
 public:
  // The node that a stream was opened on. The number grows with each step of the search.
  struct Choice {
    std::string endpoint;
    uint64_t number = 0;
  };

  // The references outlive the router.
  WatchRouter(WatchRouterOptions options, const Clock& clock, WatchChannel& channel);

  const Choice& choice() const { return choice_; }
  std::unique_ptr<WatchStream> Open(const WatchRequest& request, WatchStreamEvents& events) {
    return channel_.Open(choice_.endpoint, request, events);
  }

  // A stream has had its first response.
  void Served(const Choice& choice);
  // A stream has failed. Moves on, unless another stream has done so since. Returns when to retry.
  MonoTime Failed(const Choice& choice);

  // When a stream of this choice last had its first response, as far as the router remembers.
  MonoTime ServedAt(const Choice& choice) const {
    return choice.number == choice_.number ? served_at_ : MonoTime::min();
  }
  Duration patience() const { return options_.patience; }

 private:
  std::string NextEndpoint();

  const WatchRouterOptions options_;
  const Clock& clock_;
  WatchChannel& channel_;
  Random random_;

  Choice choice_;
  MonoTime served_at_ = MonoTime::min();
  uint32_t failures_ = 0;  // of choices, in a row
  MonoTime retry_at_ = MonoTime::min();
  size_t next_known_ = 0;
  size_t next_configured_ = 0;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_COORDINATION_WATCH_ROUTER_H_
