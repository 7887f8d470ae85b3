#include "client/call_dispatcher.h"

#include <algorithm>
#include <iterator>
#include <string>
#include <variant>

#include "base/check.h"
#include "client/calls/call_status.h"
#include "client/calls/result_as.h"

namespace flotilla::client {

void CallDispatcher::Start(Call call) {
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

void CallDispatcher::Enqueue(PendingCall& call) {
  FLOTILLA_CHECK(call.link == nullptr && !call.parked_until.has_value());
  const MonoTime now = state_.Now();
  state_.timers.Schedule(call, call.call.deadline);
  if (now >= call.call.deadline) {
    call.stage = PendingCall::Stage::kWaiting;
    if (!ShouldDeferTimeouts()) FinishTimedOut(call);
    return;
  }
  const ShardRoute* route = RouteOf(call);
  if (route == nullptr) {
    AwaitMap(call);
    return;
  }
  call.shard = route->descriptor.shard;
  if (call.needs_session && !AssignSession(call, *route)) return;

  // A newly split shard usually has its parent's leader, which is the node that reported the split.
  const std::string& leader = route->leader_endpoint;
  NodeLink* link = state_.near.Choose(call, leader, state_.nodes);
  call.is_near = link != nullptr;
  if (link == nullptr)
    link = state_.nodes.Choose(leader.empty() ? state_.map.source() : leader, call.search);
  if (link == nullptr) {
    AwaitNode(call);
    return;
  }
  link->Enqueue(call);
  const Duration timeout =
      link->is_open() ? std::min(state_.options.link.quiet_after, state_.options.link.stalled_after)
                      : state_.options.silence_limit;
  state_.timers.Schedule(call, std::min(call.call.deadline, now + timeout));
  // Any node forwards the call, but reaching the leader directly saves a hop. A fresh map may name
  // a new leader.
  if (!call.is_near && !state_.nodes.IsUsable(leader)) state_.map.Ask();
  if (state_.near.TakeRefresh(call, now)) state_.map.Ask();
}

const ShardRoute* CallDispatcher::RouteOf(const PendingCall& call) const {
  if (call.slot.has_value()) return state_.routes.Find(*call.slot);
  if (const auto* open = std::get_if<OpenSession>(&call.call.operation)) {
    return state_.routes.Find(open->shard);
  }
  // Only a BatchGet without keys gets here.
  return state_.routes.empty() ? nullptr : &state_.routes.shards().front();
}

bool CallDispatcher::AssignSession(PendingCall& call, const ShardRoute& route) {
  const ShardId shard = route.descriptor.shard;
  switch (state_.sessions.Admit(call, shard, state_.Now())) {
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

void CallDispatcher::OpenSessionOf(ShardId shard) {
  Call open;
  open.operation = OpenSession{shard};
  open.deadline = state_.Now() + state_.options.session_timeout;
  open.done = [this, shard, deadline = open.deadline](StatusOr<Result> result) {
    OnSessionOpening(shard, deadline, ResultAs<OpenSessionResult>(std::move(result)));
  };
  Start(std::move(open));
}

void CallDispatcher::OnSessionOpening(ShardId shard, MonoTime deadline,
                                      StatusOr<OpenSessionResult> result) {
  if (result.ok()) {
    state_.sessions.Opened(shard, std::move(result->token), state_.Now());
    return;
  }
  state_.sessions.OpeningFailed(shard);
  // After a timeout, the writes that still wait trigger a new attempt. A failure before the
  // deadline is a permanent refusal, and retrying it would be a busy loop.
  if (state_.Now() >= deadline) return;
  CallQueue writes;
  state_.sessions.TakeWaiting(shard, writes);
  while (PendingCall* call = writes.PopFront()) Finish(*call, result.status());
}

void CallDispatcher::AwaitNode(PendingCall& call) {
  const MonoTime fallback = state_.Now() + state_.options.link.backoff.max;
  call.stage = PendingCall::Stage::kBackingOff;
  call.awaits_leader = true;
  state_.timers.Schedule(
      call, std::min(call.call.deadline, state_.nodes.next_probe_at().value_or(fallback)));
}

void CallDispatcher::AwaitMap(PendingCall& call) {
  call.stage = PendingCall::Stage::kWaiting;
  await_map_.PushBack(call);
  state_.map.Ask();
}

void CallDispatcher::ReleaseAwaitingLeader() {
  for (auto next = calls_.begin(); next != calls_.end();) {
    PendingCall& call = *next++;
    if (call.stage == PendingCall::Stage::kBackingOff && call.awaits_leader) Enqueue(call);
  }
}

void CallDispatcher::ReleaseAwaitingMap() {
  CallQueue waiting;
  waiting.TakeAll(await_map_);
  while (PendingCall* call = waiting.PopFront()) Enqueue(*call);
}

// The new cluster has other shards. It has inherited the sessions, so a write that has one keeps
// it.
void CallDispatcher::MoveToRestoredCluster() {
  state_.routes = RouteTable();
  state_.sessions.DropAll();
  for (PendingCall& call : calls_) call.session_inherited = true;
}

void CallDispatcher::Finish(PendingCall& call, StatusOr<Result> result) {
  FLOTILLA_CHECK(!call.ambiguous || (call.is_write && call.tries > 0));
  if (call.link != nullptr) call.link->Remove(call);
  state_.sessions.End(call);
  ended_cost_ += call.call.cost;
  finished_.emplace_back(std::move(call.call.done), std::move(result));
  calls_.erase(call.self);
}

void CallDispatcher::EndFanOut(Call call, StatusOr<Result> result) {
  ended_cost_ += call.cost;
  finished_.emplace_back(std::move(call.done), std::move(result));
}

bool CallDispatcher::LacksLeader(const PendingCall& call) const {
  const Status& last = call.last_error;
  // A snapshot read may have waited for any shard.
  const bool is_explained =
      !last.ok() && last.reason() != reason::kUnreachable &&
      (last.reason() != ToString(Reason::kDeadlineExceeded) || IsSnapshotRead(call.call.operation));
  const ShardRoute* const route = RouteOf(call);
  return !is_explained && route != nullptr && state_.nodes.AnyAnswers() &&
         !state_.nodes.IsUsable(route->leader_endpoint);
}

void CallDispatcher::FinishTimedOut(PendingCall& call) {
  if (call.last_error.ok() && call.needs_session && call.session == nullptr) {
    call.last_error = state_.sessions.OpeningError(call.shard);
  }
  // A node that knows no leader holds the request until the deadline. Meanwhile the client sees
  // only connection errors from dead nodes, which would hide the real cause.
  if (LacksLeader(call)) {
    call.last_error = Status(StatusCode::kUnavailable,
                             "no reachable node is the leader of shard " + ToString(call.shard),
                             reason::kNoLeader);
  }
  // While a call waits for any node, only the probes learn why there is still none.
  const bool is_outdated = call.last_error.reason() == reason::kUnreachable &&
                           state_.last_link_error.reason() == reason::kUnreachable &&
                           !state_.nodes.AnyAnswers();
  if (call.last_error.ok() || is_outdated) call.last_error = state_.last_link_error;
  // A wrong setting is more likely the cause than another node that is down.
  if (const std::vector<Status> mismatches = state_.nodes.Mismatches(); !mismatches.empty()) {
    call.last_error = mismatches.front();
  }
  if (call.search.has_begun()) state_.ended_search = call.search;
  NodeLink* const link = call.link;
  Finish(call, TimeoutStatus(call, state_.nodes.Describe()));
  // This check detects a silent node even if all timeouts are shorter than the silence limit.
  if (link != nullptr && link->IsSilent(state_.options.silence_limit, state_.Now())) link->GiveUp();
}

// A minority proves nothing: those nodes may be the misconfigured ones, while the others restart.
void CallDispatcher::FinishIfMisconfigured() {
  const std::vector<Status> mismatches = state_.nodes.Mismatches();
  if (2 * mismatches.size() <= state_.nodes.size()) return;
  for (auto next = calls_.begin(); next != calls_.end();) {
    PendingCall& call = *next++;
    // A write that may have been applied uses all its time, because a retry could settle that.
    if (!call.ambiguous) Finish(call, mismatches.front());
  }
}

void CallDispatcher::FinishAwaitingMap(const Status& why) {
  while (PendingCall* call = await_map_.PopFront()) Finish(*call, why);
}

void CallDispatcher::Close() {
  closed_ = true;
  while (!calls_.empty()) Finish(calls_.front(), ClosedStatus(calls_.front()));
}

void CallDispatcher::RunCallbacks() {
  // Callbacks may execute new calls; those take part in the same flush.
  do {
    std::vector<std::pair<decltype(Call::done), StatusOr<Result>>> finished;
    finished.swap(finished_);
    if (release_cost_ != nullptr) release_cost_(std::exchange(ended_cost_, 0));
    for (auto& [done, result] : finished) done(std::move(result));
    if (!state_.sessions.any_waits()) continue;
    const MonoTime late_before = state_.nodes.LateBefore(state_.Now());
    while (PendingCall* call = state_.sessions.NextReady(late_before)) Enqueue(*call);
  } while (!finished_.empty());
}

}  // namespace flotilla::client
