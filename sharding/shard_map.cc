#include "sharding/shard_map.h"

#include <algorithm>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "base/status_macros.h"

namespace flotilla::sharding {

namespace {

using Shards = std::map<ShardId, MappedShard>;

absl::Status ContradictoryClaim(const ShardClaim& claim, std::string_view what) {
  return absl::FailedPreconditionError("shard " + ToString(claim.descriptor.shard) + " claims " +
                                       std::string(what));
}

absl::Status Broken(ShardId shard, std::string_view what) {
  return absl::DataLossError("shard map: shard " + ToString(shard) + " " + std::string(what));
}

// The invariants of one shard and all its holdings, in a map of `version`.
absl::Status ValidateItem(const ShardMapDelta::Item& item, uint64_t version) {
  const ShardDescriptor& newest = item.shard.claim.descriptor;
  const ShardId id = newest.shard;
  for (const Holding& held : item.holdings) {
    if (held.shard != id) return Broken(id, "lists the slots of another shard");
    if (held.version == 0 || held.version > newest.version) {
      return Broken(id, "holds slots by a claim it never made");
    }
    const bool inside = newest.slot_range.Contains(held.slot_range.first) &&
                        newest.slot_range.Contains(held.slot_range.last);
    if (held.version == newest.version && !inside) return Broken(id, "holds slots outside its arc");
  }
  if (!ValidateClaim(item.shard.claim).ok()) return Broken(id, "has a claim that nobody can make");
  if (item.holdings.empty()) return Broken(id, "holds no slot");
  if (item.shard.changed == 0 || item.shard.changed > version) {
    return Broken(id, "has changed at a version that the map never had");
  }
  return absl::OkStatus();
}

ShardId IdOf(const ShardMapDelta::Item& item) { return item.shard.claim.descriptor.shard; }

void AddHoldings(const SlotOwners& ring, ShardMapDelta& delta) {
  if (delta.items.empty()) return;
  for (const Holding& held : ring.holdings()) {
    const auto item = std::ranges::lower_bound(delta.items, held.shard, {}, IdOf);
    if (item != delta.items.end() && IdOf(*item) == held.shard) item->holdings.push_back(held);
  }
}

// Each of the following takes over one part of a claim if it is newer, and returns whether it was.

absl::StatusOr<bool> MergeDescriptor(const ShardClaim& claim, ShardClaim& known) {
  if (claim.descriptor.version < known.descriptor.version) return false;
  if (claim.descriptor.version == known.descriptor.version) {
    if (claim.descriptor == known.descriptor) return false;
    return ContradictoryClaim(claim, "two arcs of one version");
  }
  known.descriptor = claim.descriptor;
  return true;
}

absl::StatusOr<bool> MergeConfiguration(const ShardClaim& claim, ShardClaim& known) {
  if (claim.configuration.index < known.configuration.index) return false;
  if (claim.configuration.index == known.configuration.index) {
    if (claim.configuration == known.configuration) return false;
    return ContradictoryClaim(claim, "two configurations of one index");
  }
  known.configuration = claim.configuration;
  return true;
}

absl::StatusOr<bool> MergeLeader(const ShardClaim& claim, ShardClaim& known) {
  if (claim.leader.term < known.leader.term || claim.leader == known.leader) return false;
  if (claim.leader.term == known.leader.term) {
    if (claim.leader.node.is_none()) return false;
    if (!known.leader.node.is_none()) return ContradictoryClaim(claim, "two leaders of one term");
  }
  known.leader = claim.leader;
  return true;
}

void MergeCounters(const ShardClaim& claim, MappedShard& known) {
  const CountersStamp stamp{claim.descriptor.version, claim.leader.term, claim.counters.report};
  if (stamp <= known.counters_stamp) return;
  known.counters_stamp = stamp;
  known.claim.counters = claim.counters;
}

absl::StatusOr<bool> MergeClaim(const ShardClaim& claim, MappedShard& known) {
  FLOTILLA_ASSIGN_OR_RETURN(const bool slot_range, MergeDescriptor(claim, known.claim));
  FLOTILLA_ASSIGN_OR_RETURN(const bool members, MergeConfiguration(claim, known.claim));
  FLOTILLA_ASSIGN_OR_RETURN(const bool leader, MergeLeader(claim, known.claim));
  MergeCounters(claim, known);
  return slot_range || members || leader;
}

// What claims make of a map, beside it, so that a contradiction in the last one undoes all.
class Merger {
 public:
  Merger(const Shards& shards, const SlotOwners& ring) : shards_(shards), ring_(ring) {}

  // Returns what the claims make visible in a map of `version`.
  absl::StatusOr<ShardMapDelta> Changes(std::span<const ShardClaim> claims, uint64_t version) {
    for (const ShardClaim& claim : claims) FLOTILLA_RETURN_IF_ERROR(Add(claim));
    ShardMapDelta delta{
        .since = version, .version = visible_.empty() ? version : version + 1, .items = {}};
    for (const ShardId shard : visible_) {
      Touch(shard).changed = delta.version;
      delta.items.push_back({Touch(shard), {}});
    }
    AddHoldings(ring_, delta);
    // Every shard keeps a part of what it once held, and nobody can claim that part with a higher
    // version than its own: so a shard without a slot means that a log has lied.
    for (const ShardMapDelta::Item& item : delta.items) {
      if (!item.holdings.empty()) continue;
      return absl::FailedPreconditionError("shard " + ToString(IdOf(item)) +
                                           " would be left without a slot");
    }
    return delta;
  }

