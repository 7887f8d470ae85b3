// Compares a replica's log with those of the other members (decision 55). Two members that have
// committed different entries ignore each other. One that has no leader asks the other side's
// leader to replace it, which that can do only with a majority. If each side has a majority of the
// members that it knows, the order of their histories decides which one gives way.
#ifndef FLOTILLA_NODE_REPLICA_MEMBERS_HISTORY_CHECK_H_
#define FLOTILLA_NODE_REPLICA_MEMBERS_HISTORY_CHECK_H_

#include <map>
#include <span>
#include <utility>

#include "node/peer/envelope.h"
#include "node/replica/shared/replica_shared.h"

namespace flotilla::node {

class HistoryCheck {
 public:
  explicit HistoryCheck(ReplicaShared& shared)
      : shared_(shared), context_(shared.context), had_leader_at_(shared.Now()) {}

  void Tick();
  // Its own side gets the time for an election with that peer, before the replica gives way.
  void OnPeerConnected() { had_leader_at_ = shared_.Now(); }

  // Call before the entries go to the log, so that the stored history never lags behind it.
  void OnAppend(std::span<const raft::Entry> entries);
  // Sends a message of the core, behind a HistoryReport if the receiver needs one.
  void Send(const raft::Message& message);
  // Sends a report ahead of a MembershipQuestion, because the peer may not know this replica.
  void Introduce(NodeId peer);

  void OnReport(const HistoryReport& report);
  // Whether the core may have the message.
  bool Admits(const raft::Message& message);
  // Whether the snapshot at `index` has all that this replica has committed, as far as both
  // histories tell.
  bool Admits(const SnapshotOffer& offer, LogIndex index);

  // For longer than an election takes.
  bool HasBeenLeaderless() const;
  // Whether this replica should give way to a side that has a leader and this other history.
  bool GivesWayTo(const LogHistory& other) const;
  bool IsContradictedBy(const raft::Member& member) const;

  // A node whose replica contradicts this one now, or none.
  NodeId contradicted_by() const;
  // Whether one ever has.
  bool has_met_contradiction() const { return !contradictions_.empty(); }
  // Whether a leader has said that this replica has committed entries beyond its log. The histories
  // need not show that.
  bool was_ahead_of_leader() const { return was_ahead_of_leader_; }

 private:
  struct Contradiction {
    MonoTime until;
    LogHistory history;  // the other's, as last reported
  };

  bool IsEnabled() const { return context_.node.cluster_version >= kv::kVersionWithKeptReplicas; }
  // Unlike ReplicaShared::IsLeader, this includes a leader without state.
  bool CoreLeads() const { return shared_.core.role() == raft::Role::kLeader; }
  bool IsAhead(const raft::Member& follower) const;
  HistoryReport ReportTo(const raft::Member& member) const;
  Agreement Judge(const HistoryReport& report) const;
  Contradiction& Note(const raft::Member& member);

  ReplicaShared& shared_;
  ReplicaContext& context_;
  // The two sides may have given the same replica id to different nodes.
  std::map<std::pair<NodeId, ReplicaId>, Contradiction> contradictions_;
  // The last tick at which it had a leader, its start, or the last new connection.
  MonoTime had_leader_at_;
  // The followers that have committed entries beyond this leader's log, and in which term.
  std::map<ReplicaId, Term> ahead_;
  bool was_ahead_of_leader_ = false;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_MEMBERS_HISTORY_CHECK_H_
