#include "client/coordination/watch_router.h"

#include <algorithm>
#include <utility>

namespace flotilla::client {

WatchRouter::WatchRouter(WatchRouterOptions options, const Clock& clock, WatchChannel& channel)
    : options_(std::move(options)),
      clock_(clock),
      channel_(channel),
      random_(options_.seed),
      choice_{options_.endpoints.front(), 0} {}

void WatchRouter::Served(const Choice& choice) {
  if (choice.number != choice_.number) return;
  failures_ = 0;
  const bool is_first = std::exchange(served_at_, clock_.Now()) == MonoTime::min();
  // A client that only watches would otherwise know no other node when this one fails.
  if (is_first) options_.discover();
}

MonoTime WatchRouter::Failed(const Choice& choice) {
  const MonoTime now = clock_.Now();
  if (choice.number == choice_.number) {
    ++failures_;
    choice_ = {NextEndpoint(), choice_.number + 1};
    served_at_ = MonoTime::min();
    retry_at_ = now + BackoffDelay(options_.backoff, failures_, random_);
    channel_.RetireConnections();
  }
  return std::max(now, retry_at_);
}

std::string WatchRouter::NextEndpoint() {
  const auto next_other = [this](const std::vector<std::string>& ring, size_t& next) {
    for (size_t i = 0; i < ring.size(); ++i) {
      const std::string& endpoint = ring[next++ % ring.size()];
      if (endpoint != choice_.endpoint) return endpoint;
    }
    return choice_.endpoint;
  };
  const std::vector<std::string>& configured = options_.endpoints;
  const bool was_configured = std::ranges::find(configured, choice_.endpoint) != configured.end();
  return was_configured ? next_other(options_.known_endpoints(), next_known_)
                        : next_other(configured, next_configured_);
}

}  // namespace flotilla::client
