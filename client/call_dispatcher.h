// Owns the pending calls of a ClientCore. It gives each its route, session and link, and ends it.
// The core calls it only inside a batch of events.
#ifndef FLOTILLA_CLIENT_CALL_DISPATCHER_H_
#define FLOTILLA_CLIENT_CALL_DISPATCHER_H_

#include <cstddef>
#include <list>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "base/limit.h"
#include "client/calls/operation.h"
#include "client/calls/pending_call.h"
#include "client/core_state.h"
#include "client/fanout/fan_out_runner.h"
#include "flotilla/status.h"

namespace flotilla::client {

class CallDispatcher final : private FanOutRunner::Host {
 public:
  explicit CallDispatcher(CoreState& state) : state_(state) {}

  void Start(Call call);
  // Routes the call into a link's outbox. NodeLink::Flush sends it later: the core flushes all
  // links after each batch of events, and a link sends once it is connected and its previous
  // message has left. A call that lacks a route, session or usable node waits and is enqueued
  // again. A call past its deadline fails, at once or when its timer comes up.
  void Enqueue(PendingCall& call);
  const ShardRoute* RouteOf(const PendingCall& call) const;
  void ReleaseAwaitingLeader();
  void ReleaseAwaitingMap();
  void MoveToRestoredCluster();

  // These destroy the calls, whose callbacks wait for RunCallbacks.
  void Finish(PendingCall& call, StatusOr<Result> result);
  void FinishTimedOut(PendingCall& call);
  void FinishAwaitingMap(const Status& why);
  // Fails the waiting calls if the client's settings do not match those of most nodes.
  void FinishIfMisconfigured();
  void Close();
  // Also enqueues the writes for which their sessions now have room.
  void RunCallbacks();

  // Whether further timeouts should wait for a later batch of events. A program may repeat each
  // call that times out, and the core must still get round to sending calls and reading replies.
  bool ShouldDeferTimeouts() const { return finished_.size() >= kTimeoutsAtOnce; }

  const std::list<PendingCall>& calls() const { return calls_; }
  bool any_awaits_map() const { return !await_map_.empty(); }
  bool is_closed() const { return closed_; }
  void ReleaseCostsTo(absl::AnyInvocable<void(size_t cost)> release) {
    release_cost_ = std::move(release);
  }

 private:
  FLOTILLA_LIMIT(size_t, kTimeoutsAtOnce, 512, 16);

  // Returns false if the write must wait for a session, or for room in the session's window.
  bool AssignSession(PendingCall& call, const ShardRoute& route);
  void OpenSessionOf(ShardId shard);
  void OnSessionOpening(ShardId shard, MonoTime deadline, StatusOr<OpenSessionResult> result);
  void AwaitNode(PendingCall& call);
  void AwaitMap(PendingCall& call);
  // Whether the call was waiting only for its shard to have a leader.
  bool LacksLeader(const PendingCall& call) const;

  // FanOutRunner::Host: each part of a multi-shard call runs as an ordinary call.
  const RouteTable& Routes() const override { return state_.routes; }
  void StartPart(Call part) override { Start(std::move(part)); }
  void EndFanOut(Call call, StatusOr<Result> result) override;

  CoreState& state_;
  FanOutRunner fan_outs_{*this};

  std::list<PendingCall> calls_;  // oldest first
  CallQueue await_map_;
  std::vector<std::pair<decltype(Call::done), StatusOr<Result>>> finished_;
  absl::AnyInvocable<void(size_t cost)> release_cost_;
  size_t ended_cost_ = 0;  // not released yet
  bool closed_ = false;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CALL_DISPATCHER_H_
