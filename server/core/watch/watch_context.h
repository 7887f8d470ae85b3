// What the watches of one node share. The hub owns it.
#ifndef FLOTILLA_SERVER_CORE_WATCH_WATCH_CONTEXT_H_
#define FLOTILLA_SERVER_CORE_WATCH_WATCH_CONTEXT_H_

#include "base/lifetime.h"
#include "base/metrics.h"
#include "node/node.h"
#include "server/core/gateway/gateway.h"
#include "server/core/watch/change_feeds.h"
#include "server/core/watch/open_watches.h"
#include "server/core/watch/recent_renewals.h"
#include "server/core/watch/request_queue.h"
#include "server/core/watch/step_queue.h"
#include "server/core/watch/watch_hub.h"
#include "server/core/watch/watch_index.h"

namespace flotilla::server {

struct WatchContext {
  node::Node& node;
  Gateway& gateway;
  const WatchHub::Options options;

  Gauge& watches;
  Counter& events;
  Counter& compactions;

  OpenWatches open{};
  WatchIndex index{};
  ChangeFeeds feeds{node, gateway.executor(), gateway.clock(), index};
  RequestQueue requests{};
  RecentRenewals renewals{options.renew_interval / 64};
  StepQueue steps{gateway.executor()};
  Lifetime lifetime{};
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_WATCH_WATCH_CONTEXT_H_