  void Commit(Shards& shards, SlotOwners& ring) && {
    for (auto& [shard, merged] : touched_) shards[shard] = std::move(merged);
    ring = std::move(ring_);
  }

 private:
  absl::Status Add(const ShardClaim& claim) {
    FLOTILLA_RETURN_IF_ERROR(ValidateClaim(claim));
    const ShardId shard = claim.descriptor.shard;
    MappedShard& known = Touch(shard);
    if (claim.descriptor != known.claim.descriptor) {
      FLOTILLA_ASSIGN_OR_RETURN(const std::vector<ShardId> moved, ring_.Claim(claim.descriptor));
      visible_.insert(moved.begin(), moved.end());
    }
    FLOTILLA_ASSIGN_OR_RETURN(const bool visible, MergeClaim(claim, known));
    if (visible) visible_.insert(shard);
    return absl::OkStatus();
  }

  MappedShard& Touch(ShardId shard) {
    const auto [touched, is_new] = touched_.try_emplace(shard);
    if (is_new) {
      const auto known = shards_.find(shard);
      if (known != shards_.end()) {
        touched->second = known->second;
      } else {
        touched->second.claim.descriptor = {.shard = shard, .slot_range = {}, .version = 0};
      }
    }
    return touched->second;
  }

  const Shards& shards_;
  SlotOwners ring_;
  Shards touched_;
  std::set<ShardId> visible_;
};

}  // namespace

absl::StatusOr<bool> ShardMap::Merge(std::span<const ShardClaim> claims) {
  Merger merger(shards_, ring_);
  FLOTILLA_ASSIGN_OR_RETURN(const ShardMapDelta changes, merger.Changes(claims, version_));
  std::move(merger).Commit(shards_, ring_);
  version_ = changes.version;
  return !changes.items.empty();
}

absl::StatusOr<ShardMapDelta> ShardMap::ChangesBy(std::span<const ShardClaim> claims) const {
  return Merger(shards_, ring_).Changes(claims, version_);
}

ShardMapDelta ShardMap::Since(uint64_t since) const {
  ShardMapDelta delta{.since = since, .version = version_, .items = {}};
  if (since >= version_) return delta;
  for (const auto& [shard, mapped] : shards_) {
    if (mapped.changed > since) delta.items.push_back({mapped, {}});
  }
  AddHoldings(ring_, delta);
  return delta;
}

absl::Status ShardMap::Apply(const ShardMapDelta& delta, std::span<const ShardId> abandoned) {
  if (delta.version <= version_) return absl::OkStatus();
  if (delta.since > version_) {
    return absl::FailedPreconditionError("the delta begins at version " +
                                         std::to_string(delta.since) + ", the map is at " +
                                         std::to_string(version_));
  }
  std::set<ShardId> replaced(abandoned.begin(), abandoned.end());
  for (const ShardMapDelta::Item& item : delta.items) {
    FLOTILLA_RETURN_IF_ERROR(ValidateItem(item, delta.version));
    if (!replaced.insert(IdOf(item)).second) return Broken(IdOf(item), "is listed twice");
  }
  if (!abandoned.empty() || !KeepsRing(delta)) {
    std::vector<Holding> holdings = ring_.holdings();
    std::erase_if(holdings, [&](const Holding& held) { return replaced.contains(held.shard); });
    for (const ShardMapDelta::Item& item : delta.items) {
      holdings.insert(holdings.end(), item.holdings.begin(), item.holdings.end());
    }
    FLOTILLA_ASSIGN_OR_RETURN(SlotOwners ring, SlotOwners::Of(std::move(holdings)));
    if (IsBootstrapped() && !ring.IsCovered())
      return absl::DataLossError("the delta leaves slots out");
    ring_ = std::move(ring);
  }
  for (const ShardId shard : abandoned) shards_.erase(shard);
  for (const ShardMapDelta::Item& item : delta.items) shards_[IdOf(item)] = item.shard;
  version_ = delta.version;
  return absl::OkStatus();
}

// Most deltas change only leaders and members. Every node applies each of them, so their cost must
// not depend on the size of the map.
bool ShardMap::KeepsRing(const ShardMapDelta& delta) const {
  const bool one_holding_each = ring_.holdings().size() == shards_.size();
  return one_holding_each && std::ranges::all_of(delta.items, [this](const auto& item) {
           const Holding* const held = ring_.Find(item.holdings.front().slot_range.first);
           return held != nullptr && item.holdings.size() == 1 && *held == item.holdings.front();
         });
}

const MappedShard* ShardMap::Find(Slot slot) const {
  const Holding* held = ring_.Find(slot);
  return held == nullptr ? nullptr : FindShard(held->shard);
}

const MappedShard* ShardMap::FindShard(ShardId shard) const {
  const auto found = shards_.find(shard);
  return found == shards_.end() ? nullptr : &found->second;
}

absl::Status ShardMap::Validate() const {
  for (const Holding& held : ring_.holdings()) {
    if (FindShard(held.shard) == nullptr) return Broken(held.shard, "holds slots and is not known");
  }
  ShardMapDelta whole;
  for (const auto& [id, shard] : shards_) {
    if (shard.claim.descriptor.shard != id) return Broken(id, "is filed under another's id");
    whole.items.push_back({shard, {}});
  }
  AddHoldings(ring_, whole);
  for (const ShardMapDelta::Item& item : whole.items) {
    FLOTILLA_RETURN_IF_ERROR(ValidateItem(item, version_));
  }
  return absl::OkStatus();
}

}  // namespace flotilla::sharding
