#include "node/recovery/survivors.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include "raft/quorum.h"

namespace flotilla::node {

Survivors::Survivors(std::span<const NodeSurvey> surveys) {
  for (const NodeSurvey& survey : surveys) nodes_[survey.node] = &survey;
  for (const auto& [node, survey] : nodes_) {
    for (const auto& [shard, replica] : survey->replicas) {
      if (replica.states.empty()) continue;
      // The shard's own leader repairs such a replica.
      if (replica.states.back().is_assembled && CanElect(shard)) continue;
      readable_.emplace(shard, SurvivingReplica{node, &replica});
      SurvivingReplica& best = most_advanced_[shard];
      // Among equals, the one that knows most to be committed leaves the least in doubt.
      const auto rank = [](const ReplicaSurvey& one) {
        return std::tuple(RankOf(one, one.states.back()), one.states.back().committed);
      };
      if (best.survey == nullptr || rank(replica) > rank(*best.survey)) best = {node, &replica};
    }
  }
}

std::optional<LogEnd> Survivors::EndOfVoter(ShardId shard, const raft::Configuration& configuration,
                                            ReplicaId id, bool needs_tables) const {
  const std::vector<raft::Member> members = configuration.AllMembers();
  const NodeId node = std::ranges::find(members, id, &raft::Member::replica)->node;
  if (!Includes(node)) return std::nullopt;
  const NodeSurvey& survey = *nodes_.at(node);
  const auto disk = configuration.incarnations.find(node);
  if (disk != configuration.incarnations.end() && disk->second != survey.incarnation) {
    return std::nullopt;
  }
  if (const auto found = survey.replicas.find(shard); found != survey.replicas.end()) {
    const ReplicaSurvey& replica = found->second;
    if (replica.replica == id && !needs_tables && !replica.damage.empty()) return replica.true_end;
    if (replica.replica != id || !replica.damage.empty()) return std::nullopt;
    return EndOf(replica);
  }
  const auto tombstone = survey.lowest_allowed.find(shard);
  if (tombstone != survey.lowest_allowed.end() && id < tombstone->second) return std::nullopt;
  // The node has yet to make its replica, as of a new child, and will then vote.
  return LogEnd{};
}

bool Survivors::CanElect(ShardId shard) const {
  return std::ranges::any_of(nodes_, [&](const auto& node) {
    const auto found = node.second->replicas.find(shard);
    if (found == node.second->replicas.end()) return false;
    const ReplicaSurvey& candidate = found->second;
    if (!candidate.damage.empty() || !candidate.may_campaign) return false;
    return raft::IsQuorum(candidate.configuration, [&](ReplicaId id) {
      const std::optional<LogEnd> end = EndOfVoter(shard, candidate.configuration, id);
      return end.has_value() && *end <= EndOf(candidate);
    });
  });
}

bool Survivors::HaveMajority(ShardId shard, const raft::Configuration& configuration) const {
  return raft::IsQuorum(configuration, [&](ReplicaId id) {
    return EndOfVoter(shard, configuration, id).has_value();
  });
}

bool Survivors::HoldEveryCommit(ShardId shard) const {
  const ReplicaSurvey& best = *most_advanced_.at(shard).survey;
  // Under an uncommitted configuration, a majority of the one before may have gone on.
  return best.configuration_is_committed && !raft::IsQuorum(best.configuration, [&](ReplicaId id) {
           const auto end = EndOfVoter(shard, best.configuration, id, /*needs_tables=*/false);
           return !end.has_value() || *end > EndOf(best);
         });
}

}  // namespace flotilla::node
