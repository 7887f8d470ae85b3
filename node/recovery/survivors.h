// Raft's questions about a shard, answered from the surveys of all surviving nodes. Pure.
#ifndef FLOTILLA_NODE_RECOVERY_SURVIVORS_H_
#define FLOTILLA_NODE_RECOVERY_SURVIVORS_H_

#include <map>
#include <optional>
#include <span>
#include <tuple>

#include "node/recovery/survey.h"

namespace flotilla::node {

struct SurvivingReplica {
  NodeId node;
  const ReplicaSurvey* survey = nullptr;
};

class Survivors {
 public:
  // Orders the states of one shard's replicas. One that has all its rows goes first, and then the
  // end of the log decides, as in an election. Among equal logs a suspect replica goes last, since
  // it may have wrong rows.
  using Rank = std::tuple<bool, Term, LogIndex, bool, bool>;
  static Rank RankOf(const ReplicaSurvey& replica, const ReachableState& state) {
    return {!state.has_loss, replica.last_term, state.last, replica.damage.empty(),
            replica.true_end.has_value()};
  }

  // The surveys are of different nodes, and outlive this object.
  explicit Survivors(std::span<const NodeSurvey> surveys);

  bool Includes(NodeId node) const { return nodes_.contains(node); }
  // Of every shard with a readable state: the replica whose log would win an election among them.
  const std::map<ShardId, SurvivingReplica>& most_advanced() const { return most_advanced_; }

  // All replicas with a readable state, however far they lag.
  const std::multimap<ShardId, SurvivingReplica>& readable() const { return readable_; }

  // Whether some survivor can win an election. Such a shard needs no help, and must get none: the
  // winner and a forced leader would both lead.
  bool CanElect(ShardId shard) const;
  // Whether a majority of these members can vote in the shard, once they have made their replicas.
  bool HaveMajority(ShardId shard, const raft::Configuration& configuration) const;
  // Whether every majority includes a survivor with a sound log that the most advanced one is not
  // behind, so that it has every committed entry. Precondition: the shard is in most_advanced().
  bool HoldEveryCommit(ShardId shard) const;

 private:
  static LogEnd EndOf(const ReplicaSurvey& replica) { return {replica.last_term, replica.last}; }
  // nullopt if the member has lost its log, or its tables if those are needed.
  std::optional<LogEnd> EndOfVoter(ShardId shard, const raft::Configuration& configuration,
                                   ReplicaId id, bool needs_tables = true) const;

  std::map<NodeId, const NodeSurvey*> nodes_;
  std::map<ShardId, SurvivingReplica> most_advanced_;
  std::multimap<ShardId, SurvivingReplica> readable_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_RECOVERY_SURVIVORS_H_
