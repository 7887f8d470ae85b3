// The files of a replica that its node has set aside, because it may hold the last copy of some
// writes (docs/kept-replicas.md). Only an operator deletes them.
//
//   kept/<shard>-<number>/KEPT          the description
//                         log-<index>   the entries from that index on
//                         state/        the engine's directory, which arrives last
//
// All functions block.
#ifndef FLOTILLA_STORAGE_SNAPSHOT_KEPT_REPLICA_H_
#define FLOTILLA_STORAGE_SNAPSHOT_KEPT_REPLICA_H_

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/disk.h"
#include "base/ids.h"
#include "raft/types.h"

namespace flotilla::storage {

enum class KeepCause : uint8_t {
  kContradicted = 1,  // its group lacks entries that it had committed
  kOutvoted = 2,      // its rows are readable, and differ from those of the majority
};

struct KeptDescription {
  ShardId shard;
  ReplicaId replica{};
  KeepCause cause = KeepCause::kContradicted;
  // The replica is a member no more. Otherwise its node asks for a successor.
  bool is_removed = false;
  WallTime time{};
  std::string engine_note{};
  // The log files have the entries from `first_index` to `last_index`.
  LogIndex first_index{};
  LogIndex last_index{};
  // The shards that serve these slots must skip to this revision, unless it is 0.
  uint16_t first_slot = 0;
  uint16_t last_slot = 0;
  uint64_t skip_to_revision = 0;
};

struct KeptReplica {
  std::string dir;
  // Only the shard is known if the file KEPT is unreadable.
  KeptDescription description;
};

std::string KeptStatePath(const std::string& dir);

// Creates an empty directory for a replica of the shard, and returns its path.
absl::StatusOr<std::string> BeginKeptReplica(Disk& disk, const std::string& data_dir,
                                             ShardId shard);
// The entries must follow those of the last call.
absl::Status WriteKeptEntries(Disk& disk, const std::string& dir,
                              std::span<const raft::Entry> entries);
// Moves the closed engine in `state` into the directory. All of it is durable on return.
absl::Status FinishKeptReplica(Disk& disk, const KeptReplica& kept, const std::string& state);

// Lists the finished ones.
absl::StatusOr<std::vector<KeptReplica>> ListKeptReplicas(Disk& disk, const std::string& data_dir);
// kNotFound: `dir` is no kept replica. kDataLoss, here and below: a file is damaged.
absl::StatusOr<KeptDescription> ReadKeptDescription(Disk& disk, const std::string& dir);
// Reads the file that begins at `first`, which has at least one entry.
absl::StatusOr<std::vector<raft::Entry>> ReadKeptEntries(Disk& disk, const std::string& dir,
                                                         LogIndex first);

}  // namespace flotilla::storage

#endif  // FLOTILLA_STORAGE_SNAPSHOT_KEPT_REPLICA_H_
