#include "client/shell/grpc_cluster.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <thread>
#include <utility>

#include "base/net/connect_error.h"
#include "base/posix/posix_name_resolver.h"
#include "client/shell/handshake_probe.h"
#include "client/shell/node_contact.h"

namespace flotilla::client {

namespace {

// The system resolver falls back to the second name server after five seconds.
constexpr int kFirstResolveFactor = 5;

// Sorts the nodes that answered first, by node id.
bool Before(const NodeStatus& a, const NodeStatus& b) {
  if (a.status.ok() != b.status.ok()) return a.status.ok();
  return a.node_id != b.node_id ? a.node_id < b.node_id : a.endpoint < b.endpoint;
}

// Collects the answers of all rounds, and says whom to ask next.
class StatusCollector {
 public:
  void Add(const std::vector<NodeAddress>& round, std::vector<NodeContact> contacts) {
    for (size_t i = 0; i < contacts.size(); ++i) {
      if (contacts[i].node.status.ok()) {
        AddAnswer(contacts[i]);
      } else {
        failures_.emplace_back(round[i], std::move(contacts[i].node));
      }
    }
  }

  std::vector<NodeAddress> NextRound() {
    std::vector<NodeAddress> round;
    for (const NodeAddress& node : named_) {
      if (answered_.contains(node.node_id) || node.endpoint.empty()) continue;
      // A caller who gives a node's own address wants to know that it fails.
      if (!HasFailedAtOwnAddress(node) && asked_.insert(node).second) round.push_back(node);
    }
    return round;
  }

  ClusterStatus Finish() {
    std::set<std::string> reported;
    for (auto& [address, node] : failures_) {
      // A node that was replaced for good stays among its former peers' addresses.
      const bool is_replaced = address.node_id != 0 && !listed_.contains(address.node_id) &&
                               answering_.contains(address.endpoint);
      if (answered_.contains(address.node_id) || is_replaced) continue;
      if (reported.insert(address.endpoint).second) cluster_.nodes.push_back(std::move(node));
    }
    std::sort(cluster_.nodes.begin(), cluster_.nodes.end(), Before);
    return std::move(cluster_);
  }

  std::vector<std::string> answering() const { return {answering_.begin(), answering_.end()}; }

 private:
  // An address that several nodes advertise is a load balancer's, and tells nothing about any one.
  bool HasFailedAtOwnAddress(const NodeAddress& node) const {
    const auto is_given = [&](const auto& failure) {
      return failure.first == NodeAddress{node.endpoint, 0};
    };
    return std::ranges::any_of(failures_, is_given) &&
           std::ranges::count(named_, node.endpoint, &NodeAddress::endpoint) == 1;
  }

  void AddAnswer(NodeContact& contact) {
    answering_.insert(contact.node.endpoint);
    // One node may have several addresses.
    if (contact.node.node_id != 0 && !answered_.insert(contact.node.node_id).second) return;
    named_.insert(contact.peers.begin(), contact.peers.end());
    for (const ListedNode& other : contact.node.directory.nodes) {
      named_.insert({other.client_address, other.node_id});
      listed_.insert(other.node_id);
    }
    cluster_.nodes.push_back(std::move(contact.node));
  }

  ClusterStatus cluster_;
  std::vector<std::pair<NodeAddress, NodeStatus>> failures_;
  std::set<NodeAddress> named_;
  std::set<NodeAddress> asked_;
  std::set<uint64_t> answered_;
  std::set<uint64_t> listed_;        // in some node's copy of the metadata shard
  std::set<std::string> answering_;  // endpoints
};

// Replaces the errors of failed handshakes by their causes.
void DiagnoseHandshakes(std::vector<NodeStatus>& nodes, const Login& login) {
  std::vector<std::pair<NodeStatus*, std::unique_ptr<HandshakeProbe>>> probes;
  for (NodeStatus& node : nodes) {
    if (!IsHandshakeError(node.status.message())) continue;
    const DialTarget target = FindTarget(SystemNames(), node.endpoint);
    probes.emplace_back(&node, HandshakeProbe::Start(target, login, node.status));
  }
  std::vector<std::pair<NodeStatus*, Status>> mismatches;
  while (!probes.empty()) {
    std::this_thread::sleep_for(std::chrono::milliseconds(1));
    std::erase_if(probes, [&mismatches](const auto& probe) {
      const std::optional<Status> result = probe.second->Poll();
      if (result.has_value() && !result->ok()) mismatches.emplace_back(probe.first, *result);
      return result.has_value();
    });
  }
  // A minority proves nothing: those nodes may be the misconfigured ones, while the others restart.
  const bool is_callers_fault =
      2 * mismatches.size() > nodes.size() &&
      std::ranges::none_of(nodes, [](const NodeStatus& node) { return node.status.ok(); });
  for (const auto& [node, why] : mismatches) {
    node->status = is_callers_fault ? why : Status(why.code(), why.message(), reason::kUnreachable);
  }
}

}  // namespace

ClusterStatus AskAllNodes(const std::vector<std::string>& endpoints, const Login& login,
                          std::chrono::milliseconds timeout) {
  ContactOptions options{{}, login, timeout, kFirstResolveFactor * timeout};
  StatusCollector collector;
  std::vector<NodeAddress> round;
  for (const std::string& endpoint : std::set(endpoints.begin(), endpoints.end()))
    round.push_back({endpoint, 0});
  while (!round.empty()) {
    collector.Add(round, ContactNodes(round, options));
    if (options.gateways.empty()) options.gateways = collector.answering();
    round = collector.NextRound();
  }
  ClusterStatus cluster = collector.Finish();
  DiagnoseHandshakes(cluster.nodes, login);
  return cluster;
}

}  // namespace flotilla::client
