// How a node tells its peers from other clusters and from copies of their data directories.
#include <algorithm>
#include <utility>

#include "base/status_macros.h"
#include "node/cluster_join.h"
#include "node/state/recovery_marks.h"

namespace flotilla::node {

namespace {

// Ten seconds: after a restart the members of its own cluster have called it by then.
constexpr uint64_t kRefusedRoundsMax = 10;

// Its replicas are of a history that has been given up. With other lost nodes they could form a
// majority, and serve that history next to the real one.
absl::Status LeftBehind(const Hello& survivor) {
  return absl::FailedPreconditionError(
      "node " + ToString(survivor.self.node) + " at " + survivor.self.peer_address +
      " says that the cluster was recovered without this node; keep this data directory, which may "
      "hold writes that the recovery lacks (docs/disaster-recovery.md)");
}

std::string MayBeLeftBehind(const Hello& recovered) {
  return "node " + ToString(recovered.self.node) + " at " + recovered.self.peer_address +
         " runs on a recovered data directory of this cluster; unless that is only a copy, stop "
         "this node and keep its data directory (docs/disaster-recovery.md)";
}

}  // namespace

// One stranger in the join list is a mistake of its own, and so is one at the address of a peer
// that has left. When all others that are listed refuse a node, and nobody of its cluster takes it,
// it may be on the wrong directory, or in the wrong place.
void ClusterJoin::JudgeRefusals() {
  const bool is_connected = std::ranges::any_of(
      peers_, [&](const auto& peer) { return listener_.IsConnected(peer.first); });
  was_accepted_ = was_accepted_ || is_connected;
  const bool refused = joined() && !was_accepted_ && AllOthersListedRefuse() && !MayHaveMovedOn();
  refused_rounds_ = refused ? refused_rounds_ + 1 : 0;
  refusals_.clear();
  // A copy that stayed would take the original's place at its next restart, without its votes.
  // But a process that some peer takes may be the original, refused by one that met the copy first.
  const bool is_copy = std::exchange(is_duplicate_, false) && !is_connected;
  duplicate_rounds_ = is_copy ? duplicate_rounds_ + 1 : 0;
  if (duplicate_rounds_ >= kRefusedRoundsMax) {
    return Fail(absl::FailedPreconditionError("another process runs, or has run, as node " +
                                              ToString(hello_.self.node) + "; " + last_refusal_));
  }
  if (refused_rounds_ < kRefusedRoundsMax) return;
  Fail(
      absl::FailedPreconditionError("every node in --join refuses this node, whose "
                                    "data directory belongs to cluster " +
                                    ToString(dir_.identity().cluster) + "; " + last_refusal_));
}

// False when none is listed but this node.
bool ClusterJoin::AllOthersListedRefuse() const {
  const auto own = std::count(hello_.join.begin(), hello_.join.end(), hello_.self.peer_address);
  const auto refusing =
      std::count_if(hello_.join.begin(), hello_.join.end(),
                    [&](const std::string& listed) { return refusals_.contains(listed); });
  return refusing > 0 && static_cast<size_t>(own + refusing) == hello_.join.size();
}

// A cluster may outlive all addresses in the join list, and its other nodes may start much later.
// But a node is in the wrong place if another cluster expects a member there.
bool ClusterJoin::MayHaveMovedOn() const {
  return !is_expected_by_stranger_ && !(peers_.empty() && vacated_.empty());
}

// Whether `address` is where this cluster expects `node`, another one than this.
bool ClusterJoin::IsCurrentAddress(NodeId node, const std::string& address) const {
  const auto known = peers_.find(node);
  const bool is_known_there = known != peers_.end() && known->second.peer_address == address;
  if (!is_known_there && listener_.IsConnected(node)) return false;
  // The metadata shard knows better than `peers_`, which may be as old as the last run.
  if (const std::map<NodeId, std::string> listed = listener_.ListedAddresses(); !listed.empty()) {
    const auto entry = listed.find(node);
    return entry != listed.end() && entry->second == address;
  }
  // A lost node that has restarted may never hear from the metadata shard, while its shards serve.
  // It knows nodes that came or moved while it was down only by its join list.
  if (is_known_there) return true;
  return std::ranges::count(hello_.join, address) > 0 && !vacated_.contains(address) &&
         std::ranges::none_of(
             peers_, [&](const auto& peer) { return peer.second.peer_address == address; });
}

// A recovered node in a member's place has replaced this cluster, even if this one still has a
// majority: a partition looks like a loss from the other side. Anywhere else it may be a copy.
void ClusterJoin::OnRecoveredPeer(const Hello& peer, const std::string& called) {
  if (peer.self.node != hello_.self.node && IsCurrentAddress(peer.self.node, called)) {
    return Fail(LeftBehind(peer));
  }
  NoteRefusal(MayBeLeftBehind(peer));
}

// A known node that names a new address has moved, unless it still runs at the former one, or
// its directory is older than the one that ran there.
absl::Status ClusterJoin::CheckIsOnlyProcess(const Hello& peer, const std::string& called) {
  const auto known = peers_.find(peer.self.node);
  // CheckPeer judges a node with another disk.
  if (known == peers_.end() || known->second.incarnation != peer.self.incarnation) {
    return absl::OkStatus();
  }
  const std::string& address = known->second.peer_address;
  if (address == peer.self.peer_address || address == called) return absl::OkStatus();
  if (!listener_.IsConnected(peer.self.node)) return CheckIsNotOutdated(peer, address);
  disputed_.insert(address);
  const std::string name = "node " + ToString(peer.self.node);
  // The connection may be dead, or lead to the very process under another of its addresses.
  if (!answers_.contains(address)) {
    return absl::UnavailableError(name + " is still connected at " + address);
  }
  return absl::AlreadyExistsError(name + " already runs at " + address + ", so the one at " +
                                  peer.self.peer_address + " has a copy of its data directory");
}

absl::Status ClusterJoin::CheckIsNotOutdated(const Hello& peer, const std::string& former) const {
  const NodeId node = peer.self.node;
  if (!rollback_.IsOutdated(node, peer.progress)) return absl::OkStatus();
  // It may have gone back, caught up and moved, all while this node was away.
  if (rollback_.Admits(node, peer.progress) &&
      listener_.ListedAddresses()[node] == peer.self.peer_address) {
    return absl::OkStatus();
  }
  return absl::AlreadyExistsError(
      "the data directory at " + peer.self.peer_address + " is an outdated copy: node " +
      ToString(node) + " has written more at " + former +
      ". If that directory is lost, add a node under a new node id, or see \"A node went back in "
      "time\" in docs/disk-failures.md");
}

// Members call the addresses that their cluster once had, where the empty nodes of another cluster
// may be starting. So an empty node listens only to the callers that it was told to join.
bool ClusterJoin::ConcernsEmptyNode(const Hello& caller) const {
  if (std::ranges::count(hello_.join, caller.self.peer_address) > 0) return true;
  const auto self = std::ranges::find(caller.initial_members, hello_.self.node, &NodeAddress::node);
  if (self == caller.initial_members.end()) return false;
  if (self->incarnation == hello_.self.incarnation) return true;
  // This may be that initial node without its disk. Alone, it has nobody else to tell it so.
  const bool is_expected = std::ranges::count(caller.others, hello_.self.peer_address) > 0 ||
                           std::ranges::count(caller.others, self->peer_address) > 0;
  return is_expected && (hello_.initial_nodes == 1 || !refusals_.empty());
}

absl::StatusOr<Hello> ClusterJoin::OnExchange(const Hello& peer) {
  // Across a recovery the hellos still travel, so that the node that was left behind learns of it.
  const ClusterId ours = dir_.identity().cluster;
  if (IsRecoveredFrom(peer.cluster, ours)) {
    // Any recovered copy calls the nodes that its directory names, so a call proves nothing.
    NoteRefusal(MayBeLeftBehind(peer));
    return LocalHello();
  }
  if (IsRecoveredFrom(ours, peer.cluster)) {
    // Lost nodes of an older release stay up and refuse this one, which is right all the same.
    was_accepted_ = true;
  } else {
    if (joined() && !peer.cluster.is_none() && peer.cluster != ours &&
        std::ranges::count(peer.others, hello_.self.peer_address) > 0) {
      is_expected_by_stranger_ = true;
    }
    FLOTILLA_RETURN_IF_ERROR(CheckPeer(peer));
    if (!joined() && !ConcernsEmptyNode(peer)) return LocalHello();
    FLOTILLA_RETURN_IF_ERROR(CheckIsOnlyProcess(peer, /*called=*/""));
  }
  Learn(peer, /*called=*/"");
  return LocalHello();
}

}  // namespace flotilla::node
