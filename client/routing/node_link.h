// The client's link to one node: the connection, the outbox and the unanswered calls. All calls
// that queue up during one send go out as the next message, so batches grow with the load and cost
// nothing at idle.
#ifndef FLOTILLA_CLIENT_ROUTING_NODE_LINK_H_
#define FLOTILLA_CLIENT_ROUTING_NODE_LINK_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "base/clock.h"
#include "base/random.h"
#include "base/recent_maximum.h"
#include "client/calls/call_backlog.h"
#include "client/calls/pending_call.h"
#include "client/routing/circuit_breaker.h"
#include "client/routing/kv_channel.h"
#include "client/routing/route_table.h"

namespace flotilla::client {

struct LinkLimits {
  size_t max_batch_operations = 1024;
  size_t max_batch_bytes = 1 << 20;
  size_t max_unanswered = 16384;
  // The timeout for one try on the node, and for a shard map request.
  Duration try_timeout = std::chrono::seconds(2);
  // A node that owes replies and stays silent this long is stalled: the client asks other nodes
  // for the leader.
  Duration stalled_after = std::chrono::milliseconds(150);
  BackoffLimits backoff;
  // One try waits for a lock this long at most, so that a waiter notices a silent node.
  Duration longest_wait = std::chrono::seconds(2);
  // A node that owes replies and stays silent this long gets a test read (NodeLink::TestIfQuiet).
  Duration quiet_after = std::chrono::milliseconds(100);
};

class NodeLink final : public KvConnectionEvents {
 public:
  // The link calls its owner on the core's executor. OnLinkDown hands over the calls, and the owner
  // must enqueue them again; the `unsent` ones never left the client.
  class Owner {
   public:
    virtual void OnLinkOpen(NodeLink& link) = 0;
    virtual void OnLinkReply(NodeLink& link, PendingCall& call, Reply&& reply) = 0;
    // The node refused a try that the client has already abandoned.
    virtual void OnLinkLateRefusal(NodeLink& link, const ServerError& error) = 0;
    virtual void OnLinkShardMap(NodeLink& link, StatusOr<ShardMap> map) = 0;
    virtual void OnLinkDown(NodeLink& link, const Status& why, CallQueue& sent,
                            CallQueue& unsent) = 0;
    // These bracket each batch of events, so that the owner does the follow-up work once.
    virtual void BeginEvents() = 0;
    virtual void EndEvents() = 0;

   protected:
    ~Owner() = default;
  };

  // All references outlive the link.
  NodeLink(std::string endpoint, const LinkLimits& limits, const Clock& clock, Random random,
           KvChannel& channel, Owner& owner);

  const std::string& endpoint() const { return endpoint_; }
  // Whether the circuit breaker lets calls go to this node.
  bool usable() const { return breaker_.AllowsCalls(); }
  bool is_open() const { return open_; }
  const CircuitBreaker& breaker() const { return breaker_; }
  // Why a setting must change before the node can be used, if a recent connection has shown that.
  // Otherwise OK.
  Status Mismatch() const;
  // The time at which the node's silence becomes too long. `limit` is the time allowed for small
  // requests. The link sees only complete replies, so large requests get more time. The allowance
  // also grows after a timeout, because replies may be large too.
  MonoTime SilentAt(Duration limit) const {
    return std::max(heard_at_, busy_since_) + timeout_factor_ * limit + TransferTime();
  }
  // Whether the first request since the node's last message has been unanswered for too long, even
  // if its caller has given up.
  bool IsSilent(Duration limit, MonoTime now) const {
    const MonoTime silent_at = asked_at_ + timeout_factor_ * limit + TransferTime();
    return open_ && asked_at_ > heard_at_ && now >= silent_at;
  }
  bool owes_map() const { return map_wanted_ || map_requested_; }
  // A stall costs only a map request, so earlier timeouts leave this limit as it is.
  MonoTime StalledAt() const {
    return std::max(heard_at_, busy_since_) + limits_.stalled_after + TransferTime();
  }
  // Whether it owes answers and has said nothing for a while.
  bool IsStalled() const { return open_ && owed() > 0 && clock_.Now() >= StalledAt(); }
  // The time that a slow network may need to transfer the unanswered requests.
  Duration TransferTime() const;
  // A call whose deadline is before this time is unlikely to be answered in time.
  MonoTime LateBefore(MonoTime now) const { return now + slowest_try_.At(now) * 5 / 4; }

  // Takes the call into the outbox; it leaves with the next Flush.
  void Enqueue(PendingCall& call);
  // Forgets a call that is queued or sent here; its reply will be ignored.
  void Remove(PendingCall& call) { Remove(call, clock_.Now()); }
  // Ends the wait of a parked call: from now on the node owes its reply.
  void Unpark(PendingCall& call);
  // Any call may wait at the node for the locks of a transaction, so silence alone proves nothing.
  // If the node has been quiet, this sends a linearizable read of an empty range to the call's
  // shard. That meets no lock, but needs a working node and a majority. Returns when to call again.
  MonoTime TestIfQuiet(const PendingCall& call);
  void RequestShardMap();
  // Sends what may go now; connects first where needed.
  void Flush(const RouteTable& routes);
  // Connects to see whether a failing node is back, if it is time for that.
  void ProbeIfDue();
  // Closes the connection and notifies the owner.
  void Break(const Status& why);
  // Like Break, for a node that was silent too long.
  void GiveUp();

 private:
  void OnOpen() override;
  void OnSent() override;
  void OnReplies(std::vector<Reply> replies) override;
  void OnShardMap(StatusOr<ShardMap> map) override;
  void OnClosed(const Status& why) override;

  size_t owed() const { return by_try_.size() - parked_; }
  // Starts the silence limits that are not running yet. Call it before the reply counts as owed.
  void ExpectReply(MonoTime now);
  void Remove(PendingCall& call, MonoTime now);
  void Connect();
  void SendBatch(const RouteTable& routes);
  OutgoingOperation Outgoing(PendingCall& call, size_t payload, const RouteTable& routes,
                             MonoTime now);

  const std::string endpoint_;
  const LinkLimits limits_;
  const Clock& clock_;
  Random random_;
  KvChannel& channel_;
  Owner& owner_;

  CircuitBreaker breaker_;
  std::unique_ptr<KvConnection> connection_;
  bool open_ = false;     // OnOpen came
  bool sending_ = false;  // between Send and OnSent
  bool map_wanted_ = false;
  bool map_requested_ = false;
  MonoTime heard_at_{};     // when the node last said anything
  MonoTime busy_since_{};   // when a reply became owed while none was
  MonoTime asked_at_{};     // when the first message after heard_at_ was sent
  int timeout_factor_ = 1;  // multiplies the silence limit; GiveUp raises it for a while
  MonoTime gave_up_at_{};
  Status mismatch_;            // why the last connection ended, if a setting was the cause
  bool has_answered_ = false;  // on any connection
  MonoTime broken_at_{};
  bool is_tested_ = false;  // since the last reply
  std::optional<std::pair<ShardId, Operation>> unsent_test_;

  RecentMaximum slowest_try_;  // whether it was answered or given up
  CallBacklog outbox_;
  CallQueue sent_;
  absl::flat_hash_map<uint64_t, PendingCall*> by_try_;  // of sent_
  size_t unanswered_bytes_ = 0;                         // of sent_
  size_t parked_ = 0;                                   // of sent_
  uint64_t next_try_ = 1;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_ROUTING_NODE_LINK_H_
