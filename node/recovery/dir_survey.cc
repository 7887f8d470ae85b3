#include "node/recovery/dir_survey.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <memory>
#include <set>
#include <utility>
#include <variant>
#include <vector>

#include "base/bytes.h"
#include "base/status_macros.h"
#include "kv/metadata/metadata.h"
#include "kv/rows/rows.h"
#include "kv/state_machine.h"
#include "node/recovery/assembly.h"
#include "node/recovery/log_time_bound.h"
#include "sharding/shard_map_codec.h"

namespace flotilla::node {

namespace {

using Mentions = std::map<ShardId, sharding::ShardClaim>;

// Takes the shard out of a row of the metadata shard, if it is such a row.
absl::Status NoteMetadataRow(std::string_view key, std::string_view value, Mentions& mentions) {
  if (!key.starts_with(std::string(kv::kMetadataPrefix) + 's')) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const sharding::ShardMapDelta delta,
                            sharding::DecodeShardMapDelta(value));
  for (const sharding::ShardMapDelta::Item& item : delta.items) {
    mentions[item.shard.claim.descriptor.shard] = item.shard.claim;
  }
  return absl::OkStatus();
}

// What the logs of a directory say about the time.
struct DirTimes {
  // The time of these replicas rests on one stamp.
  std::set<ShardId> unconfirmed;
  // The newest time of any other replica.
  WallTime newest_confirmed{};
};

// Follows one replica's log on top of its read-only state. The state machine gets only the entries
// and commands that change members and slots. Those read no rows, so its batches can be dropped.
class Rehearsal {
 public:
  Rehearsal(StoppedDir& dir, const storage::RecoveredGroup& group, Mentions& mentions,
            DirTimes& times)
      : dir_(dir), group_(group), mentions_(mentions), times_(times) {}

  absl::Status Run(ReplicaSurvey& survey) {
    FLOTILLA_RETURN_IF_ERROR(OpenState());
    // This checks every checksum. The chosen replica becomes the only one, so a bad block must show
    // while another can still be chosen.
    FLOTILLA_RETURN_IF_ERROR(ReadAllRows(*state_));
    JoinedLog log(group_.group);
    log.Add(dir_, survey.last);
    return FollowLog(log, survey);
  }

  absl::Status Run(const Assembly& assembly, ReplicaSurvey& survey) {
    FLOTILLA_ASSIGN_OR_RETURN(const kv::AppliedState assembled, assembly.Applied());
    auto rows = std::make_unique<AssembledRows>(assembled.index);
    rows->Write(kv::StateMachine::InitialRows(assembled));
    state_ = std::move(rows);
    FLOTILLA_ASSIGN_OR_RETURN(machine_, kv::StateMachine::Load(*state_, group_.group));
    if (IsMetadata()) FLOTILLA_RETURN_IF_ERROR(ReadAllRows(assembly.rows()));
    return FollowLog(assembly.log(), survey);
  }

 private:
  absl::Status FollowLog(const JoinedLog& log, ReplicaSurvey& survey) {
    // A suspect log has lost its entries, and the applied state is all that is left.
    const LogIndex last = group_.suspect ? applied().index : LastIndexOf(group_);
    if (applied().index < group_.snapshot.index || applied().index > last) {
      if (applied().index > last) survey.true_end.reset();
      return absl::DataLossError("the applied index is outside the range of the log");
    }
    commit_ = std::max(group_.hard_state.commit, applied().index);
    FLOTILLA_RETURN_IF_ERROR(ReadAppliedStamps());
    NoteCommitted();
    NoteSplit();
    absl::Status followed;
    const auto follow = [&](std::span<const raft::Entry> entries) {
      for (const raft::Entry& entry : entries) FLOTILLA_RETURN_IF_ERROR(followed = Follow(entry));
      return absl::OkStatus();
    };
    const absl::Status read = log.Read(applied().index.next(), last, follow);
    if (!followed.ok() || !absl::IsDataLoss(read)) FLOTILLA_RETURN_IF_ERROR(read);
    // An unreadable entry ends what the replica can reach.
    if (!read.ok() && survey.damage.empty()) {
      survey.damage = "the log lost the command of entry " + ToString(applied().index.next());
    }
    NoteState(applied().descriptor);
    if (time_bound_.stamps() < 2) {
      times_.unconfirmed.insert(group_.group);
    } else {
      times_.newest_confirmed = std::max(times_.newest_confirmed, states_.back().committed_time);
    }
    survey.last = applied().index;
    survey.last_term = applied().term;
    survey.configuration = applied().configuration;
    survey.configuration_is_committed = applied().configuration_index <= commit_;
    survey.may_campaign = is_committed_voter_ || survey.configuration.IsVoter(group_.replica);
    survey.states = std::move(states_);
    survey.owed_children = std::move(owed_children_);
    return absl::OkStatus();
  }

