// How a node learns from its peers that a group has added or removed it.
#include <algorithm>
#include <utility>
#include <vector>

#include "base/limit.h"
#include "kv/metadata/metadata.h"
#include "node/replica_table.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(size_t, kPeersAskedAtOnce, 16, 2);

std::optional<MembershipAnswer> AnswerOf(const Replica& replica, const raft::Member& member) {
  // A child asks about its parent's history with no replica id.
  const bool is_contradicted = replica.history_check().IsContradictedBy(member);
  // Another history counts only if it has a leader. Otherwise both sides could give way.
  if ((is_contradicted || member.replica.is_none()) && !replica.HasLeader()) return std::nullopt;
  if (is_contradicted && std::ranges::count(replica.configuration().AllMembers(), member) == 0) {
    // It was added in a history that the group lacks, so no committed entry will ever remove it.
    return MembershipAnswer{
        .group = replica.shard(), .member = member, .incarnation = {}, .log = replica.Committed()};
  }
  return replica.membership().Of(member);
}

}  // namespace

void ReplicaTable::DeliverRaft(NodeId from, raft::Message message) {
  // The message must come from the node that it names, and be meant for this one.
  if (message.from.node != from || message.to.node != context_.options.node) return;
  const ShardId shard = message.group;
  const ReplicaId target = message.to.replica;
  if (Replica* replica = Find(shard)) {
    if (target == replica->self().replica) {
      // A removed member that campaigns has missed its removal.
      const bool campaigns = std::holds_alternative<raft::VoteRequest>(message.body);
      if (const auto known = campaigns ? AnswerOf(*replica, message.from) : std::nullopt;
          known.has_value() && known->incarnation.is_none()) {
        context_.Send(from, *known);
      }
      replica->Receive(std::move(message));
      return;
    }
  }
  // A leader that still counts on a removed replica lacks the history in which it was removed. Any
  // other leader ignores the request.
  if (std::holds_alternative<raft::Heartbeat>(message.body) && WasRemoved(shard, target) &&
      context_.node.cluster_version >= kv::kVersionWithKeptReplicas) {
    context_.Send(from, RepairRequest{.group = shard, .failed = message.to});
  }
  // Only a committed entry makes a member, and only for the disk that this node had then.
  if (MayBecome(shard, target)) {
    context_.Send(from, MembershipQuestion{.group = shard, .member = message.to});
  }
}

// Whether a replica under this id could begin its life here.
bool ReplicaTable::MayBecome(ShardId shard, ReplicaId replica) const {
  if (context_.node.phase != NodePhase::kServing || replica.is_none() ||
      starting_.contains(shard)) {
    return false;
  }
  // An initial node's replica is written by this node itself, not because a message asks for it.
  const Identity& identity = context_.dir.identity();
  if (replica.value() <= InitialNodesOf(shard, identity).members.size()) return false;
  if (WasRemoved(shard, replica)) return false;
  const auto failed = failed_.find(shard);
  if (failed != failed_.end() && replica <= failed->second.replica) return false;
  const Replica* running = Find(shard);
  return running == nullptr || replica > running->self().replica;
}

void ReplicaTable::OnMembershipQuestion(NodeId from, const MembershipQuestion& question) {
  const Replica* replica = Find(question.group);
  if (replica == nullptr || question.member.node != from) return;
  if (const auto answer = AnswerOf(*replica, question.member)) context_.Send(from, *answer);
}

void ReplicaTable::OnMembershipAnswer(const MembershipAnswer& answer) {
  const auto [node, replica] = answer.member;
  if (node != context_.options.node) return;
  if (replica.is_none()) {
    // If this node's replica of the parent is on the child's side, the two go together or not at
    // all.
    if (CommittedHere(answer.group).Compare(answer.log) == Agreement::kDifferent) return;
    return KeepChildrenThatGroupLacks(answer);
  }
  // The child may depend on this replica's state. The node asks about the membership again later.
  const Replica* const running = Find(answer.group);
  const bool owes_child =
      running != nullptr && !running->HasFailed() && running->splitter().OwesChild();
  if (owes_child || keeping_.contains(answer.group)) return;
  if (answer.incarnation.is_none()) {
    // The successor of a failed replica may be on its way to the log, after the same check.
    const auto starting = starting_.find(answer.group);
    const bool is_replaced = starting != starting_.end() && starting->second == nullptr;
    if (Holds(answer.group, replica) && !is_replaced && MayDelete(answer)) {
      Remove(answer.group, replica);
    }
  } else if (answer.incarnation != context_.dir.identity().incarnation) {
    port_.fatal(absl::FailedPreconditionError(
        "node " + ToString(node) + " is a member of shard " + ToString(answer.group) +
        " with another data directory: mount that disk or correct --data-dir. If it is lost, add a "
        "node under a new node id"));
  } else if (MayBecome(answer.group, replica) && !IsAwaitedFromParent(answer) &&
             !IsOfAnotherParent(answer) && MayDelete(answer)) {
    // The group has removed the replica that runs, if one does, and added the node again.
    if (running != nullptr) Remove(answer.group, running->self().replica);
    CreateEmpty(answer.group, replica);
  }
}

