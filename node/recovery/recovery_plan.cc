#include "node/recovery/recovery_plan.h"

#include <algorithm>
#include <map>
#include <string>
#include <tuple>
#include <utility>

#include "base/coding.h"
#include "base/crc32c.h"
#include "base/status_macros.h"
#include "kv/metadata/metadata.h"
#include "node/recovery/survivors.h"
#include "node/replica/start/replica_start.h"
#include "node/state/recovery_marks.h"

namespace flotilla::node {

namespace {

using Fate = ShardPlan::Fate;
using sharding::ShardDescriptor;
using sharding::Slot;
using sharding::SlotRange;

// The leap of terms, replica ids and versions of slot ranges, which grow slowly.
constexpr uint64_t kSmallLeap = 1'000'000;
// The metadata shard may have promised the next few shard ids to splits.
constexpr uint64_t kShardIdLeap = 1'000;

struct Highest {
  void Raise(const sharding::ShardClaim& claim) {
    Raise(claim.descriptor);
    term = std::max(term, claim.leader.term);
    index = std::max(index, claim.configuration.index);
    for (const sharding::ReplicaPlace& place : claim.configuration.replicas) {
      replica = std::max(replica, place.replica);
    }
  }
  void Raise(const ReplicaSurvey& survey) {
    for (const ReachableState& state : survey.states) Raise(state.descriptor);
    term = std::max({term, survey.term, survey.last_term});
    index = std::max(index, survey.last);
    replica = std::max({replica, survey.replica, survey.configuration.next_replica_id});
  }
  void Raise(const ShardDescriptor& descriptor) {
    if (descriptor.shard == kv::kMetadataShard) return;
    shard = std::max(shard, descriptor.shard);
    version = std::max(version, descriptor.version);
  }

  ReplicaId replica;
  Term term;
  LogIndex index;
  uint64_t version = 1;
  ShardId shard = kv::kFirstNamedShard;
};

Highest HighestIn(std::span<const NodeSurvey> surveys) {
  Highest highest;
  for (const NodeSurvey& survey : surveys) {
    for (const auto& [shard, replica] : survey.replicas) highest.Raise(replica);
    for (const sharding::ShardClaim& claim : survey.mentioned) highest.Raise(claim);
    for (const auto& [shard, lowest] : survey.lowest_allowed) {
      highest.Raise(ShardDescriptor{.shard = shard, .slot_range = {}});
      highest.replica = std::max(highest.replica, lowest);
    }
  }
  return highest;
}

Slot Before(uint32_t slot) { return Slot{static_cast<uint16_t>(slot - 1)}; }

class Planner {
 public:
  explicit Planner(std::span<const NodeSurvey> surveys)
      : surveys_(surveys), survivors_(surveys), highest_(HighestIn(surveys)) {
    for (const NodeSurvey& survey : surveys) plan_.survivors.insert(survey.node);
    for (const auto& [shard, best] : survivors_.most_advanced()) {
      if (survivors_.CanElect(shard)) kept_.insert(shard);
    }
  }

  RecoveryPlan Plan() && {
    for (const ShardDescriptor& shard : DivideSlots()) Decide(shard);
    Decide({.shard = kv::kMetadataShard, .slot_range = {}});
    std::string nodes;
    for (const NodeId node : plan_.survivors) PutVarint(nodes, node.value());
    plan_.former_cluster = surveys_.front().cluster;
    plan_.cluster = RecoveredClusterId(plan_.former_cluster, static_cast<uint16_t>(Crc32c(nodes)));
    plan_.replica = ReplicaId(highest_.replica.value() + kSmallLeap);
    plan_.term = highest_.term + kSmallLeap;
    plan_.index = highest_.index + kRecoveryLeap;
    return std::move(plan_);
  }

