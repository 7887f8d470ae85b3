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
  // Orders the states of one shard's replicas: by the end of the log, as an election does. Among
  // equal logs a sound replica goes first, since a damaged one may have wrong rows.
  using Rank = std::tuple<Term, LogIndex, bool>;
  static Rank RankOf(const ReplicaSurvey& replica, LogIndex last) {
    return {replica.last_term, last, replica.damage.empty()};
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
  // Whether every majority includes an undamaged survivor, so that the most advanced one has every
  // committed entry. Precondition: the shard is in most_advanced().
  bool HoldEveryCommit(ShardId shard) const;

 private:
  struct LogEnd {
    Term term;
    LogIndex index;

    friend auto operator<=>(const LogEnd&, const LogEnd&) = default;
  };
  static LogEnd EndOf(const ReplicaSurvey& replica) { return {replica.last_term, replica.last}; }
  // nullopt if the member will never vote again.
  std::optional<LogEnd> EndOfVoter(ShardId shard, const raft::Configuration& configuration,
                                   ReplicaId id) const;

  std::map<NodeId, const NodeSurvey*> nodes_;
  std::map<ShardId, SurvivingReplica> most_advanced_;
  std::multimap<ShardId, SurvivingReplica> readable_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_RECOVERY_SURVIVORS_H_
