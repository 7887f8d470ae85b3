// How each kept range saves its last changes from the trimming of the shard's history. All numbers
// here are part of the log's meaning.
#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/rows/change_log.h"
#include "kv/rows/kept_ranges.h"

namespace flotilla::kv {

namespace {

// One trim saves about this much, however many ranges contain its changes.
FLOTILLA_LIMIT(uint64_t, kRowsSavedPerTrim, 8192, 2);
FLOTILLA_LIMIT(uint64_t, kBytesSavedPerTrim, 8 << 20, 256);

void SpendWork(Usage& work, uint64_t bytes) {
  work.bytes -= std::min(work.bytes, bytes);
  work.count = work.bytes == 0 || work.count == 0 ? 0 : work.count - 1;
}

bool IsPastRetention(uint64_t time_ms, const CommandScope& scope, const TrimHistory& trim) {
  return scope.recording.time_ms - time_ms > trim.keep_ms;
}

const std::string& ChangedKey(const ChangeRow& row) { return row.change.row.key; }

uint64_t RevisionOfRow(const ChangeRow& row) { return row.change.revision(); }

}  // namespace

// Saved changes may add a quarter to the history. A range gets a part of what its user has left,
// so any number of busy ranges leave as much room for a quiet one as each of them has.
uint64_t KeptRanges::MaxSavedBytes(const RangeRow& range, const TrimHistory& trim) const {
  FLOTILLA_LIMIT(uint64_t, kMaxBytesPerRange, 2 << 20, 64);
  const uint64_t room =
      RoomFor(saved_.Of(*range.user).bytes, saved_.total().bytes, trim.keep_bytes / 4);
  return std::min(kMaxBytesPerRange, room / 4);
}

void KeptRanges::Save(const CommandScope& scope, const TrimHistory& trim,
                      std::vector<ChangeRow> trimmed) {
  std::erase_if(trimmed, [](const auto& row) { return row.change.type == Change::Type::kLapse; });
  if (trimmed.empty()) return;
  std::ranges::sort(trimmed, {}, ChangedKey);
  std::vector<std::pair<Range*, std::span<const ChangeRow>>> affected;
  for (Range& range : ranges_) {
    if (!range.second.user.has_value()) continue;
    const auto& [from, to] = range.first;
    const auto first = std::ranges::lower_bound(trimmed, from, {}, ChangedKey);
    const auto end =
        to.empty() ? trimmed.end() : std::ranges::lower_bound(trimmed, to, {}, ChangedKey);
    if (first < end) affected.emplace_back(&range, std::span<const ChangeRow>(first, end));
  }
  // The quietest ranges come first, in case the work runs out.
  std::ranges::stable_sort(affected, {}, [](const auto& one) { return one.second.size(); });
  Usage work{kRowsSavedPerTrim, kBytesSavedPerTrim};
  for (const auto& [range, changes] : affected) {
    RangeRow& row = range->second;
    if (row.saved.floor >= scope.recording.history->floor) continue;
    if (work.count > 0) {
      SaveIn(scope, trim, row, changes, work);
    } else {
      DropSaved(scope, row);
      row.saved.floor = scope.recording.history->floor;
    }
    scope.rows.Put(RangeRowKey(range->first), EncodeRangeRow(row));
  }
}

void KeptRanges::SaveIn(const CommandScope& scope, const TrimHistory& trim, RangeRow& range,
                        std::span<const ChangeRow> trimmed, Usage& work) {
  SavedChanges& saved = range.saved;
  uint64_t floor = saved.floor;
  std::vector<const ChangeRow*> rows;
  for (const ChangeRow& row : trimmed) {
    if (IsPastRetention(row.time_ms, scope, trim)) floor = std::max(floor, RevisionOfRow(row));
  }
  for (const ChangeRow& row : trimmed) {
    if (RevisionOfRow(row) > floor) rows.push_back(&row);
  }
  std::ranges::sort(rows, {}, [](const ChangeRow* row) { return RevisionOfRow(*row); });
  // Sorting is work too, even if nothing fits.
  SpendWork(work, rows.size() * sizeof(uint64_t));
  size_t first = rows.size();
  for (uint64_t room = MaxSavedBytes(range, trim); first > 0; --first) {
    const uint64_t bytes = rows[first - 1]->change.ByteSize();
    if (bytes > room || rows.size() - first == kMaxSavedPerRange) break;
    room -= bytes;
  }
  if (first > 0) floor = RevisionOfRow(*rows[first - 1]);
  // The changes before a gap are of no use.
  if (std::exchange(saved.floor, floor) != floor) DropSaved(scope, range);
  for (const ChangeRow* const row : std::span(rows).subspan(first)) {
    if (saved.count() == 0) saved.oldest_ms = row->time_ms;
    scope.rows.Put(SavedChangeRowKey(range, saved.end++), EncodeChangeRow(*row));
    const uint64_t bytes = row->change.ByteSize();
    saved.bytes += bytes;
    saved_.Add(*range.user, {.bytes = bytes});
    SpendWork(work, bytes);
  }
}

absl::Status KeptRanges::SetOutcomeOfSaved(const CommandScope& scope, const TxnPart& part,
                                           Change::Outcome outcome) const {
  if (!part.is_recorded() || part.recorded_after >= scope.recording.history->floor) {
    return absl::OkStatus();
  }
  for (const auto& [id, range] : ranges_) {
    const auto lock = std::ranges::lower_bound(part.keys, id.from, {}, &KeyLock::key);
    if (lock == part.keys.end() || !IsInRange(lock->key, id.from, id.to)) continue;
    for (uint64_t end = range.saved.end; end > range.saved.begin; --end) {
      FLOTILLA_ASSIGN_OR_RETURN(ChangeRow row, ReadSavedChange(scope.rows, range, end - 1));
      if (RevisionOfRow(row) <= part.recorded_after) break;
      if (RevisionOfRow(row) > part.recorded_through) continue;
      row.change.outcome = outcome;
      scope.rows.Put(SavedChangeRowKey(range, end - 1), EncodeChangeRow(row));
    }
  }
  return absl::OkStatus();
}

void KeptRanges::DropSaved(const CommandScope& scope, RangeRow& range) {
  SavedChanges& saved = range.saved;
  while (saved.count() > 0) scope.rows.Delete(SavedChangeRowKey(range, saved.begin++));
  saved_.Remove(range.user.value_or(""), {.bytes = std::exchange(saved.bytes, 0)});
}

absl::StatusOr<bool> KeptRanges::TrimSaved(const CommandScope& scope, const TrimHistory& trim) {
  const auto is_due = [&](const RangeRow& row) {
    const SavedChanges& saved = row.saved;
    return saved.count() > 0 &&
           (saved.count() > kMaxSavedPerRange || saved.bytes > MaxSavedBytes(row, trim) ||
            IsPastRetention(saved.oldest_ms, scope, trim));
  };
  std::vector<Range*> due;
  for (Range& range : ranges_) {
    if (is_due(range.second)) due.push_back(&range);
  }
  // The room that the largest give up may be enough for the others.
  std::ranges::stable_sort(due, std::greater(),
                           [](const Range* range) { return range->second.saved.bytes; });
  Usage work{2 * kRowsSavedPerTrim, 2 * kBytesSavedPerTrim};
  for (Range* const range : due) {
    RangeRow& row = range->second;
    for (SavedChanges& saved = row.saved; saved.count() > 0; ++saved.begin) {
      FLOTILLA_ASSIGN_OR_RETURN(const ChangeRow oldest,
                                ReadSavedChange(scope.rows, row, saved.begin));
      saved.oldest_ms = oldest.time_ms;
      if (work.count == 0 || !is_due(row)) break;
      scope.rows.Delete(SavedChangeRowKey(row, saved.begin));
      const uint64_t bytes = oldest.change.ByteSize();
      saved.floor = RevisionOfRow(oldest);
      saved.bytes -= bytes;
      saved_.Remove(*row.user, {.bytes = bytes});
      SpendWork(work, bytes);
    }
    scope.rows.Put(RangeRowKey(range->first), EncodeRangeRow(row));
    if (work.count == 0) return false;
  }
  return true;
}

}  // namespace flotilla::kv
