#include "node/recovery/revived_state.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/status_macros.h"
#include "kv/directory/directory.h"
#include "kv/rows/rows.h"
#include "kv/state_machine.h"
#include "node/state/replica_state.h"
#include "storage/durable_folder.h"

namespace flotilla::node {

namespace {

constexpr Duration kFlushPoll = std::chrono::milliseconds(2);

struct Draft {
  std::shared_ptr<storage::Engine> engine;
  kv::AppliedState state;
};

absl::Status Replay(ReplicaState& replica, std::span<const raft::Entry> entries) {
  while (!entries.empty()) {
    storage::WriteBatch batch;
    std::vector<kv::EntryResult> results;
    FLOTILLA_RETURN_IF_ERROR(replica.machine->Apply(*replica.engine, entries, &batch, &results));
    FLOTILLA_RETURN_IF_ERROR(replica.engine->Write(batch, replica.machine->applied().index));
    entries = entries.subspan(results.size());
  }
  return absl::OkStatus();
}

absl::StatusOr<Draft> CopyAndReplay(StoppedFolder& folder, const ReachableState& from,
                                    const std::string& path) {
  const ShardId shard = from.descriptor.shard;
  const storage::RecoveredGroup* const group = folder.Find(shard);
  absl::Status changed = absl::FailedPreconditionError("the replica of shard " + ToString(shard) +
                                                       " has changed since its survey");
  if (group == nullptr || group->snapshot.index > from.last) return changed;
  storage::EngineSource& engines = folder.place().engines;
  FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<storage::Engine> source,
                            engines.Open(folder.data().GenerationPath(shard, group->generation),
                                         group->engine_note, /*create=*/false));
  FLOTILLA_ASSIGN_OR_RETURN(const std::string note, source->Checkpoint(path));
  source.reset();
  FLOTILLA_ASSIGN_OR_RETURN(ReplicaState copy, OpenReplicaState(engines, path, note, shard));
  FLOTILLA_RETURN_IF_ERROR(folder.ReadEntries(
      shard, copy.machine->applied().index.next(), from.last,
      [&copy](std::span<const raft::Entry> entries) { return Replay(copy, entries); }));
  if (copy.machine->applied().index != from.last) return changed;
  return Draft{std::move(copy.engine), copy.machine->applied()};
}

absl::StatusOr<Draft> BeginEmpty(StoppedFolder& folder, const ShardPlan& shard,
                                 const std::string& path) {
  Draft draft;
  FLOTILLA_ASSIGN_OR_RETURN(draft.engine, folder.place().engines.Open(path, "", /*create=*/true));
  const FoundingPlan& founding = folder.data().identity().plan;
  draft.state.descriptor = shard.descriptor;
  if (shard.descriptor.shard != kv::kDirectoryShard) draft.state.limits = founding.limits;
  draft.state.session_limits = founding.session_limits;
  return draft;
}

// A restore sets versions to the microseconds since 1970 (backup/restore.cc). kRecoveryLeap alone
// would leave a shard below them if its state is empty or has missed the end of the restore.
uint64_t FirstRevision(const kv::AppliedState& state, const RecoveryPlan& plan, WallTime now) {
  const uint64_t leapt = std::max(state.revision + kRecoveryLeap, plan.index.value());
  if (state.descriptor.shard == kv::kDirectoryShard) return leapt;
  return std::max(leapt, kv::UnixMillis(now) * 1000);
}

void LeadAlone(const Identity& self, const RecoveryPlan& plan, const ShardPlan& shard, WallTime now,
               kv::AppliedState& state) {
  if (state.descriptor.arc != shard.descriptor.arc) {
    // The leader sweeps the rows of other shards away, as after a split.
    state.sweep_from = kv::AllDataRowsBegin();
    state.owned_bytes_max = 0;
  }
  state.descriptor = shard.descriptor;
  state.last_split.reset();
  // Session tokens and the versions of system rows are made of log indexes.
  state.index = plan.index;
  state.term = plan.term;
  state.revision = FirstRevision(state, plan, now);
  state.configuration = {};
  state.configuration.voters = {{self.node, plan.replica}};
  state.configuration.incarnations[self.node] = self.incarnation;
  state.configuration.next_replica_id = ReplicaId(plan.replica.value() + 1);
  state.configuration_index = plan.index;
}

// Flush also reports a failure of the background job, which ends the wait.
absl::StatusOr<std::string> AwaitDurable(storage::Engine& engine, LogIndex index,
                                         BackgroundPool& pool) {
  while (true) {
    FLOTILLA_RETURN_IF_ERROR(engine.Flush());
    pool.Settle();
    storage::DurablePoint durable = engine.Durable();
    if (durable.index >= index) return std::move(durable.note);
    pool.Sleep(kFlushPoll);
  }
}

}  // namespace

absl::StatusOr<RevivedState> WriteRevivedState(StoppedFolder& folder, const RecoveryPlan& plan,
                                               const ShardPlan& shard, Generation generation) {
  Disk& disk = folder.place().disk;
  const std::string path = folder.data().GenerationPath(shard.descriptor.shard, generation);
  // An interrupted run may have left a part of it.
  FLOTILLA_RETURN_IF_ERROR(disk.RemoveTree(path));
  FLOTILLA_RETURN_IF_ERROR(disk.CreateFolder(ParentFolder(path)));
  FLOTILLA_ASSIGN_OR_RETURN(Draft draft, shard.fate == ShardPlan::Fate::kRevived
                                             ? CopyAndReplay(folder, shard.from, path)
                                             : BeginEmpty(folder, shard, path));
  LeadAlone(folder.data().identity(), plan, shard, folder.place().clock.WallNow(), draft.state);
  FLOTILLA_RETURN_IF_ERROR(
      draft.engine->Write(kv::StateMachine::InitialRows(draft.state), plan.index));
  FLOTILLA_ASSIGN_OR_RETURN(std::string note,
                            AwaitDurable(*draft.engine, plan.index, folder.place().pool));
  draft.engine.reset();
  FLOTILLA_RETURN_IF_ERROR(storage::SyncFolderAndParents(disk, path));
  storage::SnapshotRecord record{
      .replica = plan.replica,
      .meta = draft.state.Meta(),
      .generation = generation,
      .hard_state = {.term = plan.term, .vote = {}, .commit = plan.index},
      .engine_note = std::move(note)};
  return RevivedState{std::move(record), OpenTxnsIn(draft.state)};
}

}  // namespace flotilla::node
