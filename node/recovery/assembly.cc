#include "node/recovery/assembly.h"

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "base/bytes.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/command.h"
#include "kv/rows/rows.h"
#include "raft/message_codec.h"

namespace flotilla::node {

namespace {

FLOTILLA_LIMIT(size_t, kCopyBatchBytes, 1 << 20, 1);

storage::KeyRanges DataRows() { return RowsOfKind(kv::AllDataRowsBegin()); }

absl::StatusOr<bool> HasRow(const storage::StateReader& rows, const std::string& key) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> row, rows.Get(key));
  return row.has_value();
}

// Sets the fields of the shard row, unless that is unreadable or still the parent's.
absl::StatusOr<bool> ReadOwnShardRow(const storage::StateReader& rows, ShardId shard,
                                     kv::AppliedState& state) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> row, rows.Get(kv::ShardRowKey()));
  if (!row.has_value()) return false;
  kv::AppliedState read = state;
  FLOTILLA_RETURN_IF_ERROR(kv::DecodeShardRow(*row, &read));
  if (read.descriptor.shard != shard) return false;
  state = std::move(read);
  return true;
}

// The ranges in which a key of `source` has a lease, or has expired by the clock of `later`.
absl::StatusOr<storage::KeyRanges> RangesThatExpire(const storage::StateReader& source,
                                                    const storage::KeyRanges& ranges,
                                                    const storage::StateReader& later) {
  kv::AppliedState state;
  state.expiry.clock_ms = UINT64_MAX;
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> applied,
                            later.Get(kv::AppliedRowKey()));
  if (applied.has_value()) {
    state = {};
    FLOTILLA_RETURN_IF_ERROR(kv::DecodeAppliedRow(*applied, &state));
  }
  storage::KeyRanges found;
  const std::unique_ptr<storage::RowIterator> rows = source.NewIterator();
  for (const auto& [from, to] : ranges.Within(kv::AllDataRowsBegin(), kv::AllDataRowsEnd())) {
    for (rows->SeekWithin(from, to); rows->Valid() && !found.Contains(from); rows->Next()) {
      FLOTILLA_ASSIGN_OR_RETURN(const kv::DataRow row, kv::DecodeDataRow(rows->value()));
      if (row.expiry.HasPassed(state.expiry.clock_ms) || row.lease != 0) found.Add(from, to);
    }
    FLOTILLA_RETURN_IF_ERROR(rows->status());
  }
  return found;
}

// All data rows if the state does not tell.
absl::StatusOr<storage::KeyRanges> RowsLockedIn(const storage::StateReader* rows, ShardId shard) {
  if (rows == nullptr) return DataRows();
  const absl::StatusOr<kv::AppliedState> state = kv::LoadApplied(*rows, shard);
  if (absl::IsDataLoss(state.status())) return DataRows();
  FLOTILLA_RETURN_IF_ERROR(state.status());
  return LockedRows(state->txns);
}

}  // namespace

Assembly::Assembly(StoppedDir& home, const sharding::ShardDescriptor& shard, LogIndex last,
                   ReplicaSources sources)
    : home_(home),
      group_(*home.Find(shard.shard)),
      shard_(shard),
      last_(last),
      sources_(std::move(sources)) {}

absl::StatusOr<std::unique_ptr<Assembly>> Assembly::Begin(StoppedDir& home,
                                                          std::span<StoppedDir* const> dirs,
                                                          const sharding::ShardDescriptor& shard,
                                                          LogIndex last) {
  FLOTILLA_ASSIGN_OR_RETURN(ReplicaSources sources, CollectSources(home, dirs, shard.shard));
  // The log of `home` leads on from here, even if no replica has flushed at this index.
  std::set<LogIndex> flushes = {home.Find(shard.shard)->snapshot.index};
  bool has_rows = false;
  for (const SourceState& source : sources.states) {
    if (source.IsAt(source.latest) && source.latest <= last) flushes.insert(source.latest);
    const std::unique_ptr<storage::RowIterator> rows = source.state.rows->NewIterator();
    rows->Seek("");
    FLOTILLA_RETURN_IF_ERROR(rows->status());
    has_rows |= rows->Valid();
  }
  if (!has_rows) return absl::DataLossError("no replica has a readable row");
  std::unique_ptr<Assembly> assembly(new Assembly(home, shard, last, std::move(sources)));
  FLOTILLA_ASSIGN_OR_RETURN(assembly->rows_,
                            assembly->AssembleAt(std::vector(flushes.begin(), flushes.end())));
  FLOTILLA_ASSIGN_OR_RETURN(const bool has_index, HasRow(assembly->rows(), kv::AppliedRowKey()));
  if (!has_index) FLOTILLA_RETURN_IF_ERROR(assembly->AssembleWithoutIndex());
  return assembly;
}