 private:
  // A split leaves the first slot with the parent and only narrows its slot range. So a first slot
  // names a shard for life, and the narrowest known slot range is the newest.
  std::map<Slot, ShardDescriptor> KnownShards() const {
    std::map<Slot, ShardDescriptor> known;
    const auto learn = [&known](const ShardDescriptor& shard) {
      ShardDescriptor& there = known.try_emplace(shard.slot_range.first, shard).first->second;
      there.slot_range.last = std::min(there.slot_range.last, shard.slot_range.last);
    };
    for (const auto& [shard, best] : survivors_.most_advanced()) {
      if (shard == kv::kMetadataShard) continue;
      // A kept shard decides for itself whether the splits at the end of its log happen.
      const std::vector<ReachableState>& states = best.survey->states;
      learn((kept_.contains(shard) ? states.front() : states.back()).descriptor);
    }
    for (const NodeSurvey& survey : surveys_) {
      for (const sharding::ShardClaim& claim : survey.mentioned) learn(claim.descriptor);
    }
    for (const ShardDescriptor& shard : BootstrapShards(surveys_.front().bootstrap_shards)) {
      learn(shard);
    }
    return known;
  }

  // Returns shards that cover the ring once. Slots whose shard nobody remembers get a new one.
  std::vector<ShardDescriptor> DivideSlots() const {
    const std::map<Slot, ShardDescriptor> known = KnownShards();
    std::vector<ShardDescriptor> ring;
    uint64_t next_id = highest_.shard.value() + kShardIdLeap;
    for (uint32_t slot = 0; slot < sharding::kSlotCount;
         slot = ring.back().slot_range.last.value + 1U) {
      const Slot first{static_cast<uint16_t>(slot)};
      const auto found = known.find(first);
      ring.push_back(found != known.end() ? found->second
                                          : ShardDescriptor{.shard = ShardId(next_id++),
                                                            .slot_range = OrphansFrom(first)});
      if (const auto next = known.upper_bound(first); next != known.end()) {
        ring.back().slot_range.last =
            std::min(ring.back().slot_range.last, Before(next->first.value));
      }
    }
    return ring;
  }

  // The slot range ends with the narrowest state that has its first slot, which then has all of it.
  SlotRange OrphansFrom(Slot first) const {
    SlotRange slot_range;
    slot_range.first = first;
    for (const auto& [shard, replica] : survivors_.readable()) {
      for (const ReachableState& state : replica.survey->states) {
        const SlotRange& held = state.descriptor.slot_range;
        if (held.Contains(first)) slot_range.last = std::min(slot_range.last, held.last);
      }
    }
    return slot_range;
  }

  // A kept parent makes the child when it runs again, but not on a node that has made it before.
  bool ParentWillCreate(ShardId child) const {
    return !survivors_.most_advanced().contains(child) &&
           std::ranges::any_of(kept_, [&](ShardId parent) {
             const ReplicaSurvey& best = *survivors_.most_advanced().at(parent).survey;
             return std::ranges::count(best.owed_children, child) > 0 &&
                    survivors_.HaveMajority(child, best.configuration);
           });
  }

  void Decide(const ShardDescriptor& descriptor) {
    ShardPlan& shard = plan_.shards.emplace_back();
    shard.descriptor = descriptor;
    NoteMembers(shard);
    if (kept_.contains(descriptor.shard) || ParentWillCreate(descriptor.shard)) return;
    // Every copy of the shard map must yield to the new slot range.
    if (descriptor.shard != kv::kMetadataShard) {
      shard.descriptor.version = highest_.version + kSmallLeap;
    }
    shard.fate = Fate::kEmptied;
    shard.node = *plan_.survivors.begin();
    ChooseState(shard, survivors_.most_advanced());
    // A replica that has missed a split still has the slots that the others have given away.
    if (shard.fate == Fate::kEmptied) ChooseState(shard, survivors_.readable());
  }

