#include "node/replica/snapshot_installer.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/status_macros.h"

namespace flotilla::node {

namespace {

absl::StatusOr<ReplicaState> OpenReceived(storage::EngineSource& engines, const std::string& dir,
                                          const storage::SnapshotManifest& manifest) {
  FLOTILLA_ASSIGN_OR_RETURN(ReplicaState state,
                            OpenReplicaState(engines, dir, manifest.engine_note, manifest.group));
  if (state.machine->applied().Meta() != manifest.meta) {
    return absl::DataLossError("the snapshot's state is not what its manifest says");
  }
  return state;
}

}  // namespace

SnapshotInstaller::SnapshotInstaller(ReplicaShared& shared, ReplicaRequests& requests,
                                     ReplicaMembership& membership, HistoryCheck& history_check,
                                     LogTrimmer& trimmer, ShardSplitter& splitter,
                                     LeaderMaintenance& maintenance, Generation generation)
    : shared_(shared),
      context_(shared.context),
      requests_(requests),
      membership_(membership),
      history_check_(history_check),
      trimmer_(trimmer),
      splitter_(splitter),
      maintenance_(maintenance),
      receiver_(
          shared.shard, shared.context,
          [this](ReceivedSnapshot snapshot) {
            // The log may have grown since the offer.
            CommitSharedEntries(snapshot.history, snapshot.manifest.meta.index);
            shared_.phase.HoldSnapshot(std::move(snapshot));
            shared_.RequestTurn();
          },
          [this] { return DropTables(); }),
      generation_(generation) {}

bool SnapshotInstaller::IsNeeded(const raft::SnapshotMeta& meta) const {
  return shared_.core.WouldInstall(meta) || (shared_.IsDamaged() && IsInLog(meta));
}

// A sound replica has all that is in such a snapshot. For a damaged one it is too old.
SnapshotAnswer::Kind SnapshotInstaller::AnswerIfNotNeeded() const {
  return shared_.IsDamaged() ? SnapshotAnswer::Kind::kRefused : SnapshotAnswer::Kind::kInstalled;
}

void SnapshotInstaller::OnOffer(const SnapshotOffer& offer) {
  if (shared_.phase.has_failed()) return;
  const absl::StatusOr<storage::SnapshotManifest> manifest =
      storage::DecodeSnapshotManifest(offer.manifest);
  SnapshotAnswer answer{.transfer = offer.transfer, .group = shared_.shard};
  // The core has yet to hear of this leader. The leader that it knows may lack the snapshot's
  // entries, and would take them for acknowledged.
  const bool too_early = offer.term > shared_.core.term();
  if (!manifest.ok() || offer.to != shared_.self || manifest->group != shared_.shard || too_early ||
      !history_check_.Admits(offer, manifest->meta.index)) {
    answer.kind = SnapshotAnswer::Kind::kRefused;
  } else if (!shared_.phase.holds_snapshot() && !IsNeeded(manifest->meta)) {
    answer.kind = AnswerIfNotNeeded();
  } else {
    CommitSharedEntries(offer.history, manifest->meta.index);
    receiver_.OnOffer(offer, *manifest);
    requests_.reads().OnSnapshotOffered(manifest->meta.index);
    return;
  }
  context_.outbox.Add(offer.from.node, answer);
  shared_.RequestTurn();
}

// One of these entries may be a split that was committed with this replica's acknowledgement. The
// snapshot lacks the child's rows, so the split must be applied to the state that it replaces.
void SnapshotInstaller::CommitSharedEntries(const LogHistory& sender, LogIndex snapshot) {
  if (!shared_.phase.is_running() || shared_.IsDamaged()) return;
  raft::RaftCore& core = shared_.core;
  LogIndex index = std::min(core.last_index(), snapshot);
  while (index > core.commit() && core.TermAt(index) != sender.TermAt(index)) index = index.prev();
  // After a rollback, equal terms do not imply equal entries.
  if (index <= core.commit() || shared_.copy_history.log.Compare(sender, index) != Agreement::kSame)
    return;
  core.LearnCommit(index);
  shared_.RequestTurn();
}

void SnapshotInstaller::OnData(SnapshotData data) {
  if (!shared_.phase.has_failed()) receiver_.OnData(std::move(data));
}

void SnapshotInstaller::Install() {
  FLOTILLA_CHECK(shared_.phase.is_draining());
  // Appends may have overtaken it while it was on its way.
  if (!IsNeeded(shared_.phase.snapshot().manifest.meta)) return Discard(AnswerIfNotNeeded());
  // The old state is deleted afterwards, and more may have been committed since the offer.
  const ReceivedSnapshot& snapshot = shared_.phase.snapshot();
  if (shared_.Committed().Compare({snapshot.history, snapshot.manifest.meta.index}) ==
      Agreement::kDifferent) {
    return Discard(SnapshotAnswer::Kind::kRefused);
  }
  shared_.phase.BeginInstall();
  splitter_.DropDraft();
  const std::string dir =
      context_.dir.GenerationPath(shared_.shard, shared_.phase.snapshot().generation);
  shared_.applier.Replace(
      dir,
      [engines = &context_.env.engines, manifest = shared_.phase.snapshot().manifest, dir] {
        return OpenReceived(*engines, dir, manifest);
      },
      shared_.Alive([this](absl::StatusOr<kv::AppliedState> applied) {
        OnStateReplaced(std::move(applied));
      }));
}

void SnapshotInstaller::OnStateReplaced(absl::StatusOr<kv::AppliedState> applied) {
  if (!applied.ok()) {
    context_.env.logger.Error(
        "snapshot_install_failed",
        {{"shard", shared_.shard}, {"error", std::string(StdView(applied.status().message()))}});
    shared_.phase.EndInstall();
    // The old engine's reports were ignored during the attempt.
    if (shared_.applier.has_state()) trimmer_.OnDurable(shared_.applier.durable());
    Discard(SnapshotAnswer::Kind::kRefused);
    return;
  }
  shared_.applied = *std::move(applied);
  maintenance_.OnStateReplaced();
  trimmer_.OnStateReplaced();
  context_.log.Enqueue(
      shared_.shard, AdoptSnapshot(),
      shared_.Alive([this, replaced = generation_] { OnSnapshotDurable(replaced); }));
  shared_.RequestTurn();
}

// Takes over the snapshot's history, and returns the record that makes it the replica's state.
storage::LogRecord SnapshotInstaller::AdoptSnapshot() {
  const ReceivedSnapshot& snapshot = shared_.phase.snapshot();
  const raft::SnapshotMeta& meta = snapshot.manifest.meta;
  const raft::RaftStatus status = shared_.core.Status();
  const bool keeps_log = IsInLog(meta);
  // The replica may have compared pages of its old state at any index in its log.
  shared_.copy_history = {.ancestors = snapshot.ancestors,
                          .copied_at = keeps_log ? status.last_index : meta.index,
                          .log = keeps_log ? shared_.copy_history.log : snapshot.history,
                          .origins = shared_.applied.origins};
  shared_.commit_in_history = std::max(status.commit, meta.index);
  if (keeps_log) {
    return storage::GenerationRecord{.meta = meta,
                                     .generation = snapshot.generation,
                                     .engine_note = trimmer_.durable().note,
                                     .copy_history = EncodeCopyHistory(shared_.copy_history)};
  }
  return storage::SnapshotRecord{
      .replica = shared_.self.replica,
      .meta = meta,
      .generation = snapshot.generation,
      .hard_state = {status.term, status.vote, shared_.commit_in_history},
      .engine_note = trimmer_.durable().note,
      .copy_history = EncodeCopyHistory(shared_.copy_history)};
}

void SnapshotInstaller::OnSnapshotDurable(Generation replaced) {
  const raft::SnapshotMeta meta = shared_.phase.snapshot().manifest.meta;
  generation_ = shared_.phase.snapshot().generation;
  FLOTILLA_CHECK_EQ(shared_.applied.index, meta.index);
  FLOTILLA_CHECK_NE(generation_, replaced);
  // The new state is durable, and it or the log has all entries of the old one.
  if (!replaced.is_none()) {
    context_.retired.RemoveDir(context_.PathOfUnnamed(shared_.shard, replaced));
  }
  context_.metrics.snapshots_installed.Add();
  context_.env.logger.Info("snapshot_installed", {{"shard", shared_.shard}, {"index", meta.index}});
  if (shared_.IsDamaged()) {
    context_.env.logger.Info("replica_repaired", {{"shard", shared_.shard}});
    receiver_.Installed();
    return shared_.restart(absl::OkStatus());
  }
  const absl::Status installed = shared_.core.SnapshotInstalled({meta});
  // Nothing reached the core since it said that it would install this.
  FLOTILLA_CHECK_MSG(installed.ok(), std::string(StdView(installed.message())));
  trimmer_.OnSnapshotInstalled(meta.index);
  shared_.phase.EndInstall();
  requests_.writes().OnSnapshotInstalled(meta.index);
  requests_.reads().OnSnapshotInstalled();
  membership_.SettleWaiters();
  shared_.phase.ReleaseSnapshot();
  receiver_.Installed();
  shared_.RequestTurn();
}

// The replica goes on without state. Its node deletes the tables when it opens the replica again,
// which waits for this record.
bool SnapshotInstaller::DropTables() {
  if (!shared_.phase.is_running() || generation_.is_none() || splitter_.OwesChild() ||
      history_check_.was_ahead_of_leader()) {
    return false;
  }
  context_.env.logger.Warning("replica_tables_dropped", {{"shard", shared_.shard}});
  shared_.restart(absl::OkStatus());
  const storage::RecoveredGroup group = context_.log.Recall(shared_.shard)->group;
  context_.log.Enqueue(shared_.shard,
                       storage::GenerationRecord{.meta = group.snapshot,
                                                 .generation = {},
                                                 .engine_note = "",
                                                 .copy_history = group.copy_history},
                       [] {});
  context_.host.ScheduleTurn();
  return true;
}

void SnapshotInstaller::Discard(SnapshotAnswer::Kind kind) {
  shared_.phase.ReleaseSnapshot();
  receiver_.Discard(kind);
  shared_.RequestTurn();
}

}  // namespace flotilla::node
