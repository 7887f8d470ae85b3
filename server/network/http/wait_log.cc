#include "server/network/http/wait_log.h"

#include <algorithm>
#include <set>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "base/status_macros.h"

namespace flotilla::server {
namespace {

constexpr const char* kAskForHealth = "if this lasts, run flotilla cluster health";
constexpr const char* kBringBackNodes =
    "start these nodes, or fix the network or the TLS settings between them; if they are lost for "
    "good, see docs/disaster-recovery.md";

// "node 2 at host:6171 (Connection refused), ..." for those of `nodes` that are not connected.
std::string DescribeMissing(const std::set<NodeId>& nodes, const node::NodeStatus& status,
                            const PeerFailures& failures) {
  std::vector<std::string> missing;
  for (const NodeId id : nodes) {
    if (id == status.self.node || std::ranges::count(status.connected, id) > 0) continue;
    std::string text = "node " + flotilla::ToString(id);
    const auto peer = std::ranges::find(status.peers, id, &node::NodeAddress::node);
    if (peer != status.peers.end()) absl::StrAppend(&text, " at ", peer->peer_address);
    const std::string why = failures ? failures(id) : "";
    missing.push_back(why.empty() ? text : absl::StrCat(text, " (", why, ")"));
  }
  return absl::StrJoin(missing, ", ");
}

Wait ExplainWaitOfMember(const node::NodeStatus& status, bool knows_users,
                         const PeerFailures& failures) {
  if (status.disk.condition == node::DiskCondition::kHung) {
    return {"writes to this node's disk do not return",
            "check the disk; see docs/disk-failures.md"};
  }
  if (status.went_back_in_time) {
    return {
        "this node has gone back in time, and votes only after it has caught up with a leader",
        "start all other nodes; if shards still have no leader, restart this node with the file "
        "ACCEPT_ROLLBACK in its data directory (read docs/disk-failures.md first)"};
  }
  std::vector<const node::ReplicaStatus*> replicas;
  for (const node::ReplicaStatus& replica : status.replicas) replicas.push_back(&replica);
  if (status.metadata.replica.has_value()) replicas.push_back(&*status.metadata.replica);
  std::set<NodeId> needed;
  bool lacks_leader = false;
  const node::ReplicaStatus* failed = nullptr;
  for (const node::ReplicaStatus* replica : replicas) {
    if (replica->failed) failed = replica;
    if (replica->failed || !replica->raft.leader.node.is_none()) continue;
    lacks_leader = true;
    for (const raft::Member& voter : replica->raft.configuration.voters) needed.insert(voter.node);
  }
  // A node without replicas depends on whichever peer it can reach.
  if (replicas.empty() && status.connected.empty()) {
    for (const node::NodeAddress& peer : status.peers) needed.insert(peer.node);
  }
  if (const std::string missing = DescribeMissing(needed, status, failures); !missing.empty()) {
    return {"waiting for a quorum; cannot reach " + missing, kBringBackNodes};
  }
  if (failed != nullptr) {
    return {"a replica on this node has failed: " + failed->failure,
            "check the disk; see docs/disk-failures.md"};
  }
  if (lacks_leader) return {"waiting for this node's shards to elect leaders", kAskForHealth};
  if (!knows_users) {
    return {"cannot read the current users and roles from their shard, so all keys are refused",
            kAskForHealth};
  }
  if (replicas.empty()) return {"this node holds no replicas", ""};
  return {"this node is opening its replicas", kAskForHealth};
}

}  // namespace

Wait ExplainWait(const node::NodeStatus& status, bool knows_users, const PeerFailures& failures) {
  if (status.phase == node::NodePhase::kServing) {
    return ExplainWaitOfMember(status, knows_users, failures);
  }
  if (status.phase == node::NodePhase::kJoining) {
    return {status.detail,
            "start every node that --join names, with the same --join and TLS settings; to join an "
            "existing cluster, one of its nodes is enough"};
  }
  return {absl::StrCat("the node is in the phase ", AbslView(node::ToString(status.phase))), ""};
}

void WaitLog::Update(const Wait& wait, MonoTime now) {
  if (wait.next_step.empty()) {
    began_at_.reset();
    return;
  }
  if (!began_at_.has_value()) {
    began_at_ = now;
    logged_at_ = now;
    logged_.clear();
  }
  if (now - logged_at_ < (wait.why == logged_ ? kRepeat : kPatience)) return;
  logged_at_ = now;
  logged_ = wait.why;
  logger_.Warning("waiting", {{"why", wait.why},
                              {"try", wait.next_step},
                              {"seconds", (now - *began_at_) / std::chrono::seconds(1)}});
}

}  // namespace flotilla::server
