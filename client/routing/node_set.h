// The nodes that the client knows, and which of them a call goes to.
#ifndef FLOTILLA_CLIENT_ROUTING_NODE_SET_H_
#define FLOTILLA_CLIENT_ROUTING_NODE_SET_H_

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/random.h"
#include "client/calls/node_search.h"
#include "client/routing/kv_channel.h"
#include "client/routing/node_link.h"
#include "client/routing/route_table.h"

namespace flotilla::client {

class NodeSet {
 public:
  // All references outlive the set.
  NodeSet(const LinkLimits& limits, const Clock& clock, Random random, KvChannel& channel,
          NodeLink::Owner& owner);

  // Nodes once known stay known: an address may be the only one that is reachable from here.
  void Add(const std::string& endpoint);

  // Whom to ask next in a search that is advised to go to `advice`. Where nobody is advised, or who
  // is fails, the favourite stands in, or the first usable one behind it. Null when all fail: those
  // whose time has come are then probed.
  NodeLink* Choose(std::string_view advice, NodeSearch& search);
  // The same for the shard map. Who owes it already, or is in doubt, is the last to be asked.
  NodeLink* ChooseForMap(std::string_view advice, NodeSearch& search);
  bool IsUsable(std::string_view endpoint) const;
  // Whether some node is connected.
  bool AnyAnswers() const;
  // One that owes answers and has said nothing for a while; null if there is none.
  NodeLink* FindInDoubt() const;
  // `link` was of no use: another node becomes the favourite, if `link` was it, and those whose
  // time has come are probed.
  void Disfavour(const NodeLink& link);
  // When a failing node can next be probed; nullopt when none waits for that.
  std::optional<MonoTime> next_probe_at() const;

  void ProbeDue();
  void FlushAll(const RouteTable& routes);
  // "a:1, b:2".
  std::string Describe() const;

 private:
  template <typename MayBeAsked>
  NodeLink* Find(std::string_view advice, NodeSearch& search, MayBeAsked may_be_asked);

  const LinkLimits limits_;
  const Clock& clock_;
  Random random_;
  KvChannel& channel_;
  NodeLink::Owner& owner_;
  std::vector<std::unique_ptr<NodeLink>> links_;
  // Where calls go that may go anywhere: one node, so that they share messages.
  size_t favourite_ = 0;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_ROUTING_NODE_SET_H_
