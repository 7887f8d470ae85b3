#include "node/recovery/offline_recovery.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "base/status_macros.h"
#include "kv/metadata/metadata.h"
#include "node/recovery/dir_survey.h"
#include "node/recovery/offline_log.h"
#include "node/recovery/revived_state.h"
#include "node/state/recovery_marks.h"

namespace flotilla::node {

namespace {

std::string NameOf(ShardId shard) {
  return shard == kv::kMetadataShard ? "the metadata shard" : "shard " + ToString(shard);
}

std::string PendingPath(const StoppedDir& dir) {
  return JoinPath(dir.place().path, kPendingRecoveryFile);
}

// The text of a damage names paths, which depend on how the directory was given. Times depend on
// the clock of this machine.
NodeSurvey WithoutCircumstances(NodeSurvey survey) {
  for (auto& [shard, replica] : survey.replicas) {
    if (!replica.damage.empty()) replica.damage = "damaged";
    for (ReachableState& state : replica.states) state.committed_time = {};
  }
  return survey;
}

// The planned shards, and the children that kept shards may still make.
std::set<ShardId> ShardsThatGoOn(const RecoveryPlan& plan, const std::vector<NodeSurvey>& surveys) {
  std::set<ShardId> shards;
  for (const ShardPlan& shard : plan.shards) {
    shards.insert(shard.descriptor.shard);
    if (shard.fate != ShardPlan::Fate::kKept) continue;
    for (const NodeSurvey& survey : surveys) {
      const auto replica = survey.replicas.find(shard.descriptor.shard);
      if (replica == survey.replicas.end()) continue;
      shards.insert(replica->second.owed_children.begin(), replica->second.owed_children.end());
    }
  }
  return shards;
}

// If only a damaged replica knew of a shard, its slots belong to another one in the plan. No leader
// will remove that replica, and it would claim the slots should it become readable again.
std::map<ShardId, storage::LogRecord> TombstonesFor(StoppedDir& dir, const RecoveryPlan& plan,
                                                    const std::vector<NodeSurvey>& surveys) {
  const std::set<ShardId> going_on = ShardsThatGoOn(plan, surveys);
  const auto own = std::ranges::find(surveys, dir.data().identity().node, &NodeSurvey::node);
  std::map<ShardId, storage::LogRecord> tombstones;
  for (const auto& [shard, replica] : own->replicas) {
    const bool is_planned = going_on.contains(shard);
    if (is_planned || replica.damage.empty() || dir.Find(shard) == nullptr) continue;
    tombstones[shard] = storage::TombstoneRecord{ReplicaId(replica.replica.value() + 1)};
  }
  return tombstones;
}

}  // namespace

absl::StatusOr<OfflineRecovery> OfflineRecovery::Prepare(const std::vector<DirPlace>& dirs,
                                                         std::vector<NodeSurvey> surveys,
                                                         OnProgress on_progress) {
  OfflineRecovery recovery;
  recovery.on_progress_ = std::move(on_progress);
  recovery.surveys_ = std::move(surveys);
  for (const DirPlace& place : dirs) {
    recovery.on_progress_("reading the log of " + place.path);
    auto dir = StoppedDir::Open(place);
    if (!dir.ok()) return Annotate(dir.status(), place.path);
    recovery.dirs_.push_back(*std::move(dir));
  }
  FLOTILLA_RETURN_IF_ERROR(recovery.AdoptPendingSurveys());
  FLOTILLA_RETURN_IF_ERROR(recovery.Survey());
  return recovery;
}

// A half recovered directory would lead to another plan, so the first run's surveys count.
absl::Status OfflineRecovery::AdoptPendingSurveys() {
  for (const auto& dir : dirs_) {
    const std::string path = PendingPath(*dir);
    const absl::StatusOr<std::string> bytes = ReadWholeFile(dir->place().disk, path);
    if (absl::IsNotFound(bytes.status())) continue;
    auto surveys = bytes.ok() ? DecodeSurveys(*bytes) : bytes.status();
    if (!surveys.ok()) return Annotate(surveys.status(), path);
    if (!pending_.empty() && *surveys != surveys_) {
      return absl::FailedPreconditionError(
          path + " and the other data directories belong to different recoveries");
    }
    surveys_ = *std::move(surveys);
    pending_.insert(dir->data().identity().node);
  }
  return absl::OkStatus();
}

absl::Status OfflineRecovery::Survey() {
  const bool is_first_look = surveys_.empty();
  if (is_first_look) {
    for (const auto& dir : dirs_) {
      FLOTILLA_ASSIGN_OR_RETURN(surveys_.emplace_back(), SurveyOf(*dir));
    }
  }
  std::ranges::sort(surveys_, {}, &NodeSurvey::node);
  FLOTILLA_ASSIGN_OR_RETURN(plan_, PlanRecovery(surveys_));
  if (is_first_look) return absl::OkStatus();
  for (const auto& dir : dirs_) FLOTILLA_RETURN_IF_ERROR(CheckMatchesSurvey(*dir));
  return absl::OkStatus();
}

absl::StatusOr<NodeSurvey> OfflineRecovery::SurveyOf(StoppedDir& dir) const {
  const std::string& path = dir.place().path;
  auto survey = SurveyDir(
      dir, [&](ShardId shard) { on_progress_("checking " + NameOf(shard) + " in " + path); });
  if (!survey.ok()) return Annotate(survey.status(), path);
  return survey;
}

// The other machines plan by the survey, so it must still be true.
absl::Status OfflineRecovery::CheckMatchesSurvey(StoppedDir& dir) const {
  const Identity& identity = dir.data().identity();
  const std::string name = "node " + ToString(identity.node) + " (" + dir.place().path + ")";
  const auto survey = std::ranges::find(surveys_, identity.node, &NodeSurvey::node);
  if (survey == surveys_.end()) return absl::InvalidArgumentError("the surveys lack " + name);
  if (pending_.contains(identity.node) || identity.cluster == plan_.cluster) {
    return absl::OkStatus();
  }
  FLOTILLA_ASSIGN_OR_RETURN(NodeSurvey now, SurveyOf(dir));
  if (WithoutCircumstances(std::move(now)) == WithoutCircumstances(*survey))
    return absl::OkStatus();
  return absl::FailedPreconditionError(name + " has changed since its survey was taken");
}

std::set<NodeId> OfflineRecovery::Elsewhere() const {
  std::set<NodeId> nodes = plan_.survivors;
  for (const auto& dir : dirs_) nodes.erase(dir->data().identity().node);
  return nodes;
}

absl::Status OfflineRecovery::Apply() {
  if (!plan_.ChangesAnything()) return absl::OkStatus();
  std::vector<StoppedDir*> unfinished;
  for (const auto& dir : dirs_) {
    const Identity& identity = dir->data().identity();
    if (identity.cluster == plan_.cluster && !pending_.contains(identity.node)) continue;
    unfinished.push_back(dir.get());
    // All directories are marked before the first one changes.
    FLOTILLA_RETURN_IF_ERROR(
        ReplaceFileDurably(dir->place().disk, PendingPath(*dir), EncodeSurveys(surveys_)));
  }
  for (StoppedDir* dir : unfinished) {
    FLOTILLA_RETURN_IF_ERROR(Annotate(Rewrite(*dir), dir->place().path));
  }
  return absl::OkStatus();
}

absl::Status OfflineRecovery::Rewrite(StoppedDir& dir) {
  const DirPlace& place = dir.place();
  Identity identity = dir.data().identity();
  Generation generation;
  for (const storage::RecoveredGroup& group : dir.log().groups) {
    generation = std::max(generation, group.generation);
  }
  std::map<ShardId, storage::LogRecord> records = TombstonesFor(dir, plan_, surveys_);
  for (const ShardPlan& shard : plan_.shards) {
    const ShardId id = shard.descriptor.shard;
    const storage::RecoveredGroup* const group = dir.Find(id);
    const bool is_done = group != nullptr && group->replica == plan_.replica;
    if (shard.node != identity.node || is_done) continue;
    on_progress_("rewriting " + NameOf(id) + " in " + place.path);
    FLOTILLA_ASSIGN_OR_RETURN(RevivedState state,
                              WriteRevivedState(dir, plan_, shard, ++generation));
    records[id] = std::move(state.record);
    open_txns_.insert(open_txns_.end(), state.open_txns.begin(), state.open_txns.end());
  }
  // One batch commits them all, because one shard may be made of another's former state.
  if (!records.empty()) {
    FLOTILLA_RETURN_IF_ERROR(
        AppendOffline(dir.LogOptions(), place.disk, place.clock, place.random.Split(), records));
  }
  identity.cluster = plan_.cluster;
  FLOTILLA_RETURN_IF_ERROR(dir.data().SaveIdentity(std::move(identity)));
  FLOTILLA_RETURN_IF_ERROR(
      place.disk.Rename(PendingPath(dir), JoinPath(place.path, kFinishedRecoveryFile)));
  return place.disk.SyncDir(place.path);
}

}  // namespace flotilla::node
