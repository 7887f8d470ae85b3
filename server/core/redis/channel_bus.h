// Runs requests about channels on the subscriptions of every reachable node, and adds up the
// results (decision 52).
#ifndef FLOTILLA_SERVER_CORE_REDIS_CHANNEL_BUS_H_
#define FLOTILLA_SERVER_CORE_REDIS_CHANNEL_BUS_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "base/limit.h"
#include "node/node.h"
#include "node/peer/broadcaster.h"
#include "server/core/redis/subscriptions.h"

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
  std::vector<uint64_t> counts;    // for each request; for kList, of the names that did not fit
  std::vector<std::string> names;  // ascending

  static void Fields(auto& self, auto& codec) { codec(self.counts, self.names); }
};

class ChannelBus final : public node::Broadcaster::Listener {
 public:
  ChannelBus(node::Node& node, Subscriptions& subscriptions)
      : node_(node), subscriptions_(subscriptions) {
    broadcaster_.SetListener(*this);
  }

  // Whether the cluster version has channels.
  bool is_supported() const;
  // Returns the refusal if it has not, or if the node is stopping.
  node::Error RefuseUse() const;
  // Lists are large, and no budget counts them on their way.
  bool has_room_for_list() const { return lists_ < kListsMax; }

  ChannelResults RunHere(const std::vector<ChannelRequest>& requests);
  // Requires is_supported() and a request. `done` may run at once.
  void RunEverywhere(const std::vector<ChannelRequest>& requests,
                     absl::AnyInvocable<void(ChannelResults)> done);

  std::string OnBroadcast(std::string_view payload) override;
  void OnBroadcastsMissed(NodeId from) override;

 private:
  FLOTILLA_LIMIT(int, kListsMax, 8, 1);

  uint64_t Run(const ChannelRequest& request, std::vector<std::string>& names);

  node::Node& node_;
  node::Broadcaster& broadcaster_ = node_.broadcaster();
  Subscriptions& subscriptions_;
  int lists_ = 0;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_CHANNEL_BUS_H_
