// Makes a checkpoint of one replica's state in a directory and lists what is in it, so that it can
// be sent to a peer. Belongs to the replica's sender of snapshots.
#ifndef FLOTILLA_NODE_REPLICA_SNAPSHOTS_CHECKPOINT_MAKER_H_
#define FLOTILLA_NODE_REPLICA_SNAPSHOTS_CHECKPOINT_MAKER_H_

#include <functional>
#include <memory>
#include <string>

#include "absl/status/statusor.h"
#include "base/executor.h"
#include "base/lifetime.h"
#include "node/replica/shared/replica_context.h"
#include "node/state/applier.h"
#include "node/state/leaving_dirs.h"
#include "storage/snapshot/snapshot_files.h"

namespace flotilla::node {

class CheckpointMaker {
 public:
  using Done = std::function<void(absl::StatusOr<storage::SnapshotManifest>)>;

  // All outlive this; the sequence is of kind kBulk.
  CheckpointMaker(ShardId group, Applier& applier, ReplicaContext& context, Sequence& bulk);

  // The next start removes a directory of this name.
  std::string DirOf(uint64_t transfer) const;
  // Runs after all earlier jobs on the sequence, so an earlier checkpoint's files are gone by then.
  // If `wanted` expires, the maker stops, skips `done` and removes what it wrote.
  void Make(std::string dir, std::weak_ptr<void> wanted, Done done);
  // Removes the directory in the background, after pending reads. On failure the next start removes
  // it.
  void Remove(const std::string& dir) { leaving_.Remove(dir, bulk_); }

 private:
  struct Job;

  void Begin(const std::shared_ptr<Job>& job);
  void OnCheckpoint(const std::shared_ptr<Job>& job, absl::StatusOr<Applier::Copy> checkpoint);
  // Handles one file per job, so that other work on the sequence can interleave.
  void Describe(const std::shared_ptr<Job>& job);
  void OnDescribed(const std::shared_ptr<Job>& job, const absl::StatusOr<bool>& more);

  const ShardId group_;
  Applier& applier_;
  ReplicaContext& context_;
  Sequence& bulk_;
  LeavingDirs leaving_;
  Lifetime lifetime_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SNAPSHOTS_CHECKPOINT_MAKER_H_
