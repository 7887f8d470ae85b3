#include "health/node_problems.h"

#include <algorithm>
#include <vector>

namespace flotilla::health {

namespace {

std::string WhyNotReady(const NodeStatus& node) {
  if (node.phase != "serving") return node.phase + (node.detail.empty() ? "" : ", " + node.detail);
  if (node.disk_hung) return "its disk is hung";
  if (node.went_back_in_time) return "its data directory has gone back in time";
  if (RefusesKeys(node)) return WhyKeysAreRefused(node);
  const std::vector<ReplicaStatus> replicas = AllReplicasOf(node);
  const auto has_failed = [](const ReplicaStatus& replica) { return !replica.failure.empty(); };
  const auto waits = [&](const ReplicaStatus& replica) {
    return !has_failed(replica) && replica.leader_node_id == 0;
  };
  if (std::ranges::any_of(replicas, has_failed) && std::ranges::none_of(replicas, waits)) {
    return "one of its replicas has failed";
  }
  return replicas.empty() ? "it holds no replicas" : "it is waiting for its shards' leaders";
}

}  // namespace

std::vector<ReplicaStatus> AllReplicasOf(const NodeStatus& node) {
  std::vector<ReplicaStatus> replicas = node.replicas;
  if (node.directory.replica.has_value()) {
    replicas.push_back(*node.directory.replica);
    replicas.back().shard_id = 0;
  }
  return replicas;
}

bool RefusesKeys(const NodeStatus& node) {
  return node.phase == "serving" && node.users_state != UsersState::kCurrent;
}

// Such a node cannot tell who may see its status, so it reports nothing about its cluster.
bool HasYetToReadUsers(const NodeStatus& node) {
  return node.users_state == UsersState::kUnconfirmed && node.cluster_id == 0 &&
         node.replicas.empty();
}

std::string WhyKeysAreRefused(const NodeStatus& node) {
  if (HasYetToReadUsers(node)) {
    return "it is still starting, and has yet to learn whether the cluster has users; if this "
           "lasts, its log says what it waits for";
  }
  if (node.users_state == UsersState::kRolledBack) {
    return "the cluster has lost changes to its users and roles; to accept that, stop all nodes, "
           "delete the file ACCESS from each data directory and start them again (read \"Users "
           "and roles\" in docs/disaster-recovery.md first)";
  }
  return "the shard that stores the users and roles cannot be read; if this lasts, bring back a "
         "majority of its nodes, or see docs/disaster-recovery.md if they are lost";
}

std::string DescribeNotReady(const std::string& name, const NodeStatus& node) {
  return name + " is not ready: " + WhyNotReady(node);
}

std::string DescribeRollback(const std::string& name) {
  return name +
         " has gone back in time: its data directory lacks writes that its peers have seen, so its "
         "replicas vote only after they have caught up with a leader; start all other nodes, and "
         "if "
         "shards still have no leader, restart it with the file ACCEPT_ROLLBACK in its data "
         "directory (read \"A node went back in time\" in docs/disk-failures.md first)";
}

std::string DescribeUnknownSlots(const std::string& name, const NodeStatus& node) {
  return name + " does not know yet which shards own " +
         std::to_string(node.directory.unknown_slots) + " of the slots";
}

}  // namespace flotilla::health
