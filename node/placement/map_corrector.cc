#include "node/placement/map_corrector.h"

#include <algorithm>
#include <set>
#include <utility>

#include "base/limit.h"
#include "sharding/slot_cover.h"

namespace flotilla::node {

namespace {

using sharding::Holding;
using sharding::ShardClaim;
using ClaimsByShard = std::map<ShardId, ShardClaim>;

// This is longer than a report counts, so the last report of a deposed leader corrects nothing.
constexpr Duration kDisputeUntilCorrection = std::chrono::seconds(8);
constexpr Duration kBetweenWarnings = std::chrono::seconds(30);
// A transaction takes 256 operations at most (kv::Limits).
constexpr size_t kCorrectedShardsMax = 250;

Holding HoldingOf(const ShardClaim& claim) {
  return {claim.descriptor.slot_range, claim.descriptor.shard, claim.descriptor.version};
}

// The claims of leaders that have applied all earlier terms, and have no rival for their shard or
// their slots.
ClaimsByShard UnrivalledClaims(std::vector<ShardClaim> claims) {
  std::erase_if(claims, [](const ShardClaim& claim) { return claim.leader.node.is_none(); });
  std::ranges::sort(claims, {},
                    [](const ShardClaim& claim) { return claim.descriptor.slot_range.first; });
  ClaimsByShard by_shard;
  std::set<ShardId> rivals;
  const sharding::ShardDescriptor* furthest = nullptr;
  for (const ShardClaim& claim : claims) {
    const sharding::ShardDescriptor& own = claim.descriptor;
    if (!by_shard.emplace(own.shard, claim).second) rivals.insert(own.shard);
    if (furthest != nullptr && own.slot_range.first <= furthest->slot_range.last) {
      rivals.insert({own.shard, furthest->shard});
    }
    if (furthest == nullptr || furthest->slot_range.last < own.slot_range.last) furthest = &own;
  }
  std::erase_if(by_shard, [&](const auto& each) {
    return rivals.contains(each.first) || each.second.configuration.index.is_none();
  });
  return by_shard;
}

bool HasAccepted(const sharding::ShardMap& map, const ShardClaim& claim) {
  const Holding* const held = map.ring().Find(claim.descriptor.slot_range.first);
  if (held == nullptr || *held != HoldingOf(claim)) return false;
  const ShardClaim& known = map.FindShard(held->shard)->claim;
  return known.descriptor == claim.descriptor && known.configuration == claim.configuration &&
         known.leader == claim.leader;
}

// The shards that must change together with `shard`, because slots pass between them.
std::set<ShardId> ShardsSharingSlots(ShardId shard, const sharding::ShardMap& map,
                                     const ClaimsByShard& claims) {
  std::vector<Holding> holdings = map.ring().holdings();
  for (const auto& [id, claim] : claims) holdings.push_back(HoldingOf(claim));
  std::set<ShardId> found{shard};
  for (std::vector<ShardId> pending{shard}; !pending.empty();) {
    const ShardId next = pending.back();
    pending.pop_back();
    for (const Holding& own : holdings) {
      if (own.shard != next) continue;
      for (const Holding& other : holdings) {
        if (sharding::Overlap(own.slot_range, other.slot_range) && found.insert(other.shard).second)
          pending.push_back(other.shard);
      }
    }
  }
  return found;
}

std::optional<kv::MetadataChange> CorrectionOf(const std::set<ShardId>& shards,
                                               const sharding::ShardMap& map,
                                               const ClaimsByShard& claims) {
  if (shards.size() > kCorrectedShardsMax) return std::nullopt;
  kv::MetadataChange change;
  change.shards = {.since = map.version(), .version = map.version() + 1, .items = {}};
  for (const ShardId shard : shards) {
    const auto claim = claims.find(shard);
    if (claim == claims.end()) {
      change.abandoned.push_back(shard);
      // Nodes keep tombstones of its replicas, so its id is not given away again.
      change.named = shard;
    } else {
      change.shards.items.push_back(
          {{.claim = claim->second, .changed = change.shards.version}, {HoldingOf(claim->second)}});
    }
  }
  // This fails unless the claims cover all slots of the abandoned shards, which may otherwise just
  // lack a leader.
  if (!sharding::ShardMap(map).Apply(change.shards, change.abandoned).ok()) return std::nullopt;
  return change;
}

}  // namespace

std::optional<kv::MetadataChange> MapCorrector::Check(const sharding::ShardMap& map,
                                                      std::vector<ShardClaim> claims, MonoTime now,
                                                      Logger& logger) {
  const ClaimsByShard unrivalled = UnrivalledClaims(std::move(claims));
  std::map<ShardId, MonoTime> before = std::exchange(disputed_since_, {});
  for (const auto& [shard, claim] : unrivalled) {
    if (HasAccepted(map, claim)) continue;
    disputed_since_[shard] = before.try_emplace(shard, now).first->second;
  }
  std::set<ShardId> tried;
  for (const auto& [shard, since] : disputed_since_) {
    if (now - since < kDisputeUntilCorrection || tried.contains(shard)) continue;
    const std::set<ShardId> shards = ShardsSharingSlots(shard, map, unrivalled);
    if (auto correction = CorrectionOf(shards, map, unrivalled)) return correction;
    tried.insert(shards.begin(), shards.end());
    if (now - since < kBetweenWarnings || now < warned_at_ + kBetweenWarnings) continue;
    warned_at_ = now;
    logger.Warning("shard_map_not_corrected", {{"shard", shard}, {"shards", shards.size()}});
  }
  return std::nullopt;
}

}  // namespace flotilla::node
