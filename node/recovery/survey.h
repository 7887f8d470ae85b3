// What a recovery knows of a stopped node: positions and members, and neither keys nor values. A
// survey can travel as a file, so that every surviving machine makes the same plan.
#ifndef FLOTILLA_NODE_RECOVERY_SURVEY_H_
#define FLOTILLA_NODE_RECOVERY_SURVEY_H_

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/ids.h"
#include "raft/types.h"
#include "sharding/shard_claim.h"

namespace flotilla::node {

// The version of the format that is written only if some replica has a `true_end`.
inline constexpr uint8_t kSurveyWithAssembly = 2;

// A state that a replica can reach by replaying its log: at a split, or at the log's end.
struct ReachableState {
  // All rows of this slot range are in the state. At a split it is the slot range before the cut.
  sharding::ShardDescriptor descriptor;
  LogIndex last;
  LogIndex committed;  // as far as the replica knew; at most `last`
  // Every write that was acknowledged before this time is in the state. Zero if none is known.
  WallTime committed_time{};
  uint64_t commands_beyond = 0;  // in the entries after `committed`
  bool is_assembled = false;     // from the rows of damaged replicas (assembly.h)
  bool has_loss = false;         // none of those has some rows that it needs

  static void Fields(auto& self, auto& codec) {
    codec(self.descriptor, self.last, self.committed, self.committed_time, self.commands_beyond);
    if (codec.Since(kSurveyWithAssembly)) codec.Flags(self.is_assembled, self.has_loss);
  }
  friend bool operator==(const ReachableState&, const ReachableState&) = default;
};

struct LogEnd {
  Term term;
  LogIndex index;

  static void Fields(auto& self, auto& codec) { codec(self.term, self.index); }
  friend auto operator<=>(const LogEnd&, const LogEnd&) = default;
};

struct ReplicaSurvey {
  ReplicaId replica;
  std::string damage;  // why it cannot vote; empty if it can
  // Of a damaged replica that is not suspect, and so knows all entries that it has acknowledged.
  // `last` is earlier if one of them is unreadable.
  std::optional<LogEnd> true_end;
  Term term;
  Term last_term;
  LogIndex last;
  raft::Configuration configuration;  // the newest in its log
  bool configuration_is_committed = false;
  bool may_campaign = false;  // it is a voter there, or in the newest committed one
  // Oldest first. Empty if it awaits a snapshot, or its state is damaged and was not assembled.
  std::vector<ReachableState> states;
  // The children that it will make when it runs again.
  std::vector<ShardId> owed_children;

  static void Fields(auto& self, auto& codec);
  friend bool operator==(const ReplicaSurvey&, const ReplicaSurvey&) = default;
};

struct NodeSurvey {
  NodeId node;
  Incarnation incarnation;
  ClusterId cluster;
  uint32_t bootstrap_shards = 0;
  std::map<ShardId, ReplicaSurvey> replicas;
  std::map<ShardId, ReplicaId> lowest_allowed;  // the tombstones
  // Shards that exist according to a committed split or the metadata shard. Each claim was true
  // once.
  std::vector<sharding::ShardClaim> mentioned;

  static void Fields(auto& self, auto& codec) {
    codec(self.node, self.incarnation, self.cluster, self.bootstrap_shards);
    codec.Require(self.bootstrap_shards > 0 && self.bootstrap_shards <= sharding::kSlotCount);
    codec(self.replicas, self.lowest_allowed, self.mentioned);
  }
  friend bool operator==(const NodeSurvey&, const NodeSurvey&) = default;
};

std::string EncodeSurveys(std::span<const NodeSurvey> surveys);
// kDataLoss for damaged or foreign bytes, kUnimplemented for a newer format.
absl::StatusOr<std::vector<NodeSurvey>> DecodeSurveys(std::string_view bytes);

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_RECOVERY_SURVEY_H_