  const kv::AppliedState& applied() const { return machine_->applied(); }
  bool IsMetadata() const { return group_.group == kv::kMetadataShard; }

  absl::Status OpenState() {
    auto state = dir_.place().engines.OpenReadOnly(
        dir_.data().GenerationPath(group_.group, group_.generation), group_.engine_note);
    if (absl::IsNotFound(state.status()))
      return absl::DataLossError("the applied state is missing");
    FLOTILLA_ASSIGN_OR_RETURN(state_, std::move(state));
    FLOTILLA_ASSIGN_OR_RETURN(machine_, kv::StateMachine::Load(*state_, group_.group));
    return absl::OkStatus();
  }

  absl::Status ReadAllRows(const storage::StateReader& state) {
    const std::unique_ptr<storage::RowIterator> rows = state.NewIterator();
    for (rows->Seek(""); rows->Valid(); rows->Next()) {
      if (!IsMetadata() || !rows->key().starts_with(kv::DataRowKey(0, ""))) continue;
      FLOTILLA_ASSIGN_OR_RETURN(const kv::DataRow row, kv::DecodeDataRow(rows->value()));
      FLOTILLA_RETURN_IF_ERROR(NoteMetadataRow(kv::UserKey(rows->key()), row.value, mentions_));
    }
    return rows->status();
  }

  // The state keeps only the greatest stamp, which is the wrong one if a clock was ever ahead.
  absl::Status ReadAppliedStamps() {
    if (group_.suspect) return absl::OkStatus();
    const auto note = [this](std::span<const raft::Entry> entries) {
      for (const raft::Entry& entry : entries) FLOTILLA_RETURN_IF_ERROR(NoteStamp(entry));
      return absl::OkStatus();
    };
    absl::Status read =
        dir_.ReadEntries(group_.group, group_.snapshot.index.next(), applied().index, note);
    // The state is whole without these entries, and a gap only makes the time earlier.
    return absl::IsDataLoss(read) ? absl::OkStatus() : read;
  }

  absl::Status NoteStamp(const raft::Entry& entry) {
    if (entry.kind != raft::EntryKind::kCommand || entry.index > commit_) return absl::OkStatus();
    FLOTILLA_ASSIGN_OR_RETURN(const kv::EntryPayload payload,
                              kv::DecodeEntryPayload(View(entry.payload)));
    time_bound_.Add(payload.log_time, std::chrono::milliseconds(payload.elapsed.measured_ms));
    return absl::OkStatus();
  }

  absl::Status Follow(raft::Entry entry) {
    FLOTILLA_RETURN_IF_ERROR(NoteStamp(entry));
    if (entry.kind == raft::EntryKind::kCommand) {
      FLOTILLA_ASSIGN_OR_RETURN(std::string payload, Strip(entry));
      entry.payload = MakeBytes(std::move(payload));
    }
    storage::WriteBatch dropped;
    std::vector<kv::EntryResult> results;
    FLOTILLA_RETURN_IF_ERROR(machine_->Apply(*state_, {&entry, 1}, &dropped, &results));
    if (entry.index <= commit_) NoteCommitted();
    if (applied().StandsAtSplit()) NoteSplit();
    return absl::OkStatus();
  }

