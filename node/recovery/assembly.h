// Assembles the state of a replica whose tables are damaged, from the rows that it and the shard's
// other replicas can still read (decision 58). It changes no directory. Everything blocks.
#ifndef FLOTILLA_NODE_RECOVERY_ASSEMBLY_H_
#define FLOTILLA_NODE_RECOVERY_ASSEMBLY_H_

#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/applied_state.h"
#include "node/recovery/assembled_rows.h"
#include "node/recovery/remaining_rows.h"
#include "node/recovery/replica_sources.h"
#include "node/recovery/shard_loss.h"
#include "node/recovery/stopped_dir.h"

namespace flotilla::node {

class Assembly {
 public:
  // Assembles the rows of the newest flush up to entry `last` of the log of `home`. `dirs` includes
  // `home`. `shard` has the slots to assume if no replica knows them any more, or version 0.
  //
  // kDataLoss if no replica has a readable row.
  static absl::StatusOr<std::unique_ptr<Assembly>> Begin(StoppedDir& home,
                                                         std::span<StoppedDir* const> dirs,
                                                         const sharding::ShardDescriptor& shard,
                                                         LogIndex last);

  const JoinedLog& log() const { return sources_.log; }
  const AssembledRows& rows() const { return *rows_; }
  // Of rows(), but without transactions. What is lost is replaced by the best guess.
  absl::StatusOr<kv::AppliedState> Applied() const;

  // Follows the log towards `last` while it needs no lost row, and returns what is lost. Call it
  // once.
  absl::StatusOr<ShardLoss> Finish(LogIndex last);
  // After Finish, writes a consistent state at rows().index() into an empty engine. The caller
  // replays the remaining entries.
  absl::Status WriteTo(storage::Engine& engine) const;

 private:
  Assembly(StoppedDir& home, const sharding::ShardDescriptor& shard, LogIndex last,
           ReplicaSources sources);

  // Assembles the rows at the last of these indexes, which ascend.
  absl::StatusOr<std::shared_ptr<AssembledRows>> AssembleAt(std::span<const LogIndex> flushes);
  absl::Status FillFromAll(AssembledRows& rows);
  absl::Status Fill(AssembledRows& rows, const SourceState& source);
  absl::Status AssembleWithoutIndex();
  absl::Status GuessShardRow(kv::AppliedState& state) const;
  // The time of the first command in the log, or else the present.
  absl::StatusOr<WallTime> FirstStamp() const;

  StoppedDir& home_;
  const storage::RecoveredGroup& group_;
  const sharding::ShardDescriptor shard_;
  const LogIndex last_;
  const ReplicaSources sources_;
  std::shared_ptr<AssembledRows> rows_;
  std::optional<RemainingRows> remaining_;  // if some rows are unknown
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_RECOVERY_ASSEMBLY_H_
