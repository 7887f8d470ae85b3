// Compares a replica's log with those of the other members (decision 55). Two members that have
// committed different entries ignore each other, and each asks the other's leader to replace it.
// Only the leader that has a majority can do so. Neither stops before that, because it cannot tell
// which side is the larger one.
#ifndef FLOTILLA_NODE_REPLICA_MEMBERS_HISTORY_CHECK_H_
#define FLOTILLA_NODE_REPLICA_MEMBERS_HISTORY_CHECK_H_

#include <map>
#include <span>

#include "node/peer/envelope.h"
#include "node/replica/shared/replica_shared.h"

namespace flotilla::node {

class HistoryCheck {
 public:
  explicit HistoryCheck(ReplicaShared& shared) : shared_(shared), context_(shared.context) {}

  // Call before the entries go to the log, so that the stored history never lags behind it.
  void OnAppend(std::span<const raft::Entry> entries);
  // Sends a message of the core, behind a HistoryReport if the receiver needs one.
  void Send(const raft::Message& message);

  void OnReport(const HistoryReport& report);
  // Whether the core may have the message.
  bool Admits(const raft::Message& message);
  // Whether the snapshot at `index` has all that this replica has committed, as far as both
  // histories tell.
  bool Admits(const SnapshotOffer& offer, LogIndex index);

  // A member that contradicts this replica now, or none.
  NodeId contradicted_by() const;
  // The same for any time, and for former members too.
  bool has_met_contradiction() const { return !contradictions_.empty(); }
  // Whether a leader has said that this replica has committed entries beyond its log. The histories
  // need not show that.
  bool was_ahead_of_leader() const { return was_ahead_of_leader_; }

 private:
  struct Contradiction {
    NodeId node;
    MonoTime until;
  };

  bool IsEnabled() const { return context_.node.cluster_version >= kv::kVersionWithKeptReplicas; }
  bool IsContradictedBy(const raft::Member& member) const;
  bool IsAhead(const raft::Member& follower) const;
  Agreement Judge(const HistoryReport& report) const;
  void Note(const raft::Member& member, Agreement agreement);

  ReplicaShared& shared_;
  ReplicaContext& context_;
  std::map<ReplicaId, Contradiction> contradictions_;
  // The followers that have committed entries beyond this leader's log, and in which term.
  std::map<ReplicaId, Term> ahead_;
  bool was_ahead_of_leader_ = false;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_MEMBERS_HISTORY_CHECK_H_
