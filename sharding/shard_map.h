// The shard map: which shard owns each slot, where its replicas are and which one leads. The
// metadata shard stores the map, and nodes cache copies that they update with deltas. The map is
// not authoritative. It merges the shards' claims (shard_claim.h) and keeps the newest value of
// each part, so late and duplicate claims are harmless.
//
// A value; not thread-safe.
#ifndef FLOTILLA_SHARDING_SHARD_MAP_H_
#define FLOTILLA_SHARDING_SHARD_MAP_H_

#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/ids.h"
#include "sharding/shard_claim.h"
#include "sharding/slot_owners.h"

namespace flotilla::sharding {

// Identifies the claim that a shard's counters came from. A greater stamp is newer.
struct CountersStamp {
  uint64_t version = 0;  // of the slot range that they were measured on
  Term term;
  uint64_t report = 0;

  friend auto operator<=>(const CountersStamp&, const CountersStamp&) = default;
};

struct MappedShard {
  // The newest known value of each part. The parts may come from different claims.
  ShardClaim claim;
  CountersStamp counters_stamp;
  // The map's version when this shard last changed visibly. At most the map's own.
  uint64_t changed = 0;

  // Whether the counters were measured on the current slot range, that is, after the last split.
  bool IsMeasured() const {
    return claim.counters.report > 0 && counters_stamp.version == claim.descriptor.version;
  }

  friend bool operator==(const MappedShard&, const MappedShard&) = default;
};

// The shards that changed after map version `since`, as of `version`. If `since` is 0, the delta is
// the whole map.
struct ShardMapDelta {
  struct Item {
    MappedShard shard;
    std::vector<Holding> holdings;  // all holdings of this shard

    friend bool operator==(const Item&, const Item&) = default;
  };

  uint64_t since = 0;
  uint64_t version = 0;
  std::vector<Item> items;  // ascending by shard

  friend bool operator==(const ShardMapDelta&, const ShardMapDelta&) = default;
};

class ShardMap {
 public:
  // Merges the claims atomically. After a split they are the parent's and the child's, so that the
  // child's slots change owner in one step. Returns whether anything but the counters changed, in
  // which case the version has increased by one. New counters leave the version alone, because
  // every report would otherwise make every copy stale.
  //
  // Errors leave the map unchanged: kInvalidArgument (ValidateClaim), or kFailedPrecondition if a
  // claim contradicts an earlier one with the same version, index or term.
  absl::StatusOr<bool> Merge(std::span<const ShardClaim> claims);
  // Returns the delta that Merge would cause, or its error, and changes nothing.
  absl::StatusOr<ShardMapDelta> ChangesBy(std::span<const ShardClaim> claims) const;

  // Returns the changes after version `since`. It includes the counters of changed shards only.
  ShardMapDelta Since(uint64_t since) const;
  // Updates a copy, and ignores a delta that is older than the copy. Errors leave the map
  // unchanged: kFailedPrecondition if the copy is older than delta.since (request a delta from the
  // copy's version), or kDataLoss if the delta is inconsistent with this map. The `abandoned`
  // shards leave the map, and the delta must give their slots to others.
  absl::Status Apply(const ShardMapDelta& delta, std::span<const ShardId> abandoned = {});

  // Returns null if the slot has no owner, which happens only until all initial shards have
  // reported. O(log n).
  const MappedShard* Find(Slot slot) const;
  const MappedShard* FindShard(ShardId shard) const;

  // Grows with every visible change; 0: nothing is known.
  uint64_t version() const { return version_; }
  // Whether every slot has an owner. Once true, it stays true.
  bool IsBootstrapped() const { return ring_.IsCovered(); }
  const std::map<ShardId, MappedShard>& shards() const { return shards_; }
  const SlotOwners& ring() const { return ring_; }

  // Checks the invariants, and returns kDataLoss naming a broken one:
  //   - Every holding belongs to a known shard, and its version is at most that shard's.
  //   - A holding of a shard's current version lies within the shard's slot range.
  //   - Every shard holds a slot, has a valid claim, and has `changed` <= version().
  absl::Status Validate() const;

  friend bool operator==(const ShardMap&, const ShardMap&) = default;

 private:
  // Whether the delta certainly leaves every slot with its holder. Its items must be valid.
  bool KeepsRing(const ShardMapDelta& delta) const;

  uint64_t version_ = 0;
  std::map<ShardId, MappedShard> shards_;
  SlotOwners ring_;
};

}  // namespace flotilla::sharding

#endif  // FLOTILLA_SHARDING_SHARD_MAP_H_
