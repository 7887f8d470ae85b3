// The metadata of the cluster: which nodes there are, and which shards, kept as rows of a
// shard of its own. So it needs no log, snapshot or state machine of another kind: what changes is
// one transaction of that shard, and whoever leads it loads the rows and goes on.
//
//   {directory}c         sharding::ClusterSettings, if the cluster has any
//   {directory}n NODE    sharding::NodeRecord
//   {directory}o ID      kv::OperationRecord
//   {directory}s SHARD   sharding::ShardMapDelta of this shard alone
//   {directory}v         the version of the shard map, and the last shard id that was given
//   away
//
// Numbers in keys are big-endian, as in kv/rows/rows.h. One hash tag puts all of them into one
// slot.
//
// A value; not thread-safe.
#ifndef FLOTILLA_KV_METADATA_METADATA_H_
#define FLOTILLA_KV_METADATA_METADATA_H_

#include <cstddef>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/ids.h"
#include "base/limit.h"
#include "kv/command.h"
#include "kv/metadata/operation_record.h"
#include "kv/read.h"
#include "sharding/cluster_settings.h"
#include "sharding/node_record.h"
#include "sharding/shard_map.h"

namespace flotilla::kv {

// Its shard. Clients cannot name it; its slot range is all slots, of which it owns nothing.
inline constexpr ShardId kMetadataShard{1'000'000'000};
// However few replicas the other shards have: without it nothing is repaired.
inline constexpr uint32_t kMetadataReplicas = 3;

// From here on the metadata shard gives shards their ids; below are those of bootstrap shards.
inline constexpr ShardId kFirstNamedShard{1'000'000};

// What the rows of the metadata shard begin with, hash tag included.
inline constexpr std::string_view kMetadataPrefix = "{directory}";

// So many operations that have ended are remembered.
FLOTILLA_LIMIT(size_t, kMaxEndedOperations, 256, 8);

// From one state of the metadata to the next.
struct MetadataChange {
  std::vector<sharding::NodeRecord> nodes;  // new, or as they are now
  std::vector<NodeId> forgotten;
  sharding::ShardMapDelta shards;           // since the metadata shard's map
  ShardId named;                            // the last id that was given away; none: none was
  std::vector<OperationRecord> operations;  // new, or as they are now
  std::vector<OperationId> dropped;         // ended long ago
  std::optional<sharding::ClusterSettings> settings{};
  // Children of splits that their parents have given up. `shards` gives their slots to others.
  std::vector<ShardId> abandoned{};

  bool empty() const {
    return nodes.empty() && forgotten.empty() && shards.items.empty() && named.is_none() &&
           operations.empty() && dropped.empty() && !settings.has_value();
  }
};

// What becomes of operations at one moment.
struct OperationNews {
  struct End {
    OperationId id;
    OperationState state = OperationState::kSucceeded;
    std::string reason;
  };
  // Without ids, and splits without the child's: the metadata shard gives both.
  std::vector<OperationRecord> begun;
  std::vector<End> ended;
  WallTime at;

  bool empty() const { return begun.empty() && ended.empty(); }
};

class Metadata {
 public:
  // Of all rows of its shard. kDataLoss for rows that this class never writes or that do not fit
  // together, kUnimplemented for newer ones.
  static absl::StatusOr<Metadata> Load(std::span<const Row> rows);

  // Of the row that changes with every change; the last of all.
  static std::string VersionKey();

  const sharding::ShardMap& shards() const { return shards_; }
  const std::map<NodeId, sharding::NodeRecord>& nodes() const { return nodes_; }
  const std::map<OperationId, OperationRecord>& operations() const { return operations_; }
  const sharding::ClusterSettings& settings() const { return settings_; }
  // Whether it has never been changed.
  bool is_new() const { return revision_ == 0; }
  // The operation that changes the shard; null where none does.
  const OperationRecord* Running(ShardId shard) const;

  // What these claims, true together, change. Errors as of sharding::ShardMap::Merge.
  absl::StatusOr<MetadataChange> Claim(std::span<const sharding::ShardClaim> claims) const;
  // What a node's own word changes: a new node is registered, a known one has moved. Its duty is
  // not the node's to choose. kFailedPrecondition when the id is taken by a node with another disk.
  absl::StatusOr<MetadataChange> Register(const sharding::NodeRecord& record) const;

  // Of one shard one operation runs at a time; others are left out, and so are splits as long as
  // the metadata shard has not heard of all bootstrap shards: it could give a child an id that is
  // taken. What has ended already stays as it is.
  MetadataChange Record(const OperationNews& news) const;
  // Of one that a person asks for; its record, with its id, is the change's last. One that does the
  // same and runs already is the same. kUnavailable: another one changes the shard.
  absl::StatusOr<MetadataChange> Begin(const OperationRecord& asked, WallTime now) const;
  // kNotFound, kFailedPrecondition for one that has ended, or is a split that has happened.
  absl::StatusOr<MetadataChange> Cancel(OperationId operation) const;

  // Makes a change of this metadata durable. Without effect (Txn::otherwise, which is empty)
  // when the rows do not match this metadata: somebody else has changed them.
  Command CommandFor(const MetadataChange& change) const;
  // Once that is applied. Errors as of sharding::ShardMap::Apply, nothing changed.
  absl::Status Apply(const MetadataChange& change);

  friend bool operator==(const Metadata&, const Metadata&) = default;

 private:
  absl::Status TakeRow(const Row& row, sharding::ShardMapDelta& shards);
  // An id that no shard has, and none was promised, `last` being the last that was given away.
  ShardId NextShard(ShardId last) const;
  std::vector<OperationId> TooMany(const std::vector<OperationRecord>& changed) const;

  std::map<NodeId, sharding::NodeRecord> nodes_;
  std::map<OperationId, OperationRecord> operations_;
  sharding::ShardMap shards_;
  sharding::ClusterSettings settings_;
  // Counts the changes: what a command expects to find.
  uint64_t revision_ = 0;
  // The greatest id that was given away.
  ShardId last_named_;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_METADATA_METADATA_H_