// What the log has changed since an older flush can only come from a replay of that one.
absl::StatusOr<std::shared_ptr<AssembledRows>> Assembly::AssembleAt(
    std::span<const LogIndex> flushes) {
  auto rows = std::make_shared<AssembledRows>(flushes.back());
  FLOTILLA_RETURN_IF_ERROR(FillFromAll(*rows));
  if (rows->unknown().empty() || flushes.size() == 1) return rows;
  FLOTILLA_ASSIGN_OR_RETURN(const std::shared_ptr<AssembledRows> older,
                            AssembleAt(flushes.first(flushes.size() - 1)));
  FLOTILLA_RETURN_IF_ERROR(older->Replay(log(), shard_.shard, rows->index()));
  FLOTILLA_RETURN_IF_ERROR(
      Fill(*rows, {{older, older->unknown()}, older->index(), older->index()}));
  return rows;
}

absl::Status Assembly::FillFromAll(AssembledRows& rows) {
  for (const bool is_same_index : {true, false}) {
    for (const SourceState& source : sources_.states) {
      if (source.IsAt(rows.index()) == is_same_index) FLOTILLA_RETURN_IF_ERROR(Fill(rows, source));
    }
  }
  return absl::OkStatus();
}

// A row of another index counts only if no entry in between can have changed it.
absl::Status Assembly::Fill(AssembledRows& rows, const SourceState& source) {
  storage::KeyRanges usable = rows.unknown();
  if (usable.empty()) return absl::OkStatus();
  if (source.IsAt(rows.index())) return rows.Fill(source.state, std::move(usable));
  const storage::StateReader& theirs = *source.state.rows;
  FLOTILLA_ASSIGN_OR_RETURN(const PossibleChanges changes,
                            log().FindChanges(std::min(rows.index(), source.earliest),
                                              std::max(rows.index(), source.latest), usable));
  usable.Remove(changes.rows);
  // Nothing tells which keys a later state has lost. Those of other shards that an earlier one
  // still has are swept again after the recovery.
  if ((changes.sweeps || changes.expires) && source.latest > rows.index())
    usable.Remove(DataRows());
  if (changes.expires) {
    FLOTILLA_ASSIGN_OR_RETURN(const storage::KeyRanges expiring,
                              RangesThatExpire(theirs, usable, rows));
    usable.Remove(expiring);
  }
  if (changes.finishes_txns) {
    const storage::StateReader* const before = rows.index() <= source.earliest ? &rows
                                               : source.IsAt(source.earliest)  ? &theirs
                                                                               : nullptr;
    FLOTILLA_ASSIGN_OR_RETURN(const storage::KeyRanges locked, RowsLockedIn(before, shard_.shard));
    usable.Remove(locked);
  }
  // The first entry of a child replaces its parent's shard row, without a command that says so.
  kv::AppliedState unused;
  FLOTILLA_ASSIGN_OR_RETURN(const bool is_own, ReadOwnShardRow(theirs, shard_.shard, unused));
  FLOTILLA_ASSIGN_OR_RETURN(const bool has_row, HasRow(theirs, kv::ShardRowKey()));
  if (has_row && !is_own) usable.Remove(kv::ShardRowKey(), storage::KeyAfter(kv::ShardRowKey()));
  return rows.Fill(source.state, std::move(usable));
}

// No replica knows which entries its rows reflect, so an exact replay is out of reach. The keys
// that the log does not name are right whatever the index is, and so are the fields of their
// collections. Those that it has let expire or has swept away would be gone by its end anyway.
absl::Status Assembly::AssembleWithoutIndex() {
  const LogIndex start = rows_->index();
  rows_ = std::make_shared<AssembledRows>(start);
  for (const SourceState& source : sources_.states) {
    storage::KeyRanges usable =
        rows_->unknown().Within(kv::AllDataRowsBegin(), kv::AllDataRowsEnd());
    FLOTILLA_ASSIGN_OR_RETURN(
        const PossibleChanges changes,
        log().FindChanges(std::min(start, source.earliest), LastIndexOf(group_), usable));
    if (changes.sweeps && source.latest > last_) continue;
    usable.Remove(changes.rows);
    if (source.earliest >= start) {
      usable.Add(rows_->unknown().Within(kv::FieldRowsPrefix(0), kv::DroppedRowKey(0)));
    }
    FLOTILLA_RETURN_IF_ERROR(rows_->Fill(source.state, std::move(usable)));
  }
  return absl::OkStatus();
}

