// ClientCore routes each call, retries it, and determines the outcome of a failed write. It is
// single-threaded and event-driven, so that the simulator runs the same code as the library.
//
//   Execute -> route (shard map) -> session (writes) -> link (batches) -> reply
//      |  ^         |  unknown          | none open         | refused, lost, silent
//      |            v                   v                   v
//      |  +--- wait for map      wait for session      back off, other node
//      +-> several shards (fan_out_runner.h): one call per shard, then merge the results
//
// CallDispatcher takes a call to its link, and CallRetrier decides what follows each try. The core
// hands them the events in batches, and keeps the shard map current.
//
// Guarantees:
//   - A call ends at most a few milliseconds after its deadline.
//   - A write is retried with the session and sequence number of its first try, so it takes effect
//     at most once. It gets a new session only if no earlier try can take effect.
//   - A write fails with the outcome NOT_APPLIED only if every try is known to have had no effect.
#ifndef FLOTILLA_CLIENT_CLIENT_CORE_H_
#define FLOTILLA_CLIENT_CLIENT_CORE_H_

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "base/clock.h"
#include "base/executor.h"
#include "base/random.h"
#include "client/call_dispatcher.h"
#include "client/call_retrier.h"
#include "client/calls/operation.h"
#include "client/core_state.h"
#include "client/routing/kv_channel.h"
#include "client/routing/node_link.h"
#include "flotilla/status.h"

namespace flotilla::client {

class ClientCore final : private NodeLink::Owner {
 public:
  // All references outlive the core. The core, its calls and its callbacks run on `executor`. A
  // callback must not destroy the core.
  ClientCore(CoreOptions options, const Clock& clock, Executor& executor, Random random,
             KvChannel& channel);
  ClientCore(const ClientCore&) = delete;
  ClientCore& operator=(const ClientCore&) = delete;
  // Call Close first: the destructor drops pending calls without running their callbacks.
  ~ClientCore() = default;

  void Execute(std::vector<Call> calls);
  void Execute(Call call);

  // Fails all pending and future calls with reason::kClientClosed.
  void Close();

  // The endpoints of the options, and then those of the nodes that shard maps have named.
  std::vector<std::string> KnownEndpoints() const { return state_.nodes.Endpoints(); }
  void AddEndpoint(const std::string& endpoint) { state_.nodes.Add(endpoint); }
  // Fetches a shard map although no call needs one. Gives up after some seconds.
  void DiscoverNodes();

  size_t pending_calls() const { return dispatcher_.calls().size(); }

  // `release` receives the Call::cost of calls that have ended, before their callbacks run.
  void ReleaseCostsTo(absl::AnyInvocable<void(size_t cost)> release) {
    dispatcher_.ReleaseCostsTo(std::move(release));
  }

 private:
  class EventBatch;  // groups events; callbacks and sends happen when the outermost batch ends

  void OnTimer();
  void OnMapDue();
  // The core polls while calls wait for the map or a shard has no reachable leader.
  bool NeedsMap() const;
  // Abandons a silent node once other nodes report a different leader.
  void AbandonDeposedLeader();

  // NodeLink::Owner.
  void OnLinkOpen(NodeLink& link) override;
  void OnLinkShardMap(NodeLink& link, StatusOr<ShardMap> map) override;
  void OnLinkReply(NodeLink& link, PendingCall& call, Reply&& reply) override {
    retrier_.OnLinkReply(link, call, std::move(reply));
  }
  void OnLinkLateRefusal(NodeLink& link, const ServerError& error) override {
    retrier_.OnLinkLateRefusal(link, error);
  }
  void OnLinkDown(NodeLink& link, const Status& why, CallQueue& sent, CallQueue& unsent) override {
    retrier_.OnLinkDown(link, why, sent, unsent);
  }
  void BeginEvents() override { ++open_batches_; }
  void EndEvents() override;

  CoreState state_;
  CallDispatcher dispatcher_{state_};
  CallRetrier retrier_{state_, dispatcher_};
  MonoTime discover_until_ = MonoTime::min();  // DiscoverNodes wants a map until then
  int open_batches_ = 0;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CLIENT_CORE_H_
