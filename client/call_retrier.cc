#include "client/call_retrier.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>
#include <utility>
#include <variant>

#include "base/backoff.h"
#include "base/check.h"
#include "base/limit.h"
#include "client/calls/call_status.h"

namespace flotilla::client {

namespace {

// Redirects that are followed at once; more mean that the nodes do not agree yet.
FLOTILLA_LIMIT(uint32_t, kRedirectsMax, 2, 1);
FLOTILLA_LIMIT(Duration, kShortestWait, 20ms, 5ms);
// A try may take this many silence limits on a node that answers other calls and so is merely slow.
FLOTILLA_LIMIT(int, kSlowTryFactor, 4, 2);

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

void CallRetrier::OnLinkReply(NodeLink& link, PendingCall& call, Reply reply) {
  if (auto* error = std::get_if<ServerError>(&reply.outcome)) {
    OnRefusal(link, call, *error);
    return;
  }
  if (call.search.has_begun()) state_.ended_search = NodeSearch();
  Result& result = std::get<Result>(reply.outcome);
  if (!KeepsWaiting(call.call.operation, result, state_.Now())) {
    dispatcher_.Finish(call, std::move(result));
    return;
  }
  call.last_error = Status();
  call.search = NodeSearch();
  // A node that cannot park the request answers at once, and must not be asked in a busy loop.
  if (state_.Now() - call.sent_at < kShortestWait) {
    BackOff(call, Duration(0));
    return;
  }
  // The leader keeps the waiter's place only for a moment.
  call.failures = call.redirects = 0;
  dispatcher_.Enqueue(call);
}

// A refusal sent at the call's deadline arrives after the call has ended. If the core ignored it, a
// client with short timeouts would stay forever with a node that is partitioned from its majority.
void CallRetrier::OnLinkLateRefusal(NodeLink& link, const ServerError& error) {
  if (RemedyFor(error) != Remedy::kTryElsewhere) return;
  AvoidNode(link);
}

void CallRetrier::OnLinkDown(NodeLink& link, const Status& why, CallQueue& sent,
                             CallQueue& unsent) {
  state_.last_link_error = why;
  AvoidNode(link);
  if (state_.map.source() == link.endpoint()) state_.map.ForgetSource();
  if (state_.map.asked() == &link) state_.map.AskLater();
  while (PendingCall* call = sent.PopFront()) {
    call->link = nullptr;
    call->parked_until.reset();
    call->last_error = why;
    call->ambiguous = call->ambiguous || call->is_write;
    dispatcher_.Enqueue(*call);
  }
  while (PendingCall* call = unsent.PopFront()) {
    call->link = nullptr;
    call->last_error = why;
    dispatcher_.Enqueue(*call);
  }
  dispatcher_.FinishIfMisconfigured();
}

// Makes calls try another node first, whatever the map says.
void CallRetrier::AvoidNode(const NodeLink& link) {
  state_.routes.ForgetLeader(link.endpoint());
  state_.nodes.Deprioritize(link);
}

void CallRetrier::OnRefusal(NodeLink& link, PendingCall& call, const ServerError& error) {
  if (error.route.has_value() && state_.routes.Learn(*error.route)) {
    state_.nodes.Add(error.route->leader_endpoint);
    dispatcher_.ReleaseAwaitingLeader();
  }
  if (IsAnswer(error.reason) || RemedyFor(error) == Remedy::kNewSession) {
    // This reply proves that earlier tries had no effect.
    call.ambiguous = false;
  } else if (call.is_write && error.outcome != Outcome::kNotApplied) {
    call.ambiguous = true;
  }
  const bool session_gone =
      error.reason == Reason::kSessionUnknown || error.reason == Reason::kSessionOfParent;
  if (session_gone && call.session != nullptr) state_.sessions.Drop(call.shard, *call.session);
  // An inherited session can expire at this shard even while it is busy at the parent.
  if (error.reason == Reason::kSessionUnknown && call.session_inherited && !call.ambiguous) {
    LeaveSession(call);
    dispatcher_.Enqueue(call);
    return;
  }
  if (error.outcome == Outcome::kApplied || RemedyFor(error) == Remedy::kGiveUp) {
    FinishRefused(call, error);
    return;
  }
  if (call.call.ends_at_wrong_shard && RemedyFor(error) == Remedy::kRefreshRoutes) {
    state_.map.Ask();
    FinishRefused(call, error);
    return;
  }
  call.last_error = StatusOf(call, error, Outcome::kNotApplied);
  const auto* const open = std::get_if<OpenSession>(&call.call.operation);
  // The waiting writes were never sent, so the error of an interrupted try is irrelevant to them.
  if (open != nullptr && error.code == StatusCode::kUnavailable) {
    state_.sessions.OpeningDelayed(open->shard, call.last_error);
  }
  // A key can stay locked for long, and no try has used the write's place in the session.
  const bool fills_window = call.session != nullptr && !call.session->HasRoom();
  if (error.reason == Reason::kTxnConflict && fills_window && !call.ambiguous) LeaveSession(call);
  Retry(link, call, error);
}

void CallRetrier::Retry(NodeLink& link, PendingCall& call, const ServerError& error) {
  switch (RemedyFor(error)) {
    case Remedy::kFollowRoute: {
      const bool known = error.route.has_value() && !error.route->leader_endpoint.empty() &&
                         error.route->leader_endpoint != link.endpoint();
      if (known && call.redirects < kRedirectsMax) {
        ++call.redirects;
        dispatcher_.Enqueue(call);
        return;
      }
      break;
    }
    case Remedy::kRefreshRoutes:
      if (HasNewerVersion(error.route, state_.routes)) state_.map.SetSource(link.endpoint());
      state_.map.Ask();
      break;
    case Remedy::kNewSession:
      // The old session can never apply this write, in the past or later, so a new session is safe.
      LeaveSession(call);
      dispatcher_.Enqueue(call);
      return;
    case Remedy::kTryElsewhere:
      break;
    case Remedy::kTryLater:
    case Remedy::kGiveUp:
      BackOff(call, error.retry_after);
      return;
  }
  // Whatever the map says, this node is not the leader. It gave no usable redirect either.
  const ShardRoute* route = dispatcher_.RouteOf(call);
  if (route != nullptr && route->leader_endpoint == link.endpoint()) {
    state_.routes.ForgetLeader(link.endpoint());
  }
  if (RemedyFor(error) != Remedy::kRefreshRoutes) state_.near.Forget(call.shard, link.endpoint());
  state_.nodes.Deprioritize(link);
  RecordFailedAttempt(call);
  BackOff(call, error.retry_after);
  // Every refusal for a stale map names a leader, so that name must not end the back-off.
  call.awaits_leader = RemedyFor(error) != Remedy::kRefreshRoutes;
}

// Under a new identity, a write that may have been applied could be applied again.
void CallRetrier::LeaveSession(PendingCall& call) {
  FLOTILLA_CHECK(!call.ambiguous);
  state_.sessions.End(call);
}

void CallRetrier::RecordFailedAttempt(PendingCall& call) {
  if (!call.search.has_begun()) call.search.ResumeFrom(state_.ended_search);
  call.search.RecordFailedAttempt();
}

void CallRetrier::BackOff(PendingCall& call, Duration at_least) {
  FLOTILLA_CHECK(call.link == nullptr);
  const MonoTime now = state_.Now();
  ++call.failures;
  call.redirects = 0;
  call.stage = PendingCall::Stage::kBackingOff;
  call.awaits_leader = false;
  // A searching call reaches each node half as often, so its back-off grows half as fast.
  const uint32_t doublings = call.search.has_begun() ? (call.failures + 1) / 2 : call.failures;
  const Duration delay =
      std::max(at_least, BackoffDelay(state_.options.backoff, doublings, state_.random));
  state_.timers.Schedule(call, std::min(call.call.deadline, now + delay));
}

void CallRetrier::FinishRefused(PendingCall& call, const ServerError& error) {
  Outcome outcome = Outcome::kNotApplied;
  if (call.is_write && error.outcome == Outcome::kApplied) {
    outcome = Outcome::kApplied;
  } else if (call.ambiguous) {
    outcome = Outcome::kUnknown;
  }
  dispatcher_.Finish(call, StatusOf(call, error, outcome));
}

void CallRetrier::OnDue(PendingCall& call, MonoTime now) {
  if (now >= call.call.deadline) {
    dispatcher_.FinishTimedOut(call);
    return;
  }
  switch (call.stage) {
    case PendingCall::Stage::kBackingOff:
      dispatcher_.Enqueue(call);
      return;
    case PendingCall::Stage::kQueued:
    case PendingCall::Stage::kSent:
      OnSilence(call, now);
      return;
    case PendingCall::Stage::kWaiting:
      state_.timers.Schedule(call, call.call.deadline);
      return;
  }
}

void CallRetrier::OnSilence(PendingCall& call, MonoTime now) {
  FLOTILLA_CHECK(call.link != nullptr);
  NodeLink& link = *call.link;
  if (call.parked_until.has_value()) {
    if (now < *call.parked_until) {
      state_.timers.Schedule(call, std::min(call.call.deadline, *call.parked_until));
      return;
    }
    link.Unpark(call);
  }
  const bool sent = call.stage == PendingCall::Stage::kSent;
  MonoTime next_check = link.SilentAt(state_.options.silence_limit);
  if (now >= next_check) {
    // A node may answer keep-alive pings while its operations hang, so only replies to operations
    // count (etcd#8660).
    state_.timers.Schedule(call, call.call.deadline);
    link.GiveUp();
    return;
  }
  if (link.IsStalled()) state_.map.Ask();
  const MonoTime stalled_at = link.StalledAt();
  if (now < stalled_at) next_check = std::min(next_check, stalled_at);
  if (sent) {
    Duration timeout =
        kSlowTryFactor * state_.options.silence_limit + link.TransferTime() + call.extra_time;
    if (const auto* lock = std::get_if<AcquireLock>(&call.call.operation)) {
      timeout += std::clamp(lock->wait_until - call.sent_at, Duration(0),
                            state_.options.link.longest_wait);
    }
    next_check = std::min({next_check, call.sent_at + timeout, link.TestIfQuiet(call)});
  }
  if (now < next_check) {
    state_.timers.Schedule(call, std::min(call.call.deadline, next_check));
    return;
  }
  link.Remove(call);
  call.ambiguous = call.is_write;
  call.last_error =
      Status(StatusCode::kDeadlineExceeded,
             link.endpoint() + " answers other calls, but not this one", "DEADLINE_EXCEEDED");
  AvoidNode(link);
  state_.near.Forget(call.shard, link.endpoint());
  RecordFailedAttempt(call);
  BackOff(call, Duration(0));
}

}  // namespace flotilla::client