// The parent's replica under the same id, which is still on its way to the split, will make this
// one out of its own state. An empty one now would need all of that sent by another node; and until
// then, the state here would be swept away as what the parent no longer owns.
bool ReplicaTable::IsAwaitedFromParent(const MembershipAnswer& answer) const {
  if (!answer.origin.has_value()) return false;
  const auto& [parent, split] = *answer.origin;
  if (starting_.contains(parent)) return true;
  const ReplicaId same = answer.member.replica;
  const auto failed = failed_.find(parent);
  if (failed != failed_.end())
    return failed->second.replica == same && IsTransient(failed->second.why);
  const Replica* replica = Find(parent);
  if (replica == nullptr || replica->self().replica != same) return false;
  return !replica->splitter().HasPassedSplit(split) && IsTransient(replica->failure());
}

// After a fork, both sides may have a leader and send each other nothing (decision 55).
bool ReplicaTable::MayHaveAnotherSide(const Replica& replica) const {
  if (!replica.history_check().contradicted_by().is_none()) return true;
  const sharding::MappedShard* const mapped = port_.map.FindShard(replica.shard());
  if (mapped == nullptr || mapped->claim.leader.node.is_none()) return false;
  return std::ranges::count(replica.configuration().AllMembers(), mapped->claim.leader.node,
                            &raft::Member::node) == 0;
}

// Asks the leader to replace unfit replicas, and whether leaderless ones were removed while they
// were away. The questions go to all peers, since the leader is unknown.
void ReplicaTable::AskAboutReplicas() {
  KeepChildrenThatOwnParentsLack();
  std::vector<NodeId> peers;
  for (const auto& [peer, since] : peers_.connected()) peers.push_back(peer);
  // After an outage all replicas are leaderless, so in a large cluster the peers take turns.
  const size_t asked = std::min(peers.size(), kPeersAskedAtOnce);
  const size_t first = std::exchange(next_peer_asked_, next_peer_asked_ + asked);
  const auto ask_about = [&](ShardId shard, const raft::Member& member, bool must_be_replaced) {
    if (must_be_replaced) {
      const RepairRequest request{.group = shard, .failed = member};
      for (const NodeId peer : peers) context_.outbox.Add(peer, request);
      return;
    }
    const MembershipQuestion question{.group = shard, .member = member};
    for (size_t i = 0; i < asked; ++i) {
      const NodeId peer = peers[(first + i) % peers.size()];
      if (Replica* const replica = Find(shard)) replica->history_check().Introduce(peer);
      context_.outbox.Add(peer, question);
    }
  };
  for (const auto& [shard, failed] : failed_) {
    if (!keeping_.contains(shard))
      ask_about(shard, {context_.options.node, failed.replica}, absl::IsDataLoss(failed.why));
  }
  for (const auto& [shard, replica] : running_) {
    // The map cannot show another side of the metadata shard, so its leader keeps looking for one.
    if (shard == kv::kMetadataShard && replica->IsLeader() && !peers.empty()) {
      replica->history_check().Introduce(peers[random_.Below(peers.size())]);
    }
    if (replica->HasLeader() && !MayHaveAnotherSide(*replica)) continue;
    ask_about(shard, replica->self(), replica->MustBeReplaced());
  }
  ForEachChild([&](const Child& child) {
    if (child.history.empty() || !child.has_been_leaderless) return;
    // It may stem from a split that its parent's group has lost.
    for (const kv::ShardOrigin& origin : child.origins) {
      ask_about(origin.parent, {context_.options.node, ReplicaId()}, /*must_be_replaced=*/false);
    }
  });
}

}  // namespace flotilla::node