  // Takes the newest state that has all of the shard's slots. Versions grow along a slot's history.
  void ChooseState(ShardPlan& shard, const auto& candidates) const {
    const ShardDescriptor& own = shard.descriptor;
    std::tuple<bool, uint64_t, Survivors::Rank> best_rank;
    for (const auto& [source, best] : candidates) {
      if ((source == kv::kMetadataShard) != (own.shard == kv::kMetadataShard)) continue;
      for (const ReachableState& state : best.survey->states) {
        const SlotRange& held = state.descriptor.slot_range;
        if (!held.Contains(own.slot_range.first) || !held.Contains(own.slot_range.last)) continue;
        const auto rank = std::tuple(source == own.shard, state.descriptor.version,
                                     Survivors::RankOf(*best.survey, state));
        if (rank < best_rank) continue;
        best_rank = rank;
        shard.fate = Fate::kRevived;
        shard.node = best.node;
        shard.from = state;
        shard.lacks_nothing = source == own.shard && state.last == best.survey->last &&
                              best.node == survivors_.most_advanced().at(source).node &&
                              survivors_.HoldEveryCommit(source);
      }
    }
  }

  void NoteMembers(ShardPlan& shard) {
    const auto note = [&](NodeId node, bool votes) {
      (votes ? shard.voters : shard.learners).insert(node);
      if (!survivors_.Includes(node)) plan_.lost.insert(node);
    };
    const auto best = survivors_.most_advanced().find(shard.descriptor.shard);
    if (best == survivors_.most_advanced().end()) {
      for (const sharding::ReplicaPlace& place : ListedMembers(shard.descriptor.shard).replicas) {
        note(place.node, place.role == sharding::ReplicaRole::kVoter);
      }
      return;
    }
    const raft::Configuration& configuration = best->second.survey->configuration;
    for (const raft::Member& member : configuration.AllMembers()) {
      note(member.node, configuration.IsVoter(member.replica));
    }
  }

  sharding::ConfigurationClaim ListedMembers(ShardId shard) const {
    sharding::ConfigurationClaim newest;
    for (const NodeSurvey& survey : surveys_) {
      for (const sharding::ShardClaim& claim : survey.mentioned) {
        if (claim.descriptor.shard == shard && claim.configuration.index > newest.index) {
          newest = claim.configuration;
        }
      }
    }
    return newest;
  }

  const std::span<const NodeSurvey> surveys_;
  const Survivors survivors_;
  const Highest highest_;
  std::set<ShardId> kept_;
  RecoveryPlan plan_;
};

absl::Status CheckBelongTogether(const NodeSurvey& a, const NodeSurvey& b) {
  if (a.node == b.node) {
    return absl::InvalidArgumentError("node " + ToString(a.node) + " is given twice");
  }
  if (a.cluster == b.cluster) return absl::OkStatus();
  for (const auto& [newer, older] : {std::pair(&a, &b), std::pair(&b, &a)}) {
    if (!IsRecoveredFrom(newer->cluster, older->cluster)) continue;
    return absl::InvalidArgumentError("node " + ToString(newer->node) +
                                      " has been through a recovery that node " +
                                      ToString(older->node) + " has missed");
  }
  return absl::InvalidArgumentError("nodes " + ToString(a.node) + " and " + ToString(b.node) +
                                    " belong to different clusters");
}

}  // namespace

size_t RecoveryPlan::Count(Fate fate) const {
  return static_cast<size_t>(std::ranges::count(shards, fate, &ShardPlan::fate));
}

bool RecoveryPlan::MayTearTxns() const {
  const auto may_lack_writes = [](const ShardPlan& shard) {
    return shard.descriptor.shard != kv::kMetadataShard && shard.fate != Fate::kKept &&
           (!shard.lacks_nothing || shard.from.has_loss);
  };
  // One of them is the metadata shard.
  return shards.size() > 2 && std::ranges::any_of(shards, may_lack_writes);
}

absl::StatusOr<RecoveryPlan> PlanRecovery(std::span<const NodeSurvey> surveys) {
  if (surveys.empty()) return absl::InvalidArgumentError("no surviving node is given");
  std::vector<NodeSurvey> sorted(surveys.begin(), surveys.end());
  std::ranges::sort(sorted, {}, &NodeSurvey::node);
  for (size_t i = 1; i < sorted.size(); ++i) {
    FLOTILLA_RETURN_IF_ERROR(CheckBelongTogether(sorted[i - 1], sorted[i]));
  }
  return Planner(sorted).Plan();
}

}  // namespace flotilla::node
