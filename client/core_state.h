// What ClientCore shares with its parts: the options, and what the client knows of the cluster.
#ifndef FLOTILLA_CLIENT_CORE_STATE_H_
#define FLOTILLA_CLIENT_CORE_STATE_H_

#include <chrono>
#include <string>
#include <utility>
#include <vector>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/random.h"
#include "client/calls/call_timers.h"
#include "client/calls/node_search.h"
#include "client/calls/session_manager.h"
#include "client/routing/map_poller.h"
#include "client/routing/near_replicas.h"
#include "client/routing/node_set.h"
#include "client/routing/route_table.h"
#include "flotilla/status.h"

namespace flotilla::client {

struct CoreOptions {
  std::vector<std::string> endpoints;  // at least one
  // The core drops the connection to a node that stays silent this long after a try was sent.
  Duration silence_limit = std::chrono::milliseconds(500);
  // The delay before a call is retried.
  BackoffLimits backoff;
  // The delay between shard map requests while a shard has no known leader.
  BackoffLimits map_poll{std::chrono::milliseconds(4), std::chrono::milliseconds(250)};
  // If a node takes longer than this to send the map, the core asks another node too.
  Duration map_hedge_delay = std::chrono::milliseconds(200);
  // The timeout for opening a session, including retries.
  Duration session_timeout = std::chrono::seconds(5);
  // Stale reads prefer the replicas in this zone. Empty: they go to the leader.
  std::string zone;
  LinkLimits link;
  SessionLimits sessions;
};

struct CoreState {
  CoreState(CoreOptions core_options, const Clock& core_clock, Executor& executor, Task on_due,
            Random core_random, KvChannel& channel, NodeLink::Owner& owner)
      : options(std::move(core_options)),
        clock(core_clock),
        random(core_random),
        timers(clock.Now(), executor, std::move(on_due)),
        nodes(options.link, clock, random.Split(), channel, owner) {}

  MonoTime Now() const { return clock.Now(); }

  const CoreOptions options;
  const Clock& clock;
  Random random;
  CallTimers timers;
  NodeSet nodes;
  RouteTable routes;
  NearReplicas near{options.zone};
  SessionManager sessions{options.sessions};
  MapPoller map{options.map_poll, options.map_hedge_delay, clock, random, timers, nodes};
  NodeSearch ended_search;  // the latest unfinished search, which the next failing call resumes
  Status last_link_error;   // why unsent calls are waiting; OK if unknown
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CORE_STATE_H_
