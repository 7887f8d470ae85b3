// How a received snapshot becomes live: the new state is opened, then one log record names its
// generation and discards the log, and only then does the core hear of it.
#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/status_macros.h"
#include "node/replica/replica.h"

namespace flotilla::node {

namespace {

absl::StatusOr<ReplicaState> OpenReceived(storage::EngineSource& engines, const std::string& folder,
                                          const storage::SnapshotManifest& manifest) {
  FLOTILLA_ASSIGN_OR_RETURN(
      ReplicaState state, OpenReplicaState(engines, folder, manifest.engine_note, manifest.group));
  if (state.machine->applied().Meta() != manifest.meta) {
    return absl::DataLossError("the snapshot's state is not what its manifest says");
  }
  return state;
}

}  // namespace

void Replica::OnSnapshotOffer(const SnapshotOffer& offer) {
  if (shared_.failure.has_value()) return;
  const absl::StatusOr<storage::SnapshotManifest> manifest =
      storage::DecodeSnapshotManifest(offer.manifest);
  SnapshotAnswer answer{.transfer = offer.transfer, .group = shared_.shard};
  // The core has yet to hear of this leader. The leader that it knows may lack the snapshot's
  // entries, and would take them for acknowledged.
  const bool too_early = offer.term > shared_.core.term();
  if (!manifest.ok() || offer.to != shared_.self || manifest->group != shared_.shard || too_early) {
    answer.kind = SnapshotAnswer::Kind::kRefused;
  } else if (!shared_.install.has_value() && !shared_.core.WouldInstall(manifest->meta)) {
    // Everything in it is here already.
    answer.kind = SnapshotAnswer::Kind::kInstalled;
  } else {
    receiver_.OnOffer(offer, *manifest);
    return;
  }
  context_.outbox.Add(offer.from.node, answer);
  shared_.RequestTurn();
}

void Replica::OnSnapshotData(SnapshotData data) {
  if (!shared_.failure.has_value()) receiver_.OnData(std::move(data));
}

void Replica::OnSnapshotAnswer(const SnapshotAnswer& answer) {
  if (!shared_.failure.has_value()) sender_.OnAnswer(answer);
}

void Replica::BeginInstall() {
  if (!shared_.core.WouldInstall(shared_.install->manifest.meta)) {
    // Appends overtook it while it was on its way.
    DiscardInstall(SnapshotAnswer::Kind::kInstalled);
    return;
  }
  shared_.installing = true;
  splitter_.DropDraft();
  const std::string folder =
      context_.folder.GenerationPath(shared_.shard, shared_.install->generation);
  shared_.applier.Replace(
      folder,
      [engines = &context_.env.engines, manifest = shared_.install->manifest, folder] {
        return OpenReceived(*engines, folder, manifest);
      },
      shared_.Alive([this](absl::StatusOr<kv::AppliedState> applied) {
        OnStateReplaced(std::move(applied));
      }));
}

void Replica::OnStateReplaced(absl::StatusOr<kv::AppliedState> applied) {
  if (!applied.ok()) {
    context_.env.logger.Error(
        "snapshot_install_failed",
        {{"shard", shared_.shard}, {"error", std::string(StdView(applied.status().message()))}});
    shared_.installing = false;
    // The old engine's reports were ignored during the attempt.
    if (shared_.applier.has_state()) OnDurable(shared_.applier.durable());
    DiscardInstall(SnapshotAnswer::Kind::kRefused);
    return;
  }
  shared_.applied = *std::move(applied);
  splitter_.OnStateReplaced();
  trimmer_.OnStateReplaced();
  const raft::SnapshotMeta& meta = shared_.install->manifest.meta;
  const raft::RaftStatus status = shared_.core.Status();
  storage::SnapshotRecord record{
      .replica = shared_.self.replica,
      .meta = meta,
      .generation = shared_.install->generation,
      .hard_state = {status.term, status.vote, std::max(status.commit, meta.index)},
      .engine_note = trimmer_.durable().note};
  context_.log.Enqueue(
      shared_.shard, std::move(record),
      shared_.Alive([this, replaced = generation_] { OnSnapshotDurable(replaced); }));
  shared_.RequestTurn();
}

void Replica::OnSnapshotDurable(Generation replaced) {
  const raft::SnapshotMeta meta = shared_.install->manifest.meta;
  generation_ = shared_.install->generation;
  const absl::Status installed = shared_.core.SnapshotInstalled({meta});
  // Nothing reached the core since it said that it would install this.
  FLOTILLA_CHECK_MSG(installed.ok(), std::string(StdView(installed.message())));
  trimmer_.OnSnapshotInstalled(meta.index);
  shared_.installing = false;
  context_.metrics.snapshots_installed.Add();
  context_.env.logger.Info("snapshot_installed", {{"shard", shared_.shard}, {"index", meta.index}});
  requests_.OnSnapshotInstalled(meta.index);
  membership_.SettleWaiters();
  shared_.install.reset();
  receiver_.Installed();
  shared_.RequestTurn();
  if (!replaced.is_none()) {
    context_.retired.RemoveFolder(context_.folder.GenerationPath(shared_.shard, replaced));
  }
}

void Replica::DiscardInstall(SnapshotAnswer::Kind kind) {
  shared_.install.reset();
  receiver_.Discard(kind);
  shared_.RequestTurn();
}

}  // namespace flotilla::node
