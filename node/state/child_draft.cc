#include "node/state/child_draft.h"

#include <utility>
#include <vector>

#include "base/check.h"
#include "base/status_macros.h"
#include "storage/durable_dir.h"

namespace flotilla::node {

absl::Status MakeDurableDir(Disk& disk, const std::string& dir) {
  FLOTILLA_RETURN_IF_ERROR(disk.RemoveTree(dir));
  FLOTILLA_RETURN_IF_ERROR(disk.CreateDir(ParentDir(dir)));
  FLOTILLA_RETURN_IF_ERROR(disk.CreateDir(dir));
  const absl::Status synced = storage::SyncDirAndParents(disk, dir);
  // A sync after a failed sync is unreliable (fsyncgate).
  return synced.ok() ? synced : absl::DataLossError(synced.message());
}

absl::StatusOr<std::unique_ptr<ChildDraft>> ChildDraft::Open(
    storage::Engine& parent, ShardId shard, Disk& disk, storage::EngineSource& engines,
    const std::string& dir, absl::AnyInvocable<void()> on_durable) {
  FLOTILLA_RETURN_IF_ERROR(MakeDurableDir(disk, dir));
  FLOTILLA_ASSIGN_OR_RETURN(const std::string note, parent.Checkpoint(dir));
  std::unique_ptr<ChildDraft> draft(new ChildDraft);
  FLOTILLA_ASSIGN_OR_RETURN(draft->state_.engine, engines.OpenCopy(dir, note));
  FLOTILLA_ASSIGN_OR_RETURN(draft->state_.machine,
                            kv::StateMachine::Load(*draft->state_.engine, shard));
  draft->state_.dir = dir;
  draft->state_.engine->SetDurableListener(
      [listener = std::move(on_durable)](const storage::DurablePoint&) mutable { listener(); });
  return draft;
}

absl::Status ChildDraft::Follow(std::span<const raft::Entry> entries) {
  const LogIndex applied = state_.machine->applied().index;
  while (!entries.empty() && entries.front().index <= applied) entries = entries.subspan(1);
  while (!entries.empty()) {
    storage::WriteBatch batch;
    std::vector<kv::EntryResult> results;
    FLOTILLA_RETURN_IF_ERROR(state_.machine->Apply(*state_.engine, entries, &batch, &results));
    FLOTILLA_RETURN_IF_ERROR(state_.engine->Write(batch, state_.machine->applied().index));
    entries = entries.subspan(results.size());
  }
  return absl::OkStatus();
}

absl::Status ChildDraft::BecomeChild(const kv::StateMachine& parent) {
  const kv::AppliedState& applied = state_.machine->applied();
  if (applied.index != parent.applied().index) {
    return absl::FailedPreconditionError("the draft is behind");
  }
  // The same entries, applied to the same state.
  FLOTILLA_CHECK(applied == parent.applied());
  state_.machine = parent.MakeChild();
  return state_.engine->Flush();
}

}  // namespace flotilla::node
