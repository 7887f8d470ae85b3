// Runs requests about channels on the subscriptions of every reachable node, and adds up the
// results (decision 52).
//
// A node runs a broadcast in one step, at a cost that grows with the names in it and with that
// node's patterns. So each user has only a few kilobytes of names under way, and its other requests
// wait here in order.
#ifndef FLOTILLA_SERVER_CORE_REDIS_CHANNEL_BUS_H_
#define FLOTILLA_SERVER_CORE_REDIS_CHANNEL_BUS_H_

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "base/fair_share.h"
#include "base/lifetime.h"
#include "node/node.h"
#include "node/peer/broadcaster.h"
#include "server/core/gateway/gateway.h"
#include "server/core/redis/subscriptions.h"
#include "server/core/redis/user_turns.h"

namespace flotilla::server::redis {

struct ChannelRequest {
  enum class Action : uint8_t { kPublish = 1, kDisconnect = 2, kCount = 3, kList = 4 };
  Action action = Action::kPublish;
  ChannelKind kind = kChannel;
  std::string name;  // for kList, a pattern
  std::string message{};

  static void Fields(auto& self, auto& codec) {
    codec(self.action, self.kind, self.name, self.message);
    codec.Require(self.action >= Action::kPublish && self.action <= Action::kList &&
                  self.kind <= kShardChannel);
  }
};

struct ChannelResults {
  std::vector<uint64_t> counts;    // for each request; for kList, not 0 if names are missing
  std::vector<std::string> names;  // ascending

  static void Fields(auto& self, auto& codec) { codec(self.counts, self.names); }
};

class ChannelBus final : public node::Broadcaster::Listener {
 public:
  enum class Reach : uint8_t { kThisNode, kAllNodes };
  using Done = absl::AnyInvocable<void(ChannelResults)>;

  ChannelBus(node::Node& node, Gateway& gateway, Subscriptions& subscriptions, UserTurns& turns)
      : node_(node), gateway_(gateway), subscriptions_(subscriptions), turns_(turns) {
    broadcaster_.SetListener(*this);
  }

  // Whether the cluster version has channels.
  bool is_supported() const;
  // Returns the refusal if it has not, or if the node is stopping.
  node::Error RefuseUse() const;
  // Lists are large, and no budget counts them on their way.
  bool HasRoomForList(const std::string& user) const;

  // Requires is_supported(). A list must be the only request. `done` may run at once.
  void Run(const std::string& user, Reach reach, std::vector<ChannelRequest> requests, Done done);
  // Messages wait while the node cannot confirm permissions, as during an election. This delivers
  // them if it can by now, and must precede a new subscription.
  void DeliverHeld();

  std::string OnBroadcast(std::string_view payload) override;
  void OnBroadcastsMissed(NodeId from) override;
  bool HasUnsentMessages() const override;

 private:
  struct Job {
    Reach reach;
    std::vector<ChannelRequest> requests;  // the first `started` have been moved away
    Done done;
    size_t started = 0;
    ChannelResults results{};
  };
  struct Queue {
    std::deque<std::shared_ptr<Job>> jobs;
    size_t bytes_under_way = 0;
    bool is_starting = false;  // or awaits its turn for that
  };

  void StartQueued(const std::string& user);
  // Returns false if the queue is empty or must wait for answers.
  bool StartPiece(const std::string& user, Queue& queue);
  ChannelResults RunHere(const std::vector<ChannelRequest>& requests);
  uint64_t RunHere(const ChannelRequest& request, std::vector<std::string>& names);
  bool IsCertain() const;
  uint64_t Deliver(const ChannelRequest& message);
  void CheckHeldLater();

  node::Node& node_;
  node::Broadcaster& broadcaster_ = node_.broadcaster();
  Gateway& gateway_;
  Subscriptions& subscriptions_;
  UserTurns& turns_;
  std::map<std::string, Queue> queues_;  // by user; an entry is never removed
  UsageByUser lists_;
  std::vector<ChannelRequest> held_;
  AnswerAccount held_bytes_{gateway_.budget()};
  MonoTime held_since_;
  bool will_check_held_ = false;
  Lifetime lifetime_;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_CHANNEL_BUS_H_
