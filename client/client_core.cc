#include "client/client_core.h"

#include <algorithm>
#include <memory>

#include "base/check.h"
#include "client/calls/call_status.h"

namespace flotilla::client {

namespace {

constexpr Duration kWheelGranularity = std::chrono::milliseconds(2);
// Redirects that are followed at once; more mean that the nodes do not agree yet.
constexpr uint32_t kRedirectsMax = 2;
constexpr Duration kShortestWait = std::chrono::milliseconds(20);
constexpr Duration kDiscoveryTime = std::chrono::seconds(5);

// Whether the hint may show a newer version of the shard than the map has.
bool HasNewerVersion(const std::optional<RouteHint>& route, const RouteTable& routes) {
  const ShardRoute* known = route.has_value() ? routes.Find(route->shard) : nullptr;
  return known == nullptr || known->descriptor.version < route->shard_version;
}

// Whether the result refuses a lock for which the caller still waits.
bool KeepsWaiting(const Operation& operation, const Result& result, MonoTime now) {
  const auto* const lock = std::get_if<AcquireLock>(&operation);
  const auto* const answer = std::get_if<LockResult>(&result);
  return lock != nullptr && answer != nullptr && !answer->acquired && !answer->MetOrdinaryKey() &&
         now < lock->wait_until;
}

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
    : options_(std::move(options)),
      clock_(clock),
      executor_(executor),
      random_(random),
      wheel_(clock.Now(), kWheelGranularity),
      nodes_(options_.link, clock, random_.Split(), channel, *this),
      sessions_(options_.sessions) {
  FLOTILLA_CHECK(!options_.endpoints.empty());
  for (const std::string& endpoint : options_.endpoints) nodes_.Add(endpoint);
}

ClientCore::~ClientCore() { executor_.Cancel(timer_); }

void ClientCore::Execute(std::vector<Call> calls) {
  EventBatch batch(*this);
  for (Call& call : calls) Start(std::move(call));
}

void ClientCore::Execute(Call call) {
  EventBatch batch(*this);
  Start(std::move(call));
}

void ClientCore::DiscoverNodes() {
  if (closed_) return;
  EventBatch batch(*this);
  discover_until_ = clock_.Now() + kDiscoveryTime;
  AskForMap();
}

void ClientCore::Close() {
  EventBatch batch(*this);
  closed_ = true;
  discover_until_ = MonoTime::min();
  while (!calls_.empty()) Finish(calls_.front(), ClosedStatus(calls_.front()));
}

void ClientCore::Start(Call call) {
  if (!call.slot.has_value() && NeedsFanOut(call.operation)) {
    fan_outs_.Begin(std::move(call));
    return;
  }
  PendingCall& pending = calls_.emplace_back();
  pending.self = std::prev(calls_.end());
  pending.call = std::move(call);
  pending.is_write = IsWrite(pending.call.operation);
  pending.needs_session = NeedsSession(pending.call.operation);
  pending.slot = RoutingSlot(pending.call.operation);
  if (!pending.slot.has_value()) pending.slot = pending.call.slot;
  if (closed_) {
    Finish(pending, ClosedStatus(pending));
    return;
  }
  Enqueue(pending);
}

void ClientCore::Enqueue(PendingCall& call) {
  const MonoTime now = clock_.Now();
  if (now >= call.call.deadline) {
    FinishTimedOut(call);
    return;
  }
  Schedule(call, call.call.deadline);
  const ShardRoute* route = RouteOf(call);
  if (route == nullptr) {
    AwaitMap(call);
    return;
  }
  call.shard = route->descriptor.shard;
  if (call.needs_session && !AssignSession(call, *route)) return;

  // A newly split shard usually has its parent's leader, which is the node that reported the split.
  const std::string& leader = route->leader_endpoint;
  NodeLink* link = near_.Choose(call, leader, nodes_);
  call.is_near = link != nullptr;
  if (link == nullptr) link = nodes_.Choose(leader.empty() ? map_source_ : leader, call.search);
  if (link == nullptr) {
    AwaitNode(call);
    return;
  }
  link->Enqueue(call);
  const Duration timeout = link->is_open()
                               ? std::min(options_.link.quiet_after, options_.link.stalled_after)
                               : options_.silence_limit;
  Schedule(call, std::min(call.call.deadline, now + timeout));
  // Any node forwards the call, but reaching the leader directly saves a hop. A fresh map may name
  // a new leader.
  if (!call.is_near && !nodes_.IsUsable(leader)) AskForMap();
  if (near_.TakeRefresh(call, now)) AskForMap();
}

const ShardRoute* ClientCore::RouteOf(const PendingCall& call) const {
  if (call.slot.has_value()) return routes_.Find(*call.slot);
  if (const auto* open = std::get_if<OpenSession>(&call.call.operation)) {
    return routes_.Find(open->shard);
  }
  // Only a BatchGet without keys gets here.
  return routes_.empty() ? nullptr : &routes_.shards().front();
}

bool ClientCore::AssignSession(PendingCall& call, const ShardRoute& route) {
  const ShardId shard = route.descriptor.shard;
  switch (sessions_.Admit(call, shard, clock_.Now())) {
    case SessionManager::Admission::kAdmitted:
      return true;
    case SessionManager::Admission::kNeedsSession:
      OpenSessionOf(shard);
      return false;
    case SessionManager::Admission::kWaits:
      return false;
  }
  return false;
}

void ClientCore::OpenSessionOf(ShardId shard) {
  Call open;
  open.operation = OpenSession{shard};
  open.deadline = clock_.Now() + options_.session_timeout;
  open.done = [this, shard, deadline = open.deadline](StatusOr<Result> result) {
    OnSessionOpening(shard, deadline, std::move(result));
  };
  Start(std::move(open));
}

void ClientCore::OnSessionOpening(ShardId shard, MonoTime deadline, StatusOr<Result> result) {
  if (result.ok()) {
    auto& opened = std::get<OpenSessionResult>(*result);
    sessions_.Opened(shard, std::move(opened.token), clock_.Now());
    return;
  }
  sessions_.OpeningFailed(shard);
  // After a timeout, the writes that still wait trigger a new attempt. A failure before the
  // deadline is a permanent refusal, and retrying it would be a busy loop.
  if (clock_.Now() >= deadline) return;
  while (PendingCall* call = sessions_.NextWaiting(shard)) Finish(*call, result.status());
}

void ClientCore::OnLinkReply(NodeLink& link, PendingCall& call, Reply reply) {
  if (auto* error = std::get_if<ServerError>(&reply.outcome)) {
    OnRefusal(link, call, *error);
    return;
  }
  if (call.search.has_begun()) ended_search_ = NodeSearch();
  Result& result = std::get<Result>(reply.outcome);
  if (!KeepsWaiting(call.call.operation, result, clock_.Now())) {
    Finish(call, std::move(result));
    return;
  }
  call.last_error = Status();
  call.search = NodeSearch();
  // A node that cannot park the request answers at once, and must not be asked in a busy loop.
  if (clock_.Now() - call.sent_at < kShortestWait) {
    BackOff(call, Duration(0));
    return;
  }
  // The leader keeps the waiter's place only for a moment.
  call.failures = call.redirects = 0;
  Enqueue(call);
}

// A refusal sent at the call's deadline arrives after the call has ended. If the core ignored it, a
// client with short timeouts would stay forever with a node that is partitioned from its majority.
void ClientCore::OnLinkLateRefusal(NodeLink& link, const ServerError& error) {
  if (RemedyFor(error) != Remedy::kTryElsewhere) return;
  AvoidNode(link);
}

// Makes calls try another node first, whatever the map says.
void ClientCore::AvoidNode(const NodeLink& link) {
  routes_.ForgetLeader(link.endpoint());
  nodes_.Deprioritize(link);
}

void ClientCore::OnRefusal(NodeLink& link, PendingCall& call, const ServerError& error) {
  if (error.route.has_value() && routes_.Learn(*error.route)) {
    nodes_.Add(error.route->leader_endpoint);
    ReleaseAwaitingLeader();
  }
  if (IsAnswer(error.reason) || RemedyFor(error) == Remedy::kNewSession) {
    // This reply proves that earlier tries had no effect.
    call.ambiguous = false;
  } else if (call.is_write && error.outcome != Outcome::kNotApplied) {
    call.ambiguous = true;
  }
  const bool session_gone =
      error.reason == Reason::kSessionUnknown || error.reason == Reason::kSessionOfParent;
  if (session_gone && call.session != nullptr) sessions_.Drop(call.shard, *call.session);
  // An inherited session can expire at this shard even while it is busy at the parent.
  if (error.reason == Reason::kSessionUnknown && call.session_inherited && !call.ambiguous) {
    sessions_.End(call);
    Enqueue(call);
    return;
  }
  if (error.outcome == Outcome::kApplied || RemedyFor(error) == Remedy::kGiveUp) {
    FinishRefused(call, error);
    return;
  }
  if (call.call.ends_at_wrong_shard && RemedyFor(error) == Remedy::kRefreshRoutes) {
    AskForMap();
    FinishRefused(call, error);
    return;
  }
  call.last_error = StatusOf(call, error, Outcome::kNotApplied);
  const auto* const open = std::get_if<OpenSession>(&call.call.operation);
  // The waiting writes were never sent, so the error of an interrupted try is irrelevant to them.
  if (open != nullptr && error.code == StatusCode::kUnavailable) {
    sessions_.OpeningDelayed(open->shard, call.last_error);
  }
  // A key can stay locked for long, and no try has used the write's place in the session.
  const bool fills_window = call.session != nullptr && !call.session->HasRoom();
  if (error.reason == Reason::kTxnConflict && fills_window && !call.ambiguous) sessions_.End(call);
  Retry(link, call, error);
}

void ClientCore::Retry(NodeLink& link, PendingCall& call, const ServerError& error) {
  switch (RemedyFor(error)) {
    case Remedy::kFollowRoute: {
      const bool known = error.route.has_value() && !error.route->leader_endpoint.empty() &&
                         error.route->leader_endpoint != link.endpoint();
      if (known && call.redirects < kRedirectsMax) {
        ++call.redirects;
        Enqueue(call);
        return;
      }
      break;
    }
    case Remedy::kRefreshRoutes:
      if (HasNewerVersion(error.route, routes_)) {
        map_source_ = link.endpoint();
        map_search_.Restart();
      }
      AskForMap();
      break;
    case Remedy::kNewSession:
      // The old session can never apply this write, in the past or later, so a new session is safe.
      sessions_.End(call);
      Enqueue(call);
      return;
    case Remedy::kTryElsewhere:
      break;
    case Remedy::kTryLater:
    case Remedy::kGiveUp:
      BackOff(call, error.retry_after);
      return;
  }
  // Whatever the map says, this node is not the leader. It gave no usable redirect either.
  const ShardRoute* route = RouteOf(call);
  if (route != nullptr && route->leader_endpoint == link.endpoint()) {
    routes_.ForgetLeader(link.endpoint());
  }
  if (RemedyFor(error) != Remedy::kRefreshRoutes) near_.Forget(call.shard, link.endpoint());
  nodes_.Deprioritize(link);
  RecordFailedAttempt(call);
  BackOff(call, error.retry_after);
  // Every refusal for a stale map names a leader, so that name must not end the back-off.
  call.awaits_leader = RemedyFor(error) != Remedy::kRefreshRoutes;
}

void ClientCore::RecordFailedAttempt(PendingCall& call) {
  if (!call.search.has_begun()) call.search.ResumeFrom(ended_search_);
  call.search.RecordFailedAttempt();
}

void ClientCore::BackOff(PendingCall& call, Duration at_least) {
  const MonoTime now = clock_.Now();
  ++call.failures;
  call.redirects = 0;
  call.stage = PendingCall::Stage::kBackingOff;
  call.awaits_leader = false;
  // A searching call reaches each node half as often, so its back-off grows half as fast.
  const uint32_t doublings = call.search.has_begun() ? (call.failures + 1) / 2 : call.failures;
  const Duration delay = std::max(at_least, BackoffDelay(options_.backoff, doublings, random_));
  Schedule(call, std::min(call.call.deadline, now + delay));
}

void ClientCore::AwaitNode(PendingCall& call) {
  const MonoTime fallback = clock_.Now() + options_.link.backoff.max;
  call.stage = PendingCall::Stage::kBackingOff;
  call.awaits_leader = true;
  Schedule(call, std::min(call.call.deadline, nodes_.next_probe_at().value_or(fallback)));
}

void ClientCore::AwaitMap(PendingCall& call) {
  call.stage = PendingCall::Stage::kWaiting;
  await_map_.PushBack(call);
  AskForMap();
}

void ClientCore::ReleaseAwaitingLeader() {
  for (auto next = calls_.begin(); next != calls_.end();) {
    PendingCall& call = *next++;
    if (call.stage == PendingCall::Stage::kBackingOff && call.awaits_leader) Enqueue(call);
  }
}

void ClientCore::Finish(PendingCall& call, StatusOr<Result> result) {
  if (call.link != nullptr) call.link->Remove(call);
  sessions_.End(call);
  ended_cost_ += call.call.cost;
  finished_.emplace_back(std::move(call.call.done), std::move(result));
  calls_.erase(call.self);
}

void ClientCore::EndFanOut(Call call, StatusOr<Result> result) {
  ended_cost_ += call.cost;
  finished_.emplace_back(std::move(call.done), std::move(result));
}

void ClientCore::FinishRefused(PendingCall& call, const ServerError& error) {
  Outcome outcome = Outcome::kNotApplied;
  if (call.is_write && error.outcome == Outcome::kApplied) {
    outcome = Outcome::kApplied;
  } else if (call.ambiguous) {
    outcome = Outcome::kUnknown;
  }
  Finish(call, StatusOf(call, error, outcome));
}

bool ClientCore::LacksLeader(const PendingCall& call) const {
  const Status& last = call.last_error;
  // A snapshot read may have waited for any shard.
  const bool is_explained =
      !last.ok() && last.reason() != reason::kUnreachable &&
      (last.reason() != ToString(Reason::kDeadlineExceeded) || IsSnapshotRead(call.call.operation));
  const ShardRoute* const route = RouteOf(call);
  return !is_explained && route != nullptr && nodes_.AnyAnswers() &&
         !nodes_.IsUsable(route->leader_endpoint);
}

void ClientCore::FinishTimedOut(PendingCall& call) {
  if (call.last_error.ok() && call.needs_session && call.session == nullptr) {
    call.last_error = sessions_.OpeningError(call.shard);
  }
  // A node that knows no leader holds the request until the deadline. Meanwhile the client sees
  // only connection errors from dead nodes, which would hide the real cause.
  if (LacksLeader(call)) {
    call.last_error = Status(StatusCode::kUnavailable,
                             "no reachable node is the leader of shard " + ToString(call.shard),
                             reason::kNoLeader);
  }
  if (call.last_error.ok()) call.last_error = last_link_error_;
  // A wrong setting is more likely the cause than another node that is down.
  if (const std::vector<Status> mismatches = nodes_.Mismatches(); !mismatches.empty()) {
    call.last_error = mismatches.front();
  }
  if (call.search.has_begun()) ended_search_ = call.search;
  NodeLink* const link = call.link;
  Finish(call, TimeoutStatus(call, nodes_.Describe()));
  // This check detects a silent node even if all timeouts are shorter than the silence limit.
  if (link != nullptr && link->IsSilent(options_.silence_limit, clock_.Now())) GiveUp(*link);
}

// A minority proves nothing: those nodes may be the misconfigured ones, while the others restart.
void ClientCore::FinishIfMisconfigured() {
  const std::vector<Status> mismatches = nodes_.Mismatches();
  if (2 * mismatches.size() <= nodes_.size()) return;
  for (auto next = calls_.begin(); next != calls_.end();) {
    PendingCall& call = *next++;
    // A write that may have been applied uses all its time, because a retry could settle that.
    if (!call.ambiguous) Finish(call, mismatches.front());
  }
}

}  // namespace flotilla::client
