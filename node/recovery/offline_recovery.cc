#include "node/recovery/offline_recovery.h"

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <tuple>
#include <utility>

#include "base/status_macros.h"
#include "kv/metadata/metadata.h"
#include "node/recovery/dir_survey.h"
#include "node/recovery/offline_log.h"
#include "node/recovery/revived_state.h"
#include "node/recovery/survivors.h"
#include "node/replica/start/replica_start.h"
#include "node/state/recovery_marks.h"
#include "storage/durable_dir.h"

namespace flotilla::node {

namespace {

std::string NameOf(ShardId shard) {
  return shard == kv::kMetadataShard ? "the metadata shard" : "shard " + ToString(shard);
}

std::string PendingPath(const StoppedDir& dir) {
  return JoinPath(dir.place().path, kPendingRecoveryFile);
}

// The text of a damage names paths, which depend on how the directory was given. Times depend on
// the clock of this machine, and what is assembled depends on the other directories.
NodeSurvey WithoutCircumstances(NodeSurvey survey) {
  survey.mentioned.clear();
  for (auto& [shard, replica] : survey.replicas) {
    if (replica.true_end.has_value()) {
      replica.last = {};
      replica.last_term = {};
      replica.configuration = {};
      replica.configuration_is_committed = replica.may_campaign = false;
      replica.states.clear();
      replica.owed_children.clear();
    }
    if (!replica.damage.empty()) replica.damage = "damaged";
    for (ReachableState& state : replica.states) state.committed_time = {};
  }
  return survey;
}

// The newest slots that the surveys know for a shard whose replicas cannot be read.
sharding::ShardDescriptor LastKnownSlots(ShardId shard, const std::vector<NodeSurvey>& surveys) {
  sharding::ShardDescriptor newest{.shard = shard, .slot_range = {}, .version = 0};
  const auto note = [&newest](const sharding::ShardDescriptor& known) {
    if (known.shard == newest.shard && known.version > newest.version) newest = known;
  };
  std::ranges::for_each(BootstrapShards(surveys.front().bootstrap_shards), note);
  for (const NodeSurvey& survey : surveys) {
    for (const sharding::ShardClaim& claim : survey.mentioned) note(claim.descriptor);
  }
  return newest;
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

// A directory may have finished this recovery before the one that needs its rows.
void TrustMarkedReplicas(StoppedDir& dir, const std::vector<NodeSurvey>& surveys) {
  const auto own = std::ranges::find(surveys, dir.data().identity().node, &NodeSurvey::node);
  if (own == surveys.end()) return;
  for (const auto& [shard, replica] : own->replicas) {
    const storage::RecoveredGroup* const group = dir.Find(shard);
    if (group != nullptr && group->replica == replica.replica && replica.true_end.has_value()) {
      dir.TrustRows(shard);
    }
  }
}

absl::Status AppendToLog(StoppedDir& dir, const std::map<ShardId, storage::LogRecord>& records) {
  const DirPlace& place = dir.place();
  if (records.empty()) return absl::OkStatus();
  return AppendOffline(dir.LogOptions(), place.disk, place.clock, place.random.Split(), records);
}

}  // namespace

absl::StatusOr<OfflineRecovery> OfflineRecovery::Prepare(const std::vector<DirPlace>& dirs,
                                                         std::vector<NodeSurvey> surveys,
                                                         OnProgress on_progress,
                                                         const std::vector<DirPlace>& copies) {
  OfflineRecovery recovery;
  recovery.on_progress_ = std::move(on_progress);
  recovery.surveys_ = std::move(surveys);
  for (const DirPlace& place : dirs) {
    recovery.on_progress_("reading the log of " + place.path);
    auto dir = StoppedDir::Open(place);
    if (!dir.ok()) return Annotate(dir.status(), place.path);
    recovery.dirs_.push_back(*std::move(dir));
  }
  FLOTILLA_RETURN_IF_ERROR(recovery.OpenCopies(copies));
  FLOTILLA_RETURN_IF_ERROR(recovery.AdoptPendingSurveys());
  FLOTILLA_RETURN_IF_ERROR(recovery.Survey());
  return recovery;
}

absl::Status OfflineRecovery::OpenCopies(const std::vector<DirPlace>& copies) {
  for (const DirPlace& place : copies) {
    on_progress_("reading the log of " + place.path);
    auto copy = StoppedDir::Open(place);
    if (!copy.ok()) return Annotate(copy.status(), place.path);
    const ClusterId theirs = (*copy)->data().identity().cluster;
    const auto is_related = [theirs](const auto& dir) {
      const ClusterId ours = dir->data().identity().cluster;
      return theirs == ours || IsRecoveredFrom(theirs, ours) || IsRecoveredFrom(ours, theirs);
    };
    if (std::ranges::none_of(dirs_, is_related)) {
      return absl::InvalidArgumentError(place.path + " belongs to another cluster");
    }
    copies_.push_back(*std::move(copy));
  }
  return absl::OkStatus();
}

std::vector<StoppedDir*> OfflineRecovery::Sources() const {
  std::vector<StoppedDir*> sources;
  for (const auto& dir : dirs_) sources.push_back(dir.get());
  for (const auto& copy : copies_) sources.push_back(copy.get());
  return sources;
}

StoppedDir* OfflineRecovery::DirOf(NodeId node) const {
  for (const auto& dir : dirs_) {
    if (dir->data().identity().node == node) return dir.get();
  }
  return nullptr;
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
  if (is_first_look) {
    // The first plan has shown that the directories belong together.
    FLOTILLA_RETURN_IF_ERROR(SurveyAssemblies());
    FLOTILLA_ASSIGN_OR_RETURN(plan_, PlanRecovery(surveys_));
  } else {
    for (const auto& dir : dirs_) FLOTILLA_RETURN_IF_ERROR(CheckMatchesSurvey(*dir));
    for (StoppedDir* const dir : Sources()) TrustMarkedReplicas(*dir, surveys_);
  }
  return FindLosses(is_first_look);
}

// Assembles each shard without a majority whose most advanced log belongs to a damaged replica.
absl::Status OfflineRecovery::SurveyAssemblies() {
  std::map<ShardId, std::vector<NodeSurvey*>> holders;
  for (NodeSurvey& survey : surveys_) {
    for (const auto& [shard, replica] : survey.replicas) {
      const bool is_sound = replica.damage.empty() && !replica.states.empty();
      if (is_sound || replica.true_end.has_value()) holders[shard].push_back(&survey);
    }
  }
  const Survivors survivors(surveys_);
  for (auto& [shard, nodes] : holders) {
    if (survivors.CanElect(shard)) continue;
    std::ranges::stable_sort(nodes, std::greater(), [id = shard](const NodeSurvey* node) {
      const ReplicaSurvey& replica = node->replicas.at(id);
      return std::tuple(replica.true_end.value_or(LogEnd{replica.last_term, replica.last}),
                        replica.damage.empty());
    });
    for (NodeSurvey* const node : nodes) {
      if (node->replicas.at(shard).damage.empty()) break;
      on_progress_("assembling " + NameOf(shard) + " from damaged replicas");
      const absl::StatusOr<bool> is_assembled =
          SurveyAssembly(*DirOf(node->node), Sources(), LastKnownSlots(shard, surveys_), *node);
      if (!is_assembled.ok()) return Annotate(is_assembled.status(), NameOf(shard));
      if (*is_assembled) break;
    }
  }
  return absl::OkStatus();
}

bool OfflineRecovery::IsToRevive(const ShardPlan& shard, StoppedDir& dir) const {
  const storage::RecoveredGroup* const group = dir.Find(shard.descriptor.shard);
  const bool is_done = group != nullptr && group->replica == plan_.replica;
  return shard.node == dir.data().identity().node && !is_done;
}

absl::StatusOr<std::pair<std::unique_ptr<Assembly>, ShardLoss>> OfflineRecovery::Assemble(
    const ShardPlan& shard) {
  const sharding::ShardDescriptor& source = shard.from.descriptor;
  on_progress_("assembling " + NameOf(source.shard) + " from damaged replicas");
  StoppedDir& home = *DirOf(shard.node);
  const storage::RecoveredGroup* const group = home.Find(source.shard);
  if (group == nullptr || group->snapshot.index > shard.from.last) {
    return absl::FailedPreconditionError("the replica of " + NameOf(source.shard) +
                                         " has changed since its survey");
  }
  FLOTILLA_ASSIGN_OR_RETURN(std::unique_ptr<Assembly> assembly,
                            Assembly::Begin(home, Sources(), source, shard.from.last));
  FLOTILLA_ASSIGN_OR_RETURN(ShardLoss loss, assembly->Finish(shard.from.last));
  return std::pair(std::move(assembly), std::move(loss));
}

// A survey has no keys, and an earlier one may have been taken with other directories at hand.
absl::Status OfflineRecovery::FindLosses(bool is_surveyed) {
  for (ShardPlan& shard : plan_.shards) {
    if (!shard.from.is_assembled) continue;
    const auto survey = std::ranges::find(surveys_, shard.node, &NodeSurvey::node);
    const bool is_at_end = shard.from.last == survey->replicas.at(shard.from.descriptor.shard).last;
    if (is_surveyed && is_at_end && !shard.from.has_loss) continue;
    StoppedDir* const home = DirOf(shard.node);
    if (home == nullptr || !IsToRevive(shard, *home)) continue;
    auto assembled = Assemble(shard);
    if (!assembled.ok()) return Annotate(assembled.status(), NameOf(shard.descriptor.shard));
    shard.from.has_loss = !assembled->second.empty();
    if (shard.from.has_loss) losses_[shard.descriptor.shard] = std::move(assembled->second);
  }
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

// Other revived replicas link their old tables, but an assembled one is a full copy.
absl::Status OfflineRecovery::CheckSpace(StoppedDir& dir) const {
  const DirPlace& place = dir.place();
  uint64_t needed = 0;
  for (const ShardPlan& shard : plan_.shards) {
    const storage::RecoveredGroup* const group = dir.Find(shard.from.descriptor.shard);
    if (!shard.from.is_assembled || !IsToRevive(shard, dir) || group == nullptr) continue;
    needed +=
        storage::BytesIn(place.disk, dir.data().GenerationPath(group->group, group->generation));
  }
  if (needed == 0) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t free, place.disk.FreeBytes(place.path));
  if (free >= needed) return absl::OkStatus();
  return absl::ResourceExhaustedError(place.path + " has " + std::to_string(free) +
                                      " bytes free, and needs " + std::to_string(needed) +
                                      "; free some space, or move it to a larger volume");
}

absl::Status OfflineRecovery::Apply() {
  if (!plan_.ChangesAnything()) return absl::OkStatus();
  // No node can start once the directories are marked.
  for (const auto& dir : dirs_) {
    if (pending_.empty()) FLOTILLA_RETURN_IF_ERROR(CheckSpace(*dir));
  }
  std::vector<StoppedDir*> unfinished;
  for (const auto& dir : dirs_) {
    const Identity& identity = dir->data().identity();
    if (identity.cluster == plan_.cluster && !pending_.contains(identity.node)) continue;
    unfinished.push_back(dir.get());
    // All directories are marked before the first one changes.
    FLOTILLA_RETURN_IF_ERROR(
        ReplaceFileDurably(dir->place().disk, PendingPath(*dir), EncodeSurveys(surveys_)));
  }
  // No log changes until all states are written, because each may be made of the others' replicas.
  std::vector<std::map<ShardId, storage::LogRecord>> batches;
  for (StoppedDir* dir : unfinished) {
    auto records = WriteStates(*dir);
    if (!records.ok()) return Annotate(records.status(), dir->place().path);
    batches.push_back(*std::move(records));
  }
  // One batch commits all of a directory, because one shard may be made of another's former state.
  for (size_t i = 0; i < unfinished.size(); ++i) {
    FLOTILLA_RETURN_IF_ERROR(
        Annotate(AppendToLog(*unfinished[i], batches[i]), unfinished[i]->place().path));
  }
  // Only now is no damaged replica needed any more.
  for (StoppedDir* dir : unfinished) {
    FLOTILLA_RETURN_IF_ERROR(Annotate(Finish(*dir), dir->place().path));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::map<ShardId, storage::LogRecord>> OfflineRecovery::WriteStates(
    StoppedDir& dir) {
  const DirPlace& place = dir.place();
  Generation generation;
  for (const storage::RecoveredGroup& group : dir.log().groups) {
    generation = std::max(generation, group.generation);
  }
  std::map<ShardId, storage::LogRecord> records = TombstonesFor(dir, plan_, surveys_);
  for (const ShardPlan& shard : plan_.shards) {
    const ShardId id = shard.descriptor.shard;
    if (!IsToRevive(shard, dir)) continue;
    std::pair<std::unique_ptr<Assembly>, ShardLoss> assembled;
    if (shard.from.is_assembled) {
      FLOTILLA_ASSIGN_OR_RETURN(assembled, Assemble(shard));
    }
    const auto reported = losses_.find(id);
    if (assembled.second != (reported == losses_.end() ? ShardLoss() : reported->second)) {
      return absl::FailedPreconditionError("the damage to " + NameOf(id) +
                                           " has changed since it was reported");
    }
    on_progress_("rewriting " + NameOf(id) + " in " + place.path);
    FLOTILLA_ASSIGN_OR_RETURN(RevivedState state, WriteRevivedState(dir, plan_, shard, ++generation,
                                                                    assembled.first.get()));
    records[id] = std::move(state.record);
    open_txns_.insert(open_txns_.end(), state.open_txns.begin(), state.open_txns.end());
  }
  return records;
}

absl::Status OfflineRecovery::Finish(StoppedDir& dir) {
  const DirPlace& place = dir.place();
  Identity identity = dir.data().identity();
  // A replica with damaged tables still votes, so it could elect a leader beside the revived one.
  std::map<ShardId, storage::LogRecord> marks;
  const auto own = std::ranges::find(surveys_, identity.node, &NodeSurvey::node);
  for (const ShardPlan& shard : plan_.shards) {
    const ShardId id = shard.descriptor.shard;
    if (shard.fate == ShardPlan::Fate::kKept || shard.node == identity.node) continue;
    const storage::RecoveredGroup* const group = dir.Find(id);
    if (group != nullptr && !group->suspect && !own->replicas.at(id).damage.empty()) {
      marks[id] = storage::SuspectRecord();
    }
  }
  FLOTILLA_RETURN_IF_ERROR(AppendToLog(dir, marks));
  identity.cluster = plan_.cluster;
  FLOTILLA_RETURN_IF_ERROR(dir.data().SaveIdentity(std::move(identity)));
  FLOTILLA_RETURN_IF_ERROR(
      place.disk.Rename(PendingPath(dir), JoinPath(place.path, kFinishedRecoveryFile)));
  return place.disk.SyncDir(place.path);
}

}  // namespace flotilla::node
