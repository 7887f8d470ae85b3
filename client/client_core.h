// ClientCore routes each call, retries it, and determines the outcome of a failed write. It is
// single-threaded and event-driven, so that the simulator runs the same code as the library.
//
//   Execute -> route (shard map) -> session (writes) -> link (batches) -> reply
//      |  ^         |  unknown          | none open         | refused, lost, silent
//      |            v                   v                   v
//      |  +--- wait for map      wait for session      back off, other node
//      +-> several shards (fan_out_runner.h): one call per shard, then merge the results
//
// Guarantees:
//   - A call ends at most a few milliseconds after its deadline.
//   - A write is retried with the session and sequence number of its first try, so it takes effect
//     at most once. It gets a new session only if no earlier try can take effect.
//   - A write fails with the outcome NOT_APPLIED only if every try is known to have had no effect.
#ifndef FLOTILLA_CLIENT_CLIENT_CORE_H_
#define FLOTILLA_CLIENT_CLIENT_CORE_H_

#include <cstddef>
#include <cstdint>
#include <list>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "base/clock.h"
#include "base/executor.h"
#include "base/random.h"
#include "client/calls/deadline_wheel.h"
#include "client/calls/operation.h"
#include "client/calls/pending_call.h"
#include "client/calls/session_manager.h"
#include "client/fanout/fan_out_runner.h"
#include "client/routing/kv_channel.h"
#include "client/routing/near_replicas.h"
#include "client/routing/node_link.h"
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

class ClientCore final : private NodeLink::Owner, private FanOutRunner::Host {
 public:
  // All references outlive the core. The core, its calls and its callbacks run on `executor`. A
  // callback must not destroy the core.
  ClientCore(CoreOptions options, const Clock& clock, Executor& executor, Random random,
             KvChannel& channel);
  ClientCore(const ClientCore&) = delete;
  ClientCore& operator=(const ClientCore&) = delete;
  // Call Close first: the destructor drops pending calls without running their callbacks.
  ~ClientCore();

  void Execute(std::vector<Call> calls);
  void Execute(Call call);

  // Fails all pending and future calls with reason::kClientClosed.
  void Close();

  // The endpoints of the options, and then those of the nodes that shard maps have named.
  std::vector<std::string> KnownEndpoints() const { return nodes_.Endpoints(); }
  // Fetches a shard map although no call needs one. Gives up after some seconds.
  void DiscoverNodes();

  size_t pending_calls() const { return calls_.size(); }

  // `release` receives the Call::cost of calls that have ended, before their callbacks run.
  void ReleaseCostsTo(absl::AnyInvocable<void(size_t cost)> release) {
    release_cost_ = std::move(release);
  }

 private:
  class EventBatch;  // groups events; callbacks and sends happen when the outermost batch ends

  // Starting and routing a call.
  void Start(Call call);
  // Routes the call into a link's outbox. NodeLink::Flush sends it later: EndEvents flushes all
  // links after each batch of events, and a link sends once it is connected and its previous
  // message has left. A call that lacks a route, session or usable node waits and is enqueued
  // again. A call past its deadline fails.
  void Enqueue(PendingCall& call);
  const ShardRoute* RouteOf(const PendingCall& call) const;
  // Returns false if the write must wait for a session, or for room in the session's window.
  bool AssignSession(PendingCall& call, const ShardRoute& route);
  void OpenSessionOf(ShardId shard);
  void OnSessionOpening(ShardId shard, MonoTime deadline, StatusOr<Result> result);

  // FanOutRunner::Host: the core runs each part of a multi-shard call as an ordinary call.
  const RouteTable& Routes() const override { return routes_; }
  void StartPart(Call part) override { Start(std::move(part)); }
  void EndFanOut(Call call, StatusOr<Result> result) override;

  // Refusals and retries.
  void OnRefusal(NodeLink& link, PendingCall& call, const ServerError& error);
  void Retry(NodeLink& link, PendingCall& call, const ServerError& error);
  void AvoidNode(const NodeLink& link);
  void RecordFailedAttempt(PendingCall& call);
  void BackOff(PendingCall& call, Duration at_least);
  void AwaitNode(PendingCall& call);
  void AwaitMap(PendingCall& call);
  void ReleaseAwaitingLeader();

  // Finishing a call.
  void Finish(PendingCall& call, StatusOr<Result> result);
  void FinishRefused(PendingCall& call, const ServerError& error);
  void FinishTimedOut(PendingCall& call);
  // Fails the waiting calls if the client's settings do not match those of most nodes.
  void FinishIfMisconfigured();
  // Whether the call was waiting only for its shard to have a leader.
  bool LacksLeader(const PendingCall& call) const;

  // The core keeps one shard map poll going. It repeats the request with back-off while calls wait
  // for the map or a shard has no reachable leader.
  void AskForMap();
  void OnMapDue();
  void OnMapFailure();
  bool NeedsMap() const;
  // Abandons a silent node once other nodes report a different leader.
  void AbandonDeposedLeader();
  void MoveToRestoredCluster();

  // Time.
  void Schedule(TimerEntry& entry, MonoTime due);
  void OnTimer();
  void OnDue(PendingCall& call, MonoTime now);
  void OnSilence(PendingCall& call, MonoTime now);
  void GiveUp(NodeLink& link);
  void SetTimer();

  // NodeLink::Owner.
  void OnLinkOpen(NodeLink& link) override;
  void OnLinkReply(NodeLink& link, PendingCall& call, Reply reply) override;
  void OnLinkLateRefusal(NodeLink& link, const ServerError& error) override;
  void OnLinkShardMap(NodeLink& link, StatusOr<ShardMap> map) override;
  void OnLinkDown(NodeLink& link, const Status& why, CallQueue& sent, CallQueue& unsent) override;
  void BeginEvents() override;
  void EndEvents() override;

  const CoreOptions options_;
  const Clock& clock_;
  Executor& executor_;
  Random random_;

  DeadlineWheel wheel_;
  TimerId timer_ = 0;
  MonoTime timer_at_ = MonoTime::max();  // max: no timer is set
  bool timer_moved_ = false;             // something may be due before timer_at_

  NodeSet nodes_;
  RouteTable routes_;
  NearReplicas near_{options_.zone};
  SessionManager sessions_;
  FanOutRunner fan_outs_{*this};

  std::list<PendingCall> calls_;  // oldest first
  CallQueue await_map_;
  const NodeLink* map_asked_ = nullptr;  // the target of the pending map request
  // The endpoint of a node known to have a newer map; empty if there is none.
  std::string map_source_;
  NodeSearch map_search_;
  NodeSearch ended_search_;  // the latest unfinished search, which the next failing call resumes
  TimerEntry map_poll_;      // scheduled while polling for the map: the time of the next request
  uint32_t map_failures_ = 0;
  MonoTime discover_until_ = MonoTime::min();  // DiscoverNodes wants a map until then
  Status last_link_error_;                     // why unsent calls are waiting; OK if unknown

  int open_batches_ = 0;
  std::vector<std::pair<decltype(Call::done), StatusOr<Result>>> finished_;
  absl::AnyInvocable<void(size_t cost)> release_cost_;
  size_t ended_cost_ = 0;  // not released yet
  bool closed_ = false;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CLIENT_CORE_H_
