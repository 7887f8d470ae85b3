#include "node/replica/members/replica_membership.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/status_macros.h"
#include "node/api/errors.h"
#include "raft/quorum.h"

namespace flotilla::node {

namespace {

// Raft checks that a majority of the remaining voters answers, but heartbeats need no disk.
absl::Status CheckDisksAfter(const raft::ConfigurationChange& change,
                             const raft::RaftStatus& status, const DiskHealth& disks) {
  size_t voters = change.add_voters.size();
  size_t stalled = 0;
  for (const raft::Member& voter : status.configuration.voters) {
    if (std::ranges::count(change.remove, voter.node) > 0) continue;
    ++voters;
    if (disks.IsStalledOn(voter.node)) ++stalled;
  }
  if (stalled == 0 || 2 * stalled < voters) return absl::OkStatus();
  return absl::UnavailableError("too few of the remaining voters have a disk that responds");
}

// A removed voter deletes its state, which the damaged ones may need. Whoever does not answer may
// go: its replacement is what the shard needs then.
absl::Status CheckStatesAfter(const raft::ConfigurationChange& change,
                              const raft::RaftStatus& status) {
  const auto is_removed = [&](NodeId node) { return std::ranges::count(change.remove, node) > 0; };
  bool removes_state = is_removed(status.self.node);
  size_t voters = change.add_voters.size() + (removes_state ? 0 : 1);
  size_t damaged = 0;
  for (const raft::PeerProgress& peer : status.peers) {
    if (!peer.is_voter) continue;
    if (is_removed(peer.member.node)) {
      removes_state |= peer.recently_active && !peer.lacks_state;
    } else {
      ++voters;
      if (peer.lacks_state) ++damaged;
    }
  }
  if (!removes_state || damaged == 0 || 2 * damaged < voters) return absl::OkStatus();
  return absl::UnavailableError("too many of the remaining voters are being repaired");
}

// A member stops applying at a split until it has created the child, which may need a flush. As the
// leader it would answer nothing meanwhile.
bool HasFinishedSplit(const raft::PeerProgress& peer, const kv::AppliedState& leader) {
  return !leader.last_split.has_value() || peer.applied > leader.last_split->index;
}

}  // namespace

void ReplicaMembership::Change(const raft::ConfigurationChange& change,
                               absl::AnyInvocable<void(absl::Status)> done) {
  if (!shared_.failure().ok()) {
    done(Annotate(shared_.failure(), "the replica failed"));
    return;
  }
  if (!shared_.IsLeader()) {
    done(shared_.NotTheLeader());
    return;
  }
  const absl::StatusOr<raft::Position> position = Propose(change);
  if (!position.ok()) {
    done(position.status());
    return;
  }
  waiters_.push_back({*position, std::move(done)});
  shared_.RequestTurn();
}

// A new member is tied to the disk that its node has now; a new voter must be able to vote.
absl::StatusOr<raft::Position> ReplicaMembership::Propose(raft::ConfigurationChange change) {
  for (const NodeId node : change.add_learners) {
    const Incarnation incarnation = context_.host.IncarnationOf(node);
    if (incarnation.is_none()) {
      return absl::FailedPreconditionError("node " + ToString(node) +
                                           " is not known here: start it first, with this "
                                           "cluster's nodes in its join list");
    }
    change.incarnations[node] = incarnation;
  }
  const raft::RaftStatus status = shared_.core.Status();
  for (const raft::Member& learner : status.configuration.learners) {
    const bool promoted = std::find(change.add_voters.begin(), change.add_voters.end(),
                                    learner.node) != change.add_voters.end();
    if (promoted && !KeepsUp(status, learner)) {
      return absl::UnavailableError("node " + ToString(learner.node) +
                                    " has not caught up yet, or does not answer: as a voter "
                                    "it would hold up every write");
    }
  }
  FLOTILLA_RETURN_IF_ERROR(CheckDisksAfter(change, status, context_.node.disk_health));
  FLOTILLA_RETURN_IF_ERROR(CheckStatesAfter(change, status));
  return shared_.core.ProposeConfiguration(change);
}

void ReplicaMembership::TransferLeadership(NodeId target,
                                           absl::AnyInvocable<void(absl::Status)> done) {
  if (!shared_.failure().ok()) {
    done(Annotate(shared_.failure(), "the replica failed"));
  } else if (context_.node.disk_health.IsStalledOn(target)) {
    done(absl::UnavailableError("the disk of node " + ToString(target) + " does not respond"));
  } else if (context_.node.avoided_peers.contains(target)) {
    done(absl::UnavailableError("the link to node " + ToString(target) + " drops large messages"));
  } else {
    done(shared_.IsLeader() ? shared_.core.TransferLeadership(target) : shared_.NotTheLeader());
  }
  shared_.RequestTurn();
}

void ReplicaMembership::GiveUpLeadership() {
  if (!shared_.IsLeader() || IsHandingOver()) return;
  const raft::RaftStatus status = shared_.core.Status();
  const auto rank = [this](const raft::PeerProgress& peer) {
    return std::pair(HasFinishedSplit(peer, shared_.applied), peer.match);
  };
  const raft::PeerProgress* best = nullptr;
  for (const raft::PeerProgress& peer : status.peers) {
    if (peer.lacks_state || context_.node.disk_health.IsStalledOn(peer.member.node)) continue;
    if (context_.node.avoided_peers.contains(peer.member.node)) continue;
    const bool candidate = peer.is_voter && peer.recently_active && peer.member != shared_.self;
    if (candidate && (best == nullptr || rank(peer) > rank(*best))) best = &peer;
  }
  if (best == nullptr) return;
  if (!shared_.core.TransferLeadership(best->member.node).ok()) return;
  context_.env.logger.Info("leadership_given_up",
                           {{"shard", shared_.shard}, {"to", best->member.node}});
  shared_.RequestTurn();
}

void ReplicaMembership::Obey(const ChangeMembers& members) {
  const raft::RaftStatus status = shared_.core.Status();
  // A configuration that is set anew keeps its members, so only the index tells it apart.
  const bool settled =
      status.configuration_index <= shared_.applied.index && !status.configuration.IsJoint();
  if (!settled || members.configuration != shared_.applied.configuration_index) return;
  raft::ConfigurationChange change;
  change.set_anew = members.NamesNobody();
  if (!members.add_learner.is_none()) change.add_learners = {members.add_learner};
  if (!members.promote.is_none()) change.add_voters = {members.promote};
  if (!members.remove.is_none()) change.remove = {members.remove};
  Change(change, [](const absl::Status&) {});
}

void ReplicaMembership::Obey(const HandOver& hand_over) {
  const raft::RaftStatus status = shared_.core.Status();
  const bool under_way = !status.transfer_target.node.is_none();
  if (hand_over.term != status.term || under_way) return;
  // The metadata shard may name a node that has just died. A transfer blocks writes until it is
  // given up, and the order would be repeated.
  const auto ready = [&](const raft::PeerProgress& peer) {
    // While the leader has not finished the split either, waiting for the peer gains nothing.
    return peer.member.node == hand_over.to && KeepsUp(status, peer.member) &&
           (HasFinishedSplit(peer, shared_.applied) || shared_.applied.StandsAtSplit());
  };
  if (std::ranges::none_of(status.peers, ready)) return;
  TransferLeadership(hand_over.to, [](const absl::Status&) {});
}

// A change is through when the joint configuration that began it has been left again.
void ReplicaMembership::SettleWaiters() {
  if (waiters_.empty() || shared_.applied.configuration.IsJoint()) return;
  std::vector<Waiter> waiters = std::exchange(waiters_, {});
  for (Waiter& waiter : waiters) {
    if (waiter.position.index > shared_.applied.index) {
      waiters_.push_back(std::move(waiter));
    } else {
      waiter.done(absl::OkStatus());
    }
  }
}

void ReplicaMembership::OnRoleChange(const raft::RoleChange& change) {
  AbortWaiters(change);
  if (change.role != raft::Role::kLeader) repairs_.Forget();
}

// Later leaders carry on or drop the changes of an earlier term, and this replica may never hear
// which. Only callers of a committed change keep waiting: a leader that has removed itself steps
// down before it applies that.
void ReplicaMembership::AbortWaiters(const raft::RoleChange& change) {
  if (waiters_.empty()) return;
  const raft::RaftStatus status = shared_.core.Status();
  const bool settled = status.configuration_committed && !status.configuration.IsJoint();
  for (Waiter& waiter : std::exchange(waiters_, {})) {
    const raft::Position& position = waiter.position;
    const bool still_leads = change.role == raft::Role::kLeader && position.term == change.term;
    const bool through = settled && position.index <= status.commit &&
                         shared_.core.TermAt(position.index) == position.term;
    if (still_leads || through) {
      waiters_.push_back(std::move(waiter));
    } else {
      waiter.done(
          absl::AbortedError("leadership changed during the change: look what became of it before "
                             "trying again"));
    }
  }
}

void ReplicaMembership::FailAll(const absl::Status& why) {
  for (Waiter& waiter : std::exchange(waiters_, {})) waiter.done(why);
}

std::optional<MembershipAnswer> ReplicaMembership::Of(const raft::Member& member) const {
  // Only the state knows what is committed, and from which split the shard stems.
  if (shared_.IsDamaged()) return std::nullopt;
  MembershipAnswer answer{
      .group = shared_.shard, .member = member, .incarnation = {}, .log = shared_.Committed()};
  if (const std::vector<kv::ShardOrigin>& origins = shared_.applied.origins; !origins.empty()) {
    answer.origin = origins.front();
    answer.earlier_origins.assign(origins.begin() + 1, origins.end());
  }
  // Whoever was addressed was added by a committed entry (raft/roles/leader_membership.cc).
  const raft::Configuration& active = shared_.core.configuration();
  if (active.IsMember(member.replica)) {
    const auto known = active.incarnations.find(member.node);
    if (known == active.incarnations.end()) return std::nullopt;
    answer.incarnation = known->second;
    return answer;
  }
  const raft::Configuration& committed = shared_.applied.configuration;
  const bool removed =
      !committed.IsMember(member.replica) && member.replica < committed.next_replica_id;
  return removed ? std::optional(answer) : std::nullopt;
}

bool ReplicaMembership::CanSpare(const raft::Member& member, LogIndex index) const {
  if (!shared_.IsLeader() || !context_.RepairsInPlace()) return false;
  const raft::RaftStatus status = shared_.core.Status();
  return raft::IsQuorum(status.configuration, [&](ReplicaId voter) {
    const auto has_applied = [&](const raft::PeerProgress& peer) {
      return peer.member.replica == voter && peer.recently_active && !peer.lacks_state &&
             peer.applied >= index;
    };
    return voter != member.replica &&
           (voter == shared_.self.replica || std::ranges::any_of(status.peers, has_applied));
  });
}

bool ReplicaMembership::MayHaveLastRowsOfChild(const raft::Member& member) const {
  const auto& split = shared_.applied.last_split;
  if (!split.has_value() || !context_.host.HasFailed(split->child.shard)) return false;
  return std::ranges::any_of(shared_.core.Status().peers, [&](const raft::PeerProgress& peer) {
    return peer.member == member && peer.is_voter && !peer.lacks_state &&
           !HasFinishedSplit(peer, shared_.applied);
  });
}

// A snapshot may be older than the change that added this replica. Its configuration lacks the id
// as well, and next_replica_id tells the two cases apart.
bool ReplicaMembership::IsRemoved() const {
  const raft::Configuration& active = shared_.core.configuration();
  return active == shared_.applied.configuration && !active.IsMember(shared_.self.replica) &&
         shared_.self.replica < active.next_replica_id;
}

void ReplicaMembership::OnRepairRequest(const RepairRequest& request) {
  if (!shared_.IsLeader()) return;
  const std::optional<MembershipAnswer> known = Of(request.failed);
  const bool removed = known.has_value() && known->incarnation.is_none();
  if (!removed) {
    repairs_.Requested(request.failed, shared_.Now());
  } else if (!shared_.core.configuration().IsReturning(request.failed.node)) {
    context_.outbox.Add(request.failed.node, *known);
    shared_.RequestTurn();
  }
}

void ReplicaMembership::ContinueRepairs() {
  if (shared_.phase.holds_snapshot() || !shared_.IsLeader()) return;
  if (repairs_.empty() && shared_.core.configuration().returning.empty()) return;
  const std::optional<raft::ConfigurationChange> step =
      repairs_.NextStep(shared_.core.Status(), shared_.Now());
  if (!step.has_value()) return;
  const absl::StatusOr<raft::Position> position = Propose(*step);
  context_.env.logger.Info("replica_repair_step", {{"shard", shared_.shard},
                                                   {"removes", step->remove.size()},
                                                   {"adds", step->add_learners.size()},
                                                   {"promotes", step->add_voters.size()},
                                                   {"accepted", position.ok()}});
}

}  // namespace flotilla::node