absl::Status Assembly::GuessShardRow(kv::AppliedState& state) const {
  const BootstrapPlan& bootstrap = home_.data().identity().plan;
  state.descriptor = shard_;
  state.limits = bootstrap.limits;
  state.session_limits = bootstrap.session_limits;
  for (const SourceState& source : sources_.states) {
    kv::AppliedState other = state;
    FLOTILLA_ASSIGN_OR_RETURN(const bool is_own,
                              ReadOwnShardRow(*source.state.rows, shard_.shard, other));
    if (is_own && other.descriptor.version >= state.descriptor.version) state = std::move(other);
  }
  if (state.descriptor.version == 0) return absl::DataLossError("the shard's slots are unknown");
  state.last_split.reset();
  state.sweep_from = kv::AllDataRowsBegin();
  state.configuration = group_.snapshot.configuration;
  state.configuration_index = group_.snapshot.configuration_index;
  for (const raft::Entry& entry : group_.entries) {
    if (entry.kind != raft::EntryKind::kConfiguration || entry.index > state.index) continue;
    FLOTILLA_ASSIGN_OR_RETURN(state.configuration, raft::DecodeConfiguration(View(entry.payload)));
    state.configuration_index = entry.index;
  }
  return absl::OkStatus();
}

absl::StatusOr<kv::AppliedState> Assembly::Applied() const {
  kv::AppliedState state;
  FLOTILLA_ASSIGN_OR_RETURN(std::optional<std::string> row, rows_->Get(kv::AppliedRowKey()));
  if (row.has_value()) {
    FLOTILLA_RETURN_IF_ERROR(kv::DecodeAppliedRow(*row, &state));
  } else {
    state.index = group_.snapshot.index;
    state.term = group_.snapshot.term;
  }
  FLOTILLA_ASSIGN_OR_RETURN(row, rows_->Get(kv::ShardRowKey()));
  FLOTILLA_RETURN_IF_ERROR(row.has_value() ? kv::DecodeShardRow(*row, &state)
                                           : GuessShardRow(state));
  if (state.descriptor.shard == shard_.shard) return state;
  if (state.StandsAtSplit() && state.last_split->child.shard == shard_.shard) {
    return state.ChildState();
  }
  return absl::DataLossError("the rows are those of shard " + ToString(state.descriptor.shard));
}

absl::StatusOr<ShardLoss> Assembly::Finish(LogIndex last) {
  if (rows_->unknown().empty()) return ShardLoss();
  // The log may replace unknown rows, and at its end the states of unknown index lie behind.
  FLOTILLA_ASSIGN_OR_RETURN(const bool has_counters, HasRow(*rows_, kv::AppliedRowKey()));
  if (has_counters) {
    FLOTILLA_RETURN_IF_ERROR(rows_->Replay(log(), shard_.shard, last));
    FLOTILLA_RETURN_IF_ERROR(FillFromAll(*rows_));
  }
  FLOTILLA_ASSIGN_OR_RETURN(kv::AppliedState applied, Applied());
  if (!has_counters) {
    FLOTILLA_ASSIGN_OR_RETURN(applied.log_time, FirstStamp());
  }
  FLOTILLA_ASSIGN_OR_RETURN(remaining_, RemainingRows::Find(*rows_, applied, has_counters));
  ShardLoss loss = remaining_->loss();
  FLOTILLA_ASSIGN_OR_RETURN(const bool has_shard_row, HasRow(*rows_, kv::ShardRowKey()));
  loss.bookkeeping = !has_counters || !has_shard_row;
  FLOTILLA_ASSIGN_OR_RETURN(PossibleChanges rest,
                            log().FindChanges(rows_->index(), last, DataRows()));
  if (rest.finishes_txns || loss.txns) rest.rows.Add(remaining_->locked_rows());
  loss.in_doubt = KeysOfRows(rest.rows);
  if (!loss.in_doubt.empty()) loss.replayed_from = rows_->index().next();
  return loss;
}

absl::StatusOr<WallTime> Assembly::FirstStamp() const {
  WallTime stamp = home_.place().clock.WallNow();
  const auto first =
      std::ranges::find(group_.entries, raft::EntryKind::kCommand, &raft::Entry::kind);
  if (first == group_.entries.end()) return stamp;
  FLOTILLA_RETURN_IF_ERROR(
      log().Read(first->index, first->index, [&stamp](std::span<const raft::Entry> entries) {
        const auto payload = kv::DecodeEntryPayload(View(entries.front().payload));
        if (payload.ok()) stamp = std::min(stamp, payload->log_time);
        return payload.status();
      }));
  return stamp;
}

absl::Status Assembly::WriteTo(storage::Engine& engine) const {
  storage::WriteBatch batch;
  const auto put = [&](std::string_view key, std::string_view value) {
    batch.Put(std::string(key), std::string(value));
    if (batch.bytes() < kCopyBatchBytes) return absl::OkStatus();
    return engine.Write(std::exchange(batch, {}), rows_->index());
  };
  if (remaining_.has_value()) {
    FLOTILLA_RETURN_IF_ERROR(remaining_->CopyTo(put));
  } else {
    const std::unique_ptr<storage::RowIterator> rows = rows_->NewIterator();
    for (rows->Seek(""); rows->Valid(); rows->Next()) {
      FLOTILLA_RETURN_IF_ERROR(put(rows->key(), rows->value()));
    }
    FLOTILLA_RETURN_IF_ERROR(rows->status());
  }
  return engine.Write(batch, rows_->index());
}

}  // namespace flotilla::node
