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

  // Returns the next node for `search`. `hint` is the presumed leader's endpoint. If it is empty or
  // failing, the preferred or the next usable node replaces it. If all nodes are failing, probes
  // those that are due and returns null.
  NodeLink* Choose(std::string_view hint, NodeSearch& search);
  // Like Choose, for a shard map request. Nodes that already owe a map or are stalled come last.
  NodeLink* ChooseForMap(std::string_view hint, NodeSearch& search);
  // Returns null if the node is unknown or failing. Probes a failing one if that is due.
  NodeLink* IfUsable(std::string_view endpoint);
  bool IsUsable(std::string_view endpoint) const;
  // Whether some node is connected.
  bool AnyAnswers() const;
  // Returns NodeLink::Mismatch of the nodes that have one, or nothing while any node is usable.
  std::vector<Status> Mismatches() const;
  size_t size() const { return links_.size(); }
  // Returns a node that owes replies and has been silent for a while, or null.
  NodeLink* FindStalled() const;
  // Records that `link` did not help. Prefers the next node if `link` was the preferred one, and
  // probes the failing nodes that are due.
  void Deprioritize(const NodeLink& link);
  // NodeLink::LateBefore of the slowest link.
  MonoTime LateBefore(MonoTime now) const;
  // When a failing node can next be probed; nullopt when none waits for that.
  std::optional<MonoTime> next_probe_at() const;

  void ProbeDue();
  void FlushAll(const RouteTable& routes);
  // In the order in which they were added.
  std::vector<std::string> Endpoints() const;
  // "a:1, b:2".
  std::string Describe() const;

 private:
  template <typename IsEligible>
  NodeLink* Find(std::string_view hint, NodeSearch& search, IsEligible is_eligible);

  const LinkLimits limits_;
  const Clock& clock_;
  Random random_;
  KvChannel& channel_;
  NodeLink::Owner& owner_;
  std::vector<std::unique_ptr<NodeLink>> links_;
  // Calls that any node can take all go to this one, so that they share messages.
  size_t preferred_ = 0;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_ROUTING_NODE_SET_H_
