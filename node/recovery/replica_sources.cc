#include "node/recovery/replica_sources.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "base/status_macros.h"
#include "kv/metadata/metadata.h"
#include "kv/rows/rows.h"
#include "kv/state_machine.h"
#include "node/peer/copy_history.h"
#include "node/recovery/assembled_rows.h"
#include "node/replica/start/replica_start.h"
#include "storage/leveldb/leveldb_salvage.h"

namespace flotilla::node {

namespace {

using storage::RecoveredGroup;

LogHistory HistoryOf(const RecoveredGroup& group) {
  LogHistory history = DecodeCopyHistory(group.copy_history, group.snapshot.index).log;
  history.Reconcile(group.entries, LastIndexOf(group));
  return history;
}

std::pair<std::optional<Term>, LogIndex> LastEntryOf(const RecoveredGroup& group) {
  return {TermAt(group, LastIndexOf(group)), LastIndexOf(group)};
}

// Whether `other` has committed the entries up to `commit`, and `home` has not.
bool Contradicts(const RecoveredGroup& other, LogIndex commit, const RecoveredGroup& home) {
  if (commit > LastIndexOf(home)) return true;
  const std::optional<Term> theirs = TermAt(other, commit);
  const std::optional<Term> ours = TermAt(home, commit);
  return (theirs.has_value() && ours.has_value() && theirs != ours) ||
         HistoryOf(other).ShowsRivalLeaders(HistoryOf(home)) ||
         HistoryOf(other).Compare(HistoryOf(home), commit) == Agreement::kDifferent;
}

// Two logs are equal up to an entry that has the same term in both.
LogIndex LastSharedEntry(const RecoveredGroup& other, LogIndex commit, const RecoveredGroup& home) {
  LogIndex index = LastIndexOf(other);
  while (index > commit && TermAt(other, index) != TermAt(home, index)) index = index.prev();
  return index;
}

// A log that was never trimmed needs no table, because the first state follows from the bootstrap.
std::optional<SourceState> BootstrapStateOf(StoppedDir& dir, const RecoveredGroup& group) {
  const BootstrapPlan& plan = dir.data().identity().plan;
  const bool is_metadata = group.group == kv::kMetadataShard;
  if (group.snapshot.index != LogIndex(1) || (!is_metadata && group.group.value() > plan.shards)) {
    return std::nullopt;
  }
  const kv::AppliedState state = BootstrapState(
      is_metadata ? sharding::ShardDescriptor{.shard = group.group, .slot_range = {}, .version = 1}
                  : BootstrapShards(plan.shards)[group.group.value() - 1],
      dir.data().identity());
  if (state.configuration != group.snapshot.configuration) return std::nullopt;
  const auto rows = std::make_shared<AssembledRows>(state.index);
  rows->Write(kv::StateMachine::InitialRows(state));
  return SourceState{{rows, {}}, state.index, state.index};
}

// Leaves `latest` unset where the index is unknown.
absl::StatusOr<std::vector<SourceState>> SalvageStates(StoppedDir& dir,
                                                       const RecoveredGroup& group) {
  std::vector<SourceState> states;
  if (group.generation.is_none()) return states;
  const absl::StatusOr<std::vector<storage::PartialState>> salvaged = storage::SalvageLevelDB(
      dir.place().disk, dir.data().GenerationPath(group.group, group.generation),
      group.engine_note);
  if (absl::IsDataLoss(salvaged.status()) || absl::IsNotFound(salvaged.status())) return states;
  FLOTILLA_RETURN_IF_ERROR(salvaged.status());
  for (const storage::PartialState& state : *salvaged) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> row,
                              state.rows->Get(kv::AppliedRowKey()));
    kv::AppliedState applied;
    if (row.has_value() && kv::DecodeAppliedRow(*row, &applied).ok()) {
      states.push_back({state, applied.index, applied.index});
    } else if (&state == &salvaged->front() && state.unknown.Contains(kv::AppliedRowKey())) {
      // The log is trimmed only as far as the tables reach.
      states.push_back({state, group.snapshot.index, LogIndex()});
    }
  }
  return states;
}

}  // namespace

absl::StatusOr<ReplicaSources> CollectSources(StoppedDir& home, std::span<StoppedDir* const> dirs,
                                              ShardId shard) {
  const RecoveredGroup& own = *home.Find(shard);
  ReplicaSources sources{JoinedLog(shard)};
  for (StoppedDir* const dir : dirs) {
    const RecoveredGroup* const group = dir->Find(shard);
    if (group == nullptr || dir->MayHaveWrongRows(shard)) continue;
    FLOTILLA_ASSIGN_OR_RETURN(std::vector<SourceState> states, SalvageStates(*dir, *group));
    if (auto first = BootstrapStateOf(*dir, *group)) states.push_back(*std::move(first));
    LogIndex commit = std::max(group->hard_state.commit, group->snapshot.index);
    for (const SourceState& state : states) commit = std::max(commit, state.earliest);
    if (Contradicts(*group, commit, own)) continue;
    sources.log.Add(*dir, LastSharedEntry(*group, commit, own));
    for (SourceState& state : states) {
      if (state.latest.is_none()) {
        // It has applied only committed entries, which a more advanced log has too.
        if (group->suspect || LastEntryOf(*group) > LastEntryOf(own)) continue;
        state.latest = std::min(LastIndexOf(*group), LastIndexOf(own));
      }
      sources.states.push_back(std::move(state));
    }
  }
  return sources;
}

}  // namespace flotilla::node