  // Returns the payload with the commands that change slots.
  absl::StatusOr<std::string> Strip(const raft::Entry& entry) {
    FLOTILLA_ASSIGN_OR_RETURN(const kv::EntryPayload payload,
                              kv::DecodeEntryPayload(View(entry.payload)));
    if (entry.index > commit_) commands_beyond_ += payload.commands.size();
    std::vector<std::string_view> kept;
    for (const std::string_view bytes : payload.commands) {
      FLOTILLA_ASSIGN_OR_RETURN(const kv::Command command, kv::DecodeCommand(bytes));
      if (std::holds_alternative<kv::SplitShard>(command.operation) ||
          std::holds_alternative<kv::CallOffSplit>(command.operation)) {
        kept.push_back(bytes);
      }
      if (IsMetadata()) FLOTILLA_RETURN_IF_ERROR(NoteMetadataChange(command));
    }
    return kv::EncodeEntryPayload(payload.log_time, kept);
  }

  // A shard's claim was true even if the transaction that records it has no effect.
  absl::Status NoteMetadataChange(const kv::Command& command) {
    const auto* const txn = std::get_if<kv::Txn>(&command.operation);
    if (txn == nullptr) return absl::OkStatus();
    for (const kv::SimpleOperation& operation : txn->then) {
      if (const auto* const put = std::get_if<kv::Put>(&operation)) {
        FLOTILLA_RETURN_IF_ERROR(NoteMetadataRow(put->key, put->value, mentions_));
      }
    }
    return absl::OkStatus();
  }

  void NoteCommitted() {
    committed_time_ = time_bound_.stamps() > 0 ? time_bound_.time() : applied().log_time;
    is_committed_voter_ = applied().configuration.IsVoter(group_.replica);
  }

  void NoteSplit() {
    if (!applied().last_split.has_value()) return;
    const kv::ShardSplit& split = *applied().last_split;
    if (split.index <= commit_) {
      mentions_.try_emplace(split.child.shard, sharding::ShardClaim{.descriptor = split.child});
    }
    if (!applied().StandsAtSplit()) return;
    sharding::ShardDescriptor uncut = applied().descriptor;
    uncut.slot_range.last = split.child.slot_range.last;
    uncut.version = split.child.version - 1;
    NoteState(uncut);
    if (applied().configuration.IsMember(group_.replica) && !WasEverHere(split.child.shard)) {
      owed_children_.push_back(split.child.shard);
    }
  }

  bool WasEverHere(ShardId shard) const {
    return dir_.Find(shard) != nullptr ||
           std::ranges::any_of(dir_.log().tombstones,
                               [shard](const auto& tombstone) { return tombstone.group == shard; });
  }

  void NoteState(const sharding::ShardDescriptor& descriptor) {
    // A time that is yet to come is wrong, and nothing says by how much.
    const bool has_passed = committed_time_ <= dir_.place().clock.WallNow();
    states_.push_back({.descriptor = descriptor,
                       .last = applied().index,
                       .committed = std::min(commit_, applied().index),
                       .committed_time = has_passed ? committed_time_ : WallTime(),
                       .commands_beyond = commands_beyond_});
  }

