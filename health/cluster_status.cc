#include "flotilla/cluster_status.h"

#include <algorithm>
#include <map>
#include <set>

#include "health/node_problems.h"

namespace flotilla {
inline namespace client_v1 {

namespace {

// A node that does not answer is identified by its address, unless several nodes share that.
std::string NameAndEndpoint(const NodeStatus& node, const std::vector<ListedNode>& listed) {
  uint64_t id = node.node_id;
  if (id == 0 && std::ranges::count(listed, node.endpoint, &ListedNode::client_address) == 1) {
    id = std::ranges::find(listed, node.endpoint, &ListedNode::client_address)->node_id;
  }
  return id == 0 ? node.endpoint : "node " + std::to_string(id) + " (" + node.endpoint + ")";
}

// Whether a voter of some shard did not answer. A silent endpoint alone proves little: its node id
// is unknown, so it may belong to a node that was replaced for good.
bool AVoterIsMissing(const std::vector<NodeStatus>& nodes) {
  std::set<uint64_t> heard;
  std::set<uint64_t> voters;
  for (const NodeStatus& node : nodes) {
    if (node.status.ok()) heard.insert(node.node_id);
    for (const ReplicaStatus& replica : node.replicas) {
      if (replica.role == "leader") voters.insert(replica.voters.begin(), replica.voters.end());
    }
  }
  return voters.empty() || !std::includes(heard.begin(), heard.end(), voters.begin(), voters.end());
}

// A replica that waits for its first snapshot does not know its slots.
bool AnySlotIsKnown(const std::vector<NodeStatus>& nodes) {
  return std::any_of(nodes.begin(), nodes.end(), [](const NodeStatus& node) {
    return std::any_of(node.replicas.begin(), node.replicas.end(),
                       [](const ReplicaStatus& replica) { return replica.shard_version != 0; });
  });
}

void AddNodeProblems(const std::string& name, const NodeStatus& node, bool voter_is_missing,
                     std::vector<std::string>& problems) {
  if (!node.status.ok()) {
    if (voter_is_missing) problems.push_back(name + " does not answer: " + node.status.message());
    return;
  }
  if (!node.ready) problems.push_back(health::DescribeNotReady(name, node));
  if (node.disk_full) problems.push_back("the disk of " + name + " is full");
  if (node.ready && node.directory.unknown_slots > 0) {
    problems.push_back(health::DescribeUnknownSlots(name, node));
  }
  for (const ReplicaStatus& replica : health::AllReplicasOf(node)) {
    if (replica.failure.empty()) continue;
    const std::string shard =
        replica.shard_id == 0 ? "the metadata shard" : "shard " + std::to_string(replica.shard_id);
    problems.push_back("the replica of " + shard + " on " + name +
                       " has failed: " + replica.failure);
  }
}

}  // namespace

bool ClusterStatus::healthy() const { return problems().empty(); }

std::vector<std::string> ClusterStatus::problems() const {
  std::vector<std::string> problems;
  if (nodes.empty()) problems.emplace_back("no node is known");
  std::map<uint64_t, bool> shard_is_led;
  const bool voter_is_missing = AVoterIsMissing(nodes);
  const std::vector<ListedNode> listed = directory().nodes;
  for (const NodeStatus& node : nodes) {
    AddNodeProblems(NameAndEndpoint(node, listed), node, voter_is_missing, problems);
    for (const ReplicaStatus& replica : node.replicas) {
      shard_is_led[replica.shard_id] |= replica.role == "leader";
    }
  }
  if (AnySlotIsKnown(nodes) && !knows_all_shards()) {
    problems.emplace_back("some slots have no readable replica on any node that answers");
  }
  for (const auto& [shard, led] : shard_is_led) {
    if (!led) problems.push_back("shard " + std::to_string(shard) + " has no leader");
  }
  return problems;
}

int64_t ClusterStatus::last_backup_unix_ms() const {
  int64_t newest = 0;
  for (const NodeStatus& node : nodes) newest = std::max(newest, node.last_backup_unix_ms);
  return newest;
}

}  // namespace client_v1
}  // namespace flotilla
