#include "client/client_core.h"

#include <algorithm>
#include <chrono>

#include "base/check.h"
#include "base/limit.h"

namespace flotilla::client {

namespace {

FLOTILLA_LIMIT(Duration, kDiscoveryTime, 5s, 500ms);

}  // namespace

class ClientCore::EventBatch {
 public:
  explicit EventBatch(ClientCore& core) : core_(core) { core_.BeginEvents(); }
  ~EventBatch() { core_.EndEvents(); }
  EventBatch(const EventBatch&) = delete;
  EventBatch& operator=(const EventBatch&) = delete;

 private:
  ClientCore& core_;
};

ClientCore::ClientCore(CoreOptions options, const Clock& clock, Executor& executor, Random random,
                       KvChannel& channel)
    : state_(
          std::move(options), clock, executor, [this] { OnTimer(); }, random, channel, *this) {
  FLOTILLA_CHECK(!state_.options.endpoints.empty());
  for (const std::string& endpoint : state_.options.endpoints) state_.nodes.Add(endpoint);
}

void ClientCore::Execute(std::vector<Call> calls) {
  EventBatch batch(*this);
  for (Call& call : calls) dispatcher_.Start(std::move(call));
}

void ClientCore::Execute(Call call) {
  EventBatch batch(*this);
  dispatcher_.Start(std::move(call));
}

void ClientCore::DiscoverNodes() {
  if (dispatcher_.is_closed()) return;
  EventBatch batch(*this);
  discover_until_ = state_.Now() + kDiscoveryTime;
  state_.map.Ask();
}

void ClientCore::Close() {
  EventBatch batch(*this);
  discover_until_ = MonoTime::min();
  dispatcher_.Close();
}

void ClientCore::EndEvents() {
  FLOTILLA_CHECK_GT(open_batches_, 0);
  if (open_batches_ == 1) {
    dispatcher_.RunCallbacks();
    state_.nodes.FlushAll(state_.routes);
    state_.timers.Arm();
  }
  --open_batches_;
}

void ClientCore::OnTimer() {
  EventBatch batch(*this);
  const MonoTime now = state_.Now();
  while (TimerEntry* due = state_.timers.PopDue(now)) {
    if (due == &state_.map) {
      OnMapDue();
    } else {
      retrier_.OnDue(static_cast<PendingCall&>(*due), now);
    }
    if (!dispatcher_.ShouldDeferTimeouts()) continue;
    // The new calls may need the map.
    if (state_.timers.PopIfDue(state_.map, now)) OnMapDue();
    dispatcher_.RunCallbacks();
    // The connections get as much time as these timeouts have taken. One look at them in between
    // would move only a few bytes.
    return state_.timers.PauseUntil(state_.Now() + (state_.Now() - now));
  }
}

void ClientCore::OnLinkOpen(NodeLink&) {
  state_.last_link_error = Status();
  if (state_.map.asked() == nullptr && NeedsMap()) {
    state_.map.Cancel();
    state_.map.Ask();
  }
  dispatcher_.ReleaseAwaitingLeader();
}

bool ClientCore::NeedsMap() const {
  if (dispatcher_.any_awaits_map() || state_.Now() < discover_until_) return true;
  if (dispatcher_.calls().empty()) return false;
  if (state_.nodes.FindStalled() != nullptr) return true;
  const std::vector<ShardRoute>& shards = state_.routes.shards();
  return std::any_of(shards.begin(), shards.end(), [this](const ShardRoute& route) {
    return !state_.nodes.IsUsable(route.leader_endpoint);
  });
}

void ClientCore::OnMapDue() {
  const bool unanswered = state_.map.asked() != nullptr;
  state_.map.Cancel();
  if (NeedsMap() || (unanswered && !dispatcher_.calls().empty())) state_.map.Ask();
}

void ClientCore::OnLinkShardMap(NodeLink& link, StatusOr<ShardMap> map) {
  // The core uses a late map like any other, but ignores a late error.
  if (state_.map.asked() != &link && !map.ok()) return;
  if (map.ok() && map->shards.empty()) {
    map = Status(
        StatusCode::kUnavailable,
        link.endpoint() + " has no shard map yet: it is starting, or waiting to join its cluster",
        "NOT_READY");
  }
  if (map.ok() && state_.routes.IsSucceededBy(*map)) dispatcher_.MoveToRestoredCluster();
  const auto on_split = [this](ShardId child, ShardId parent) {
    state_.sessions.Inherit(child, parent);
  };
  if (map.ok() && !state_.routes.Update(*map, on_split)) {
    map = Status(StatusCode::kUnavailable, link.endpoint() + " belongs to a different cluster",
                 reason::kUnreachable);
  }
  if (!map.ok()) {
    if (map.status().code() == StatusCode::kUnauthenticated && state_.routes.empty()) {
      // Without a map these calls were never sent, and every node would refuse them.
      dispatcher_.FinishAwaitingMap(map.status());
    }
    state_.last_link_error = map.status();
    state_.nodes.Deprioritize(link);
    state_.map.ForgetSource();
    state_.map.AskLater();
    return;
  }
  discover_until_ = MonoTime::min();
  for (const std::string& endpoint : map->endpoints) state_.nodes.Add(endpoint);
  for (const ShardRoute& route : state_.routes.shards()) {
    if (!route.leader_endpoint.empty()) state_.nodes.Add(route.leader_endpoint);
  }
  state_.near.Update(*map, state_.Now());
  dispatcher_.ReleaseAwaitingMap();
  AbandonDeposedLeader();
  // This node may know only the shards that it has replicas of, so another is asked next.
  if (dispatcher_.any_awaits_map()) state_.nodes.Deprioritize(link);
  if (NeedsMap()) {
    state_.map.AskLater();
    return;
  }
  state_.map.OnSuccess();
  dispatcher_.ReleaseAwaitingLeader();
}

void ClientCore::AbandonDeposedLeader() {
  NodeLink* const silent = state_.nodes.FindStalled();
  if (silent == nullptr) return;
  const bool deposed = std::ranges::any_of(dispatcher_.calls(), [&](const PendingCall& call) {
    if (call.link != silent) return false;
    if (call.is_near) return false;  // it never took this node for the leader
    const ShardRoute* const route = dispatcher_.RouteOf(call);
    return route != nullptr && state_.nodes.IsUsable(route->leader_endpoint) &&
           route->leader_endpoint != silent->endpoint();
  });
  if (!deposed) return;
  silent->Break(Status(StatusCode::kUnavailable,
                       silent->endpoint() + " does not answer, and is no longer the leader",
                       reason::kUnreachable));
}

}  // namespace flotilla::client
