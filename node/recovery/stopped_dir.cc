#include "node/recovery/stopped_dir.h"

#include <utility>
#include <vector>

#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "storage/wal/log_entry_reader.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(uint64_t, kPageBytes, 8 << 20, 1);
// A recovery writes one small batch, and the disk may be short of space.
FLOTILLA_LIMIT(uint64_t, kSegmentBytes, 1 << 20, 64 << 10);

}  // namespace

StoppedDir::StoppedDir(DirPlace place, std::unique_ptr<DataDir> data)
    : place_(std::move(place)), data_(std::move(data)) {}

absl::StatusOr<std::unique_ptr<StoppedDir>> StoppedDir::Open(const DirPlace& place) {
  // DataDir::Open must be told the owner, and would format a directory that has none.
  FLOTILLA_ASSIGN_OR_RETURN(const Identity owner, DataDir::PeekIdentity(place.disk, place.path));
  if (owner.cluster.is_none()) {
    return absl::InvalidArgumentError("its node has never joined a cluster");
  }
  FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<DataDir> data,
                            DataDir::Open(place.disk, place.path, owner.node, place.random));
  FLOTILLA_RETURN_IF_ERROR(data->CheckLogIsThere());
  // A recovery that was killed at its last step looks finished, until a power cut undoes that step.
  FLOTILLA_RETURN_IF_ERROR(place.disk.SyncDir(place.path));
  std::unique_ptr<StoppedDir> dir(new StoppedDir(place, std::move(data)));
  FLOTILLA_ASSIGN_OR_RETURN(dir->log_, storage::ReadLog(dir->LogOptions(), place.disk));
  if (dir->log().groups.empty() && dir->log().tombstones.empty()) {
    FLOTILLA_RETURN_IF_ERROR(dir->data().CheckEmptyLogIsNew());
  }
  return dir;
}

storage::LogOptions StoppedDir::LogOptions() const {
  return {.dir = data_->LogPath(),
          .node = data_->identity().node,
          .incarnation = data_->identity().incarnation,
          .segment_bytes = kSegmentBytes,
          .index_record = data_->identity().cluster_version >= kv::kVersionWithIndexRecord,
          .restatements = data_->identity().cluster_version >= kv::kVersionWithRepairInPlace};
}

const storage::RecoveredGroup* StoppedDir::Find(ShardId shard) const {
  for (const storage::RecoveredGroup& group : log().groups) {
    if (group.group == shard) return &group;
  }
  return nullptr;
}

absl::Status StoppedDir::ReadEntries(
    ShardId shard, LogIndex first, LogIndex last,
    absl::FunctionRef<absl::Status(std::span<const raft::Entry>)> take) {
  while (first <= last) {
    FLOTILLA_ASSIGN_OR_RETURN(
        std::vector<storage::EntryRun> runs,
        storage::PlanReads(log_.groups.at(shard), log_.segments, data_->LogPath(), first, last,
                           kPageBytes, log_.last_lsn));
    FLOTILLA_ASSIGN_OR_RETURN(const std::vector<raft::Entry> entries,
                              storage::ReadRuns(place_.disk, shard, runs));
    if (entries.empty()) return absl::DataLossError("entry " + ToString(first) + " is unreadable");
    FLOTILLA_RETURN_IF_ERROR(take(entries));
    first = entries.back().index.next();
  }
  return absl::OkStatus();
}

}  // namespace flotilla::node