  StoppedDir& dir_;
  const storage::RecoveredGroup& group_;
  Mentions& mentions_;
  DirTimes& times_;
  std::unique_ptr<storage::StateReader> state_;
  std::unique_ptr<kv::StateMachine> machine_;
  LogIndex commit_;
  LogTimeBound time_bound_;
  WallTime committed_time_{};
  bool is_committed_voter_ = false;
  uint64_t commands_beyond_ = 0;
  std::vector<ReachableState> states_;
  std::vector<ShardId> owed_children_;
};

absl::StatusOr<ReplicaSurvey> SurveyReplica(StoppedDir& dir, const storage::RecoveredGroup& group,
                                            Mentions& mentions, DirTimes& times) {
  ReplicaSurvey survey;
  survey.replica = group.replica;
  survey.term = std::max(group.hard_state.term, group.snapshot.term);
  survey.last = group.entries.empty() ? group.snapshot.index : group.entries.back().index;
  survey.last_term = group.entries.empty() ? group.snapshot.term : group.entries.back().term;
  if (group.suspect)
    survey.damage =
        "the replica is suspect: its log may lack acknowledged records, or its rows were outvoted";
  // A new replica awaits its first snapshot.
  if (group.generation.is_none() && (group.suspect || survey.last.is_none())) return survey;
  if (!group.suspect) survey.true_end = {survey.last_term, survey.last};
  const absl::Status read = Rehearsal(dir, group, mentions, times).Run(survey);
  if (absl::IsDataLoss(read)) {
    survey.damage = std::string(StdView(read.message()));
  } else if (!read.ok()) {
    return Annotate(read, "shard " + ToString(group.group));
  }
  if (survey.damage.empty()) survey.true_end.reset();
  return survey;
}

}  // namespace

absl::StatusOr<NodeSurvey> SurveyDir(StoppedDir& dir, absl::FunctionRef<void(ShardId)> begins) {
  const Identity& identity = dir.data().identity();
  NodeSurvey survey{.node = identity.node,
                    .incarnation = identity.incarnation,
                    .cluster = identity.cluster,
                    .bootstrap_shards = identity.plan.shards};
  for (const storage::RecoveredTombstone& tombstone : dir.log().tombstones) {
    survey.lowest_allowed[tombstone.group] = tombstone.lowest_allowed;
  }
  DirTimes times;
  for (const storage::RecoveredGroup& group : dir.log().groups) {
    begins(group.group);
    Mentions mentions;
    FLOTILLA_ASSIGN_OR_RETURN(survey.replicas[group.group],
                              SurveyReplica(dir, group, mentions, times));
    for (auto& [shard, claim] : mentions) survey.mentioned.push_back(std::move(claim));
  }
  // A lone stamp is believed as far as the other shards show that this node was following.
  for (const ShardId shard : times.unconfirmed) {
    for (ReachableState& state : survey.replicas[shard].states) {
      state.committed_time = std::min(state.committed_time, times.newest_confirmed);
    }
  }
  return survey;
}

absl::StatusOr<bool> SurveyAssembly(StoppedDir& home, std::span<StoppedDir* const> sources,
                                    const sharding::ShardDescriptor& shard, NodeSurvey& survey) {
  ReplicaSurvey replica = survey.replicas.at(shard.shard);
  Mentions mentions;
  DirTimes times;
  const auto assemble = [&]() -> absl::StatusOr<ShardLoss> {
    FLOTILLA_ASSIGN_OR_RETURN(const std::unique_ptr<Assembly> assembly,
                              Assembly::Begin(home, sources, shard, replica.true_end->index));
    FLOTILLA_RETURN_IF_ERROR(
        Rehearsal(home, *home.Find(shard.shard), mentions, times).Run(*assembly, replica));
    return assembly->Finish(replica.last);
  };
  const absl::StatusOr<ShardLoss> loss = assemble();
  if (absl::IsDataLoss(loss.status())) return false;
  FLOTILLA_RETURN_IF_ERROR(loss.status());
  for (auto& [id, claim] : mentions) survey.mentioned.push_back(std::move(claim));
  // The metadata shard can learn the cluster anew, but cannot work with a part of its rows.
  if (shard.shard == kv::kMetadataShard && !loss->empty()) return false;
  const ReplicaSurvey& alone = survey.replicas.at(shard.shard);
  if (!alone.states.empty() && replica.last <= alone.last) return false;
  for (ReachableState& state : replica.states) {
    state.is_assembled = true;
    state.has_loss = !loss->empty();
    if (!times.unconfirmed.empty()) state.committed_time = {};
  }
  survey.replicas[shard.shard] = replica;
  return replica.last == LastIndexOf(*home.Find(shard.shard));
}

}  // namespace flotilla::node
