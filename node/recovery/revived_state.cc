#include "node/recovery/revived_state.h"

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/metadata/metadata.h"
#include "kv/rows/rows.h"
#include "kv/state_machine.h"
#include "node/state/replica_state.h"
#include "storage/durable_dir.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(Duration, kFlushPoll, 2ms, 1ms);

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

absl::StatusOr<Draft> CopyAndReplay(StoppedDir& dir, const ReachableState& from,
                                    const std::string& path) {
  const ShardId shard = from.descriptor.shard;
  const storage::RecoveredGroup* const group = dir.Find(shard);
  absl::Status changed = absl::FailedPreconditionError("the replica of shard " + ToString(shard) +
                                                       " has changed since its survey");
  if (group == nullptr || group->snapshot.index > from.last) return changed;
  storage::EngineSource& engines = dir.place().engines;
  FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<storage::Engine> source,
                            engines.Open(dir.data().GenerationPath(shard, group->generation),
                                         group->engine_note, /*create=*/false));
  FLOTILLA_ASSIGN_OR_RETURN(const std::string note, source->Checkpoint(path));
  source.reset();
  FLOTILLA_ASSIGN_OR_RETURN(ReplicaState copy, OpenReplicaState(engines, path, note, shard));
  FLOTILLA_RETURN_IF_ERROR(dir.ReadEntries(
      shard, copy.machine->applied().index.next(), from.last,
      [&copy](std::span<const raft::Entry> entries) { return Replay(copy, entries); }));
  if (copy.machine->applied().index != from.last) return changed;
  return Draft{std::move(copy.engine), copy.machine->applied()};
}

absl::StatusOr<Draft> WriteAndReplay(StoppedDir& dir, const Assembly& assembly,
                                     const ReachableState& from, const std::string& path) {
  ReplicaState copy;
  FLOTILLA_ASSIGN_OR_RETURN(copy.engine, dir.place().engines.Open(path, "", /*create=*/true));
  FLOTILLA_RETURN_IF_ERROR(assembly.WriteTo(*copy.engine));
  FLOTILLA_ASSIGN_OR_RETURN(copy.machine,
                            kv::StateMachine::Load(*copy.engine, from.descriptor.shard));
  FLOTILLA_RETURN_IF_ERROR(assembly.log().Read(
      copy.machine->applied().index.next(), from.last,
      [&copy](std::span<const raft::Entry> entries) { return Replay(copy, entries); }));
  Draft draft{std::move(copy.engine), copy.machine->applied()};
  // Some ranges may come from a replica that had not yet swept them.
  if (!draft.state.descriptor.slot_range.HasAllSlots()) {
    draft.state.sweep_from = kv::AllDataRowsBegin();
    draft.state.owned_bytes_max = 0;
  }
  return draft;
}

absl::StatusOr<Draft> BeginEmpty(StoppedDir& dir, const ShardPlan& shard, const std::string& path) {
  Draft draft;
  FLOTILLA_ASSIGN_OR_RETURN(draft.engine, dir.place().engines.Open(path, "", /*create=*/true));
  const BootstrapPlan& bootstrap = dir.data().identity().plan;
  draft.state.descriptor = shard.descriptor;
  if (shard.descriptor.shard != kv::kMetadataShard) draft.state.limits = bootstrap.limits;
  draft.state.session_limits = bootstrap.session_limits;
  return draft;
}

// A restore sets versions to the microseconds since 1970 (backup/restore.cc). kRecoveryLeap alone
// would leave a shard below them if its state is empty or has missed the end of the restore.
uint64_t FirstRevision(const kv::AppliedState& state, const RecoveryPlan& plan, WallTime now) {
  const uint64_t leapt = std::max(state.revision + kRecoveryLeap, plan.index.value());
  if (state.descriptor.shard == kv::kMetadataShard) return leapt;
  return std::max(leapt, kv::UnixMillis(now) * 1000);
}

void LeadAlone(const Identity& self, const RecoveryPlan& plan, const ShardPlan& shard, WallTime now,
               kv::AppliedState& state) {
  if (state.descriptor.slot_range != shard.descriptor.slot_range) {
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

absl::StatusOr<RevivedState> WriteRevivedState(StoppedDir& dir, const RecoveryPlan& plan,
                                               const ShardPlan& shard, Generation generation,
                                               const Assembly* assembly) {
  Disk& disk = dir.place().disk;
  const std::string path = dir.data().GenerationPath(shard.descriptor.shard, generation);
  // An interrupted run may have left a part of it.
  FLOTILLA_RETURN_IF_ERROR(disk.RemoveTree(path));
  FLOTILLA_RETURN_IF_ERROR(disk.CreateDir(ParentDir(path)));
  FLOTILLA_ASSIGN_OR_RETURN(
      Draft draft, assembly != nullptr ? WriteAndReplay(dir, *assembly, shard.from, path)
                   : shard.fate == ShardPlan::Fate::kRevived ? CopyAndReplay(dir, shard.from, path)
                                                             : BeginEmpty(dir, shard, path));
  LeadAlone(dir.data().identity(), plan, shard, dir.place().clock.WallNow(), draft.state);
  FLOTILLA_RETURN_IF_ERROR(
      draft.engine->Write(kv::StateMachine::InitialRows(draft.state), plan.index));
  FLOTILLA_ASSIGN_OR_RETURN(std::string note,
                            AwaitDurable(*draft.engine, plan.index, dir.place().pool));
  draft.engine.reset();
  FLOTILLA_RETURN_IF_ERROR(storage::SyncDirAndParents(disk, path));
  storage::SnapshotRecord record{
      .replica = plan.replica,
      .meta = draft.state.Meta(),
      .generation = generation,
      .hard_state = {.term = plan.term, .vote = {}, .commit = plan.index},
      .engine_note = std::move(note)};
  return RevivedState{std::move(record), OpenTxnsIn(draft.state)};
}

}  // namespace flotilla::node
