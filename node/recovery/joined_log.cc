#include "node/recovery/joined_log.h"

#include <algorithm>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>

#include "base/bytes.h"
#include "base/status_macros.h"
#include "kv/command.h"
#include "kv/rows/rows.h"

namespace flotilla::node {

namespace {

template <typename T, typename... Ts>
constexpr bool kIsOneOf = (std::is_same_v<T, Ts> || ...);

class ChangeFinder {
 public:
  explicit ChangeFinder(const storage::KeyRanges& among) : among_(among) {}

  absl::Status Note(const raft::Entry& entry) {
    NoteRow(kv::AppliedRowKey());
    if (entry.kind == raft::EntryKind::kConfiguration) NoteRow(kv::ShardRowKey());
    if (entry.kind != raft::EntryKind::kCommand) return absl::OkStatus();
    // Sessions, fields, indexes and all other rows follow from more than the commands show.
    if (!std::exchange(has_commands_, true)) {
      NoteRows("", kv::ShardRowKey());
      NoteRows(storage::KeyAfter(kv::ShardRowKey()), kv::AllDataRowsBegin());
      NoteRows(kv::AllDataRowsEnd(), "\xff");
    }
    FLOTILLA_ASSIGN_OR_RETURN(const kv::EntryPayload payload,
                              kv::DecodeEntryPayload(View(entry.payload)));
    for (const std::string_view bytes : payload.commands) {
      FLOTILLA_ASSIGN_OR_RETURN(const kv::Command command, kv::DecodeCommand(bytes));
      std::visit([&](const auto& one) { NoteOperation(one, command.keyspace); }, command.operation);
    }
    return absl::OkStatus();
  }

  PossibleChanges Finish() && { return std::move(changes_); }

 private:
  template <typename T>
  void NoteOperation(const T& operation, uint32_t keyspace) {
    using namespace kv;  // NOLINT(google-build-using-namespace)
    const auto note_key = [&](const KeyUse& use) {
      if (use.access == Access::kRead) return;
      const std::string from = DataRowKey(keyspace, use.key);
      if (use.range_end == nullptr) return NoteRow(from);
      NoteRows(from, use.range_end->empty() ? DataRowsEnd(keyspace)
                                            : DataRowKey(keyspace, *use.range_end));
    };
    changes_.expires |= kIsOneOf<T, Reap, RevokeLease>;
    changes_.sweeps |= kIsOneOf<T, SweepShard>;
    changes_.finishes_txns |= kIsOneOf<T, DecideTxn, FinishTxn>;
    if constexpr (DataOperation<T>) {
      operation.ListKeys(note_key);
    } else if constexpr (kIsOneOf<T, PrepareTxn>) {
      operation.body.ListKeys(note_key);
    } else if constexpr (kIsOneOf<T, SplitShard, CallOffSplit, SweepShard, RaiseLimits>) {
      NoteRow(ShardRowKey());
    } else if constexpr (!kIsOneOf<T, OpenSession, CloseSession, KeepAlive, Reap, DigestPage,
                                   KeepHistory, TrimHistory, DecideTxn, FinishTxn, ForgetTxns,
                                   HoldRanges, RecordIntents, ReleaseHold, DropView,
                                   SkipRevisions>) {
      // A restore, or an operation that this list does not know yet.
      changes_.rows = among_;
    }
  }

  void NoteRow(const std::string& key) { NoteRows(key, storage::KeyAfter(key)); }
  void NoteRows(std::string_view from, std::string_view to) {
    changes_.rows.Add(among_.Within(from, to));
  }

  const storage::KeyRanges& among_;
  PossibleChanges changes_;
  bool has_commands_ = false;
};

}  // namespace

std::optional<Term> TermAt(const storage::RecoveredGroup& group, LogIndex index) {
  if (index == group.snapshot.index) return group.snapshot.term;
  const auto entry = std::ranges::lower_bound(group.entries, index, {}, &raft::Entry::index);
  if (entry == group.entries.end() || entry->index != index) return std::nullopt;
  return entry->term;
}

absl::Status JoinedLog::Read(
    LogIndex first, LogIndex last,
    absl::FunctionRef<absl::Status(std::span<const raft::Entry>)> take) const {
  absl::Status taken;
  const auto take_and_advance = [&](std::span<const raft::Entry> entries) {
    first = entries.back().index.next();
    return taken = take(entries);
  };
  // One damaged entry fails the read of its neighbours, so a read without progress gets shorter.
  for (uint64_t count = last.next().value(); first <= last;) {
    const LogIndex before = first;
    absl::Status read = absl::DataLossError("no log has entry " + ToString(first));
    for (const auto& [dir, part_last] : parts_) {
      const LogIndex end = std::min({last, part_last, first + (count - 1)});
      if (first <= dir->Find(shard_)->snapshot.index || first > end) continue;
      read = dir->ReadEntries(shard_, first, end, take_and_advance);
      if (!taken.ok() || (!read.ok() && !absl::IsDataLoss(read))) return read;
    }
    if (first == before && count == 1) return read;
    count = first == before ? count / 2 : std::min(2 * count, last.value());
  }
  return absl::OkStatus();
}

absl::StatusOr<PossibleChanges> JoinedLog::FindChanges(LogIndex after, LogIndex last,
                                                       const storage::KeyRanges& among) const {
  ChangeFinder finder(among);
  const absl::Status read = Read(after.next(), last, [&](std::span<const raft::Entry> entries) {
    for (const raft::Entry& entry : entries) FLOTILLA_RETURN_IF_ERROR(finder.Note(entry));
    return absl::OkStatus();
  });
  if (absl::IsDataLoss(read)) return PossibleChanges{.rows = among};
  FLOTILLA_RETURN_IF_ERROR(read);
  return std::move(finder).Finish();
}

}  // namespace flotilla::node
