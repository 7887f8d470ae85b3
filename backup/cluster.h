// The cluster as a backup or a restore sees it. Calls block, and ride out failovers by themselves.
#ifndef FLOTILLA_BACKUP_CLUSTER_H_
#define FLOTILLA_BACKUP_CLUSTER_H_

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "backup/point.h"
#include "kv/applied_state.h"
#include "kv/cluster_version.h"
#include "kv/commands/restore_page.h"
#include "kv/result.h"
#include "sharding/shard_descriptor.h"

namespace flotilla::backup {

// A ReadLog from here tells where a replica stands, and reads nothing.
inline constexpr LogIndex kBehindAllEntries(UINT64_MAX);

class Cluster {
 public:
  struct Layout {
    ClusterId id;
    std::vector<sharding::ShardDescriptor> shards;         // they cover the ring, in its order
    uint32_t cluster_version = kv::kNewestClusterVersion;  // 0 from releases before 0.4.0
  };
  struct Probe {
    LogIndex index;  // of the last write that was acknowledged before the call, at least
    sharding::SlotRange slot_range;
    WallTime now;                  // by the clock of the node that answered
    uint32_t cluster_version = 0;  // 0 from releases before 0.4.0
  };
  struct Entries {
    std::vector<raft::Entry> entries;
    LogIndex applied;
    std::optional<kv::ShardOrigin> origin;
  };

  virtual ~Cluster() = default;

  virtual MonoTime Now() = 0;
  virtual void Pause(Duration time) = 0;

  virtual absl::StatusOr<Layout> GetLayout() = 0;
  virtual absl::StatusOr<Probe> ProbeShard(ShardId shard) = 0;

  // Has a replica that has applied `needed` make a checkpoint, that of `preferred` if it can. The
  // caller repeats this until it gets one. There is one checkpoint at a time, until DropCopy.
  virtual absl::StatusOr<std::optional<Base>> MakeCopy(ShardId shard, NodeId preferred,
                                                       LogIndex needed) = 0;
  // Reads from the concatenation of its files, up to the end of one. kAborted: it is gone.
  virtual absl::StatusOr<std::string> ReadCopy(ShardId shard, uint64_t offset) = 0;
  virtual void DropCopy(ShardId shard) = 0;
  // Reads some entries behind `after`, from a replica that has applied `needed`. That replica then
  // keeps the following ones for a while. kOutOfRange: every replica has dropped them.
  virtual absl::StatusOr<Entries> ReadLog(ShardId shard, LogIndex after, LogIndex needed) = 0;

  // kOutOfRange: the shard has other slots than the page's.
  virtual absl::StatusOr<kv::CommandResult> Restore(ShardId shard, const kv::RestorePage& page) = 0;
};

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_CLUSTER_H_
