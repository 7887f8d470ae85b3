// The core's event handlers: timers, connections that open and close, and shard map replies.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "client/client_core.h"

namespace flotilla::client {

namespace {

// A try may take this many silence limits on a node that answers other calls and so is merely slow.
constexpr int kSlowTryFactor = 4;
// Calls mostly wait for an election or a split, which takes a few round trips and syncs. So the
// first map polls come in quick succession and go to the best-informed node.
constexpr uint32_t kQuickPolls = 20;
constexpr Duration kPollDelayWhileStalled = std::chrono::milliseconds(20);

}  // namespace

void ClientCore::BeginEvents() { ++open_batches_; }

void ClientCore::EndEvents() {
  if (open_batches_ > 1) {
    --open_batches_;
    return;
  }
  // Callbacks may execute new calls; those take part in the same flush.
  do {
    std::vector<std::pair<decltype(Call::done), StatusOr<Result>>> finished;
    finished.swap(finished_);
    if (release_cost_ != nullptr) release_cost_(std::exchange(ended_cost_, 0));
    for (auto& [done, result] : finished) done(std::move(result));
    while (PendingCall* call = sessions_.NextReady()) Enqueue(*call);
  } while (!finished_.empty());
  nodes_.FlushAll(routes_);
  SetTimer();
  --open_batches_;
}

void ClientCore::Schedule(TimerEntry& entry, MonoTime due) {
  wheel_.Schedule(entry, due);
  if (due < timer_at_) timer_moved_ = true;
}

void ClientCore::SetTimer() {
  if (!timer_moved_) return;
  timer_moved_ = false;
  executor_.Cancel(timer_);
  timer_ = 0;
  timer_at_ = wheel_.NextCheckTime().value_or(MonoTime::max());
  if (timer_at_ != MonoTime::max()) {
    timer_ = executor_.PostAt(timer_at_, [this] { OnTimer(); });
  }
}

void ClientCore::OnTimer() {
  BeginEvents();
  timer_ = 0;
  timer_at_ = MonoTime::max();
  timer_moved_ = true;
  const MonoTime now = clock_.Now();
  while (TimerEntry* due = wheel_.PopDue(now)) {
    if (due == &map_poll_) {
      OnMapDue();
    } else {
      OnDue(static_cast<PendingCall&>(*due), now);
    }
  }
  EndEvents();
}

void ClientCore::OnDue(PendingCall& call, MonoTime now) {
  if (now >= call.call.deadline) {
    FinishTimedOut(call);
    return;
  }
  switch (call.stage) {
    case PendingCall::Stage::kBackingOff:
      Enqueue(call);
      return;
    case PendingCall::Stage::kQueued:
    case PendingCall::Stage::kSent:
      OnSilence(call, now);
      return;
    case PendingCall::Stage::kWaiting:
      Schedule(call, call.call.deadline);
      return;
  }
}

void ClientCore::OnSilence(PendingCall& call, MonoTime now) {
  NodeLink& link = *call.link;
  if (call.parked_until.has_value()) {
    if (now < *call.parked_until) {
      Schedule(call, std::min(call.call.deadline, *call.parked_until));
      return;
    }
    link.Unpark(call);
  }
  const bool sent = call.stage == PendingCall::Stage::kSent;
  MonoTime next_check = link.SilentAt(options_.silence_limit);
  if (now >= next_check) {
    // A node may answer keep-alive pings while its operations hang, so only replies to operations
    // count (etcd#8660).
    Schedule(call, call.call.deadline);
    GiveUp(link);
    return;
  }
  if (link.IsStalled()) AskForMap();
  const MonoTime stalled_at = link.StalledAt();
  if (now < stalled_at) next_check = std::min(next_check, stalled_at);
  if (sent) {
    Duration timeout =
        kSlowTryFactor * options_.silence_limit + link.TransferTime() + call.extra_time;
    if (const auto* lock = std::get_if<AcquireLock>(&call.call.operation)) {
      timeout +=
          std::clamp(lock->wait_until - call.sent_at, Duration(0), options_.link.longest_wait);
    }
    next_check = std::min({next_check, call.sent_at + timeout, link.TestIfQuiet(call)});
  }
  if (now < next_check) {
    Schedule(call, std::min(call.call.deadline, next_check));
    return;
  }
  link.Remove(call);
  call.ambiguous = call.is_write;
  call.last_error =
      Status(StatusCode::kDeadlineExceeded,
             link.endpoint() + " answers other calls, but not this one", "DEADLINE_EXCEEDED");
  AvoidNode(link);
  near_.Forget(call.shard, link.endpoint());
  RecordFailedAttempt(call);
  BackOff(call, Duration(0));
}

void ClientCore::GiveUp(NodeLink& link) {
  link.GiveUp(
      Status(StatusCode::kUnavailable, link.endpoint() + " does not answer", reason::kUnreachable));
}

void ClientCore::OnLinkOpen(NodeLink&) {
  last_link_error_ = Status();
  if (map_asked_ == nullptr && NeedsMap()) {
    map_poll_.Unlink();
    AskForMap();
  }
  ReleaseAwaitingLeader();
}

void ClientCore::OnLinkDown(NodeLink& link, const Status& why, CallQueue& sent, CallQueue& unsent) {
  last_link_error_ = why;
  AvoidNode(link);
  if (map_source_ == link.endpoint()) map_source_.clear();
  if (map_asked_ == &link) OnMapFailure();
  while (PendingCall* call = sent.PopFront()) {
    call->link = nullptr;
    call->parked_until.reset();
    call->last_error = why;
    call->ambiguous = call->ambiguous || call->is_write;
    Enqueue(*call);
  }
  while (PendingCall* call = unsent.PopFront()) {
    call->link = nullptr;
    call->last_error = why;
    Enqueue(*call);
  }
  FinishIfMisconfigured();
}

bool ClientCore::NeedsMap() const {
  if (!await_map_.empty() || clock_.Now() < discover_until_) return true;
  if (calls_.empty()) return false;
  if (nodes_.FindStalled() != nullptr) return true;
  const std::vector<ShardRoute>& shards = routes_.shards();
  return std::any_of(shards.begin(), shards.end(), [this](const ShardRoute& route) {
    return !nodes_.IsUsable(route.leader_endpoint);
  });
}

void ClientCore::AskForMap() {
  if (map_poll_.linked()) return;
  NodeLink* link = nodes_.ChooseForMap(map_source_, map_search_);
  map_search_.RecordFailedAttempt();
  if (link == nullptr) {
    OnMapFailure();
    return;
  }
  map_asked_ = link;
  link->RequestShardMap();
  Schedule(map_poll_, clock_.Now() + options_.map_hedge_delay);
}

void ClientCore::OnMapDue() {
  const bool unanswered = std::exchange(map_asked_, nullptr) != nullptr;
  if (NeedsMap() || (unanswered && !calls_.empty())) AskForMap();
}

void ClientCore::OnMapFailure() {
  map_asked_ = nullptr;
  ++map_failures_;
  const uint32_t grown = std::max(map_failures_, kQuickPolls) - kQuickPolls;
  Duration delay = BackoffDelay(options_.map_poll, grown, random_);
  // A stalled node soon either answers or is given up, so the fast polling is brief.
  if (nodes_.FindStalled() != nullptr) delay = std::min(delay, kPollDelayWhileStalled);
  Schedule(map_poll_, clock_.Now() + delay);
}

void ClientCore::OnLinkShardMap(NodeLink& link, StatusOr<ShardMap> map) {
  // The core uses a late map like any other, but ignores a late error.
  if (map_asked_ != &link && !map.ok()) return;
  if (map.ok() && map->shards.empty()) {
    map = Status(
        StatusCode::kUnavailable,
        link.endpoint() + " has no shard map yet: it is starting, or waiting to join its cluster",
        "NOT_READY");
  }
  if (map.ok() && routes_.IsSucceededBy(*map)) MoveToRestoredCluster();
  const auto on_split = [this](ShardId child, ShardId parent) { sessions_.Inherit(child, parent); };
  if (map.ok() && !routes_.Update(*map, on_split)) {
    map = Status(StatusCode::kUnavailable, link.endpoint() + " belongs to a different cluster",
                 reason::kUnreachable);
  }
  if (!map.ok()) {
    if (map.status().code() == StatusCode::kUnauthenticated && routes_.empty()) {
      // Without a map these calls were never sent, and every node would refuse them.
      while (PendingCall* call = await_map_.PopFront()) Finish(*call, map.status());
    }
    last_link_error_ = map.status();
    nodes_.Deprioritize(link);
    map_source_.clear();
    OnMapFailure();
    return;
  }
  discover_until_ = MonoTime::min();
  for (const std::string& endpoint : map->endpoints) nodes_.Add(endpoint);
  for (const ShardRoute& route : routes_.shards()) {
    if (!route.leader_endpoint.empty()) nodes_.Add(route.leader_endpoint);
  }
  near_.Update(*map, clock_.Now());
  CallQueue waiting;
  waiting.TakeAll(await_map_);
  while (PendingCall* call = waiting.PopFront()) Enqueue(*call);
  AbandonDeposedLeader();
  map_asked_ = nullptr;
  map_poll_.Unlink();
  // This node may know only the shards that it has replicas of, so another is asked next.
  if (!await_map_.empty()) nodes_.Deprioritize(link);
  if (NeedsMap()) {
    OnMapFailure();
    return;
  }
  map_failures_ = 0;
  map_source_.clear();
  ReleaseAwaitingLeader();
}

// The new cluster has other shards. It has inherited the sessions, so a write that has one keeps
// it.
void ClientCore::MoveToRestoredCluster() {
  routes_ = RouteTable();
  sessions_.DropAll();
  for (PendingCall& call : calls_) call.session_inherited = true;
}

void ClientCore::AbandonDeposedLeader() {
  NodeLink* const silent = nodes_.FindStalled();
  if (silent == nullptr) return;
  const bool deposed = std::any_of(calls_.begin(), calls_.end(), [&](const PendingCall& call) {
    if (call.link != silent) return false;
    if (call.is_near) return false;  // it never took this node for the leader
    const ShardRoute* const route = RouteOf(call);
    return route != nullptr && nodes_.IsUsable(route->leader_endpoint) &&
           route->leader_endpoint != silent->endpoint();
  });
  if (!deposed) return;
  silent->Break(Status(StatusCode::kUnavailable,
                       silent->endpoint() + " does not answer, and is no longer the leader",
                       reason::kUnreachable));
}

}  // namespace flotilla::client
