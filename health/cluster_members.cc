// The metadata shard and the nodes that it lists, merged from what the nodes say.
#include <algorithm>
#include <map>
#include <tuple>

#include "flotilla/cluster_status.h"
#include "health/node_problems.h"

namespace flotilla {
inline namespace client_v1 {

namespace {

// A node that is silent for longer counts as down. The balancer uses the same limit.
constexpr double kDownAfterSeconds = 5;

// Ranks the nodes' reports: the metadata leader with the newest term wins, otherwise the node
// with the newest map.
auto Ca(const DirectoryStatus& directory) {
  const uint64_t term = directory.replica.has_value() ? directory.replica->term : 0;
  return std::make_tuple(directory.from_leader, directory.from_leader ? term : 0,
                         directory.map_version);
}

// Evidence about a node from sources other than the metadata shard.
struct Evidence {
  bool answers = false;
  bool is_connected = false;  // a node that answers is connected to it
};

Evidence EvidenceOf(uint64_t node_id, const std::vector<NodeStatus>& nodes) {
  Evidence evidence;
  for (const NodeStatus& node : nodes) {
    if (!node.status.ok()) continue;
    evidence.answers |= node.node_id == node_id;
    evidence.is_connected |= std::count(node.connected.begin(), node.connected.end(), node_id) > 0;
  }
  return evidence;
}

// A newly elected metadata shard leader cannot tell yet which nodes are silent. Connections fill
// that gap, because they break when a process dies.
std::string StateOf(const ListedNode& listed, const Evidence& evidence) {
  if (listed.silent_seconds.value_or(0) > kDownAfterSeconds) return "down";
  if (!evidence.answers) return evidence.is_connected ? "unreachable" : "down";
  if (listed.duty == "drain") return "draining";
  return listed.duty == "leave" ? "leaving" : "up";
}

ClusterNode MakeNode(const ListedNode& listed, const Evidence& evidence) {
  ClusterNode node;
  node.node_id = listed.node_id;
  node.client_address = listed.client_address;
  node.peer_address = listed.peer_address;
  node.zone = listed.zone;
  node.host = listed.host;
  node.weight = listed.weight;
  node.duty = listed.duty;
  node.state = StateOf(listed, evidence);
  if (node.state == "down") node.down_seconds = listed.silent_seconds;
  return node;
}

std::string TroubleOf(const NodeStatus& status) {
  if (status.disk_hung) return "disk hung";
  if (!status.disk_write_error.empty()) return "disk unwritable";
  if (status.disk_out_of_inodes) return "out of inodes";
  if (status.disk_full) return "disk full";
  const auto failed =
      std::count_if(status.replicas.begin(), status.replicas.end(),
                    [](const ReplicaStatus& replica) { return !replica.failure.empty(); });
  if (failed > 0)
    return std::to_string(failed) + (failed == 1 ? " replica" : " replicas") + " failed";
  if (health::RefusesKeys(status)) return "refuses keys";
  // Readiness is irrelevant for a node that holds no replica.
  const bool held = !status.replicas.empty() || status.directory.replica.has_value();
  if (held && !status.ready && status.phase == "serving") return "not ready";
  return status.disk_slow ? "disk slow" : "";
}

// Describes a node that answers but is missing from the metadata shard's list.
ClusterNode MakeUnlisted(const NodeStatus& status, bool metadata_is_known) {
  ClusterNode node;
  node.node_id = status.node_id;
  node.client_address = status.endpoint;
  node.state = status.phase;
  if (status.phase == "serving") node.state = metadata_is_known ? "not listed" : "up";
  return node;
}

}  // namespace

DirectoryStatus ClusterStatus::directory() const {
  const DirectoryStatus* best = nullptr;
  for (const NodeStatus& node : nodes) {
    if (!node.status.ok()) continue;
    if (best == nullptr || Ca(*best) < Ca(node.directory)) best = &node.directory;
  }
  return best == nullptr ? DirectoryStatus() : *best;
}

std::vector<ClusterNode> ClusterStatus::members() const {
  const DirectoryStatus known = directory();
  std::map<uint64_t, const NodeStatus*> answers;
  for (const NodeStatus& node : nodes) {
    if (node.status.ok()) answers[node.node_id] = &node;
  }
  std::map<uint64_t, ClusterNode> members;
  for (const ListedNode& listed : known.nodes) {
    members[listed.node_id] = MakeNode(listed, EvidenceOf(listed.node_id, nodes));
  }
  for (const auto& [node_id, status] : answers) {
    if (members.count(node_id) > 0) continue;
    members[node_id] = MakeUnlisted(*status, !known.nodes.empty());
  }
  for (const auto& [node_id, status] : answers) members[node_id].trouble = TroubleOf(*status);
  for (const ShardStatus& shard : shards()) {
    for (const ShardReplica& replica : shard.replicas) {
      // A copy of the metadata shard may lack a node that joined just before the majority was lost.
      if (!known.from_leader && members.count(replica.node_id) == 0) {
        ListedNode holder;
        holder.node_id = replica.node_id;
        members[holder.node_id] = MakeNode(holder, EvidenceOf(holder.node_id, nodes));
      }
      const auto member = members.find(replica.node_id);
      if (member == members.end()) continue;
      ++member->second.replicas;
      if (shard.leader_node_id == replica.node_id) ++member->second.leaders;
    }
  }
  if (const auto shard = directory_shard(); shard.has_value()) {
    for (const ShardReplica& replica : shard->replicas) {
      const auto member = members.find(replica.node_id);
      if (member != members.end()) member->second.directory_role = replica.role;
    }
  }
  std::vector<ClusterNode> list;
  for (auto& [node_id, member] : members) list.push_back(std::move(member));
  return list;
}

}  // namespace client_v1
}  // namespace flotilla
