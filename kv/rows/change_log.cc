#include "kv/rows/change_log.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/rows/history_rows.h"
#include "sharding/slot.h"

namespace flotilla::kv {

namespace {

// A trim ends after this many bytes. The number is part of the log's meaning.
FLOTILLA_LIMIT(uint64_t, kMaxBytesPerTrim, 4 << 20, 1);

// Returns a kept range that still has all the changes that the read asks for.
absl::StatusOr<std::optional<RangeRow>> FindHistory(const storage::StateReader& state,
                                                    const AppliedState& as_of,
                                                    const ReadChanges& read) {
  if (read.is_shared)
    return read.after < as_of.history.floor ? std::nullopt : std::optional(RangeRow());
  // The read is linearizable, so a later revision cannot come from this shard's past.
  if (read.after > as_of.revision) return std::nullopt;
  const RangeRowId own{read.from, read.to};
  const auto [wider, widest, all] = WiderRanges(own);
  for (const RangeRowId* const id : {&own, &wider, &widest, &all}) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes, state.Get(RangeRowKey(*id)));
    if (!bytes.has_value()) continue;
    FLOTILLA_ASSIGN_OR_RETURN(RangeRow range, DecodeRangeRow(*bytes));
    // The watch would not notice the lapse of any other range.
    if (id != &own && id != &all && !range.is_widened) continue;
    const uint64_t floor = range.user.has_value() ? range.saved.floor : as_of.history.floor;
    if (std::max(range.start, floor) <= read.after) return range;
  }
  return std::nullopt;
}

bool IsAskedFor(const Change& change, const ReadChanges& read, const sharding::SlotRange& owned) {
  if (change.type == Change::Type::kLapse) return read.is_shared;
  if (change.outcome == Change::Outcome::kAborted) return false;
  if (!read.is_shared && !IsInRange(change.row.key, read.from, read.to)) return false;
  const sharding::Slot slot = sharding::SlotOf(change.row.key);
  return read.slots.Contains(slot) && owned.Contains(slot);
}

// Both return whether the page may go on.
bool PageChange(Change change, const ReadChanges& read, const sharding::SlotRange& owned,
                ChangePager& pager) {
  const bool is_wanted = IsAskedFor(change, read, owned);
  // A shared read goes on, for the watches of other keys.
  if (is_wanted && !read.is_shared && change.outcome == Change::Outcome::kUndecided) {
    pager.Stop();
    return false;
  }
  return pager.Visit(change) && (!is_wanted || pager.Take(std::move(change)));
}

absl::StatusOr<bool> PageSavedChanges(const storage::StateReader& state, const AppliedState& as_of,
                                      const ReadChanges& read, const RangeRow& range,
                                      ChangePager& pager) {
  if (read.after >= as_of.history.floor) return true;
  for (uint64_t number = range.saved.begin; number < range.saved.end; ++number) {
    FLOTILLA_ASSIGN_OR_RETURN(ChangeRow saved, ReadSavedChange(EngineRows(state), range, number));
    if (saved.change.revision() <= read.after) continue;
    if (!PageChange(std::move(saved.change), read, as_of.descriptor.slot_range, pager))
      return false;
  }
  return true;
}

}  // namespace

void RecordChange(const CommandScope& scope, Change::Type type, Row row, uint64_t later_revision) {
  HistoryState& history = *scope.recording.history;
  Change change{type, scope.recording.command, std::move(row), later_revision};
  FLOTILLA_CHECK_GT(change.revision(), history.newest);
  history.newest = change.revision();
  std::string key = ChangeRowKey(change.revision());
  std::string value =
      EncodeChangeRow({.time_ms = scope.recording.time_ms, .change = std::move(change)});
  history.bytes += key.size() + value.size();
  scope.rows.Put(std::move(key), std::move(value));
}

absl::StatusOr<bool> TrimChanges(const CommandScope& scope, const TrimHistory& trim,
                                 std::vector<ChangeRow>& removed) {
  HistoryState& history = *scope.recording.history;
  if (history.bytes == 0) return true;
  std::vector<std::string> trimmed;
  uint64_t bytes = 0;
  bool is_done = true;
  absl::Status damage;
  const auto visit = [&](std::string_view key, std::string_view value) {
    absl::StatusOr<ChangeRow> row = DecodeChangeRow(value);
    damage = row.status();
    if (!row.ok()) return false;
    const bool is_old = scope.recording.time_ms - row->time_ms > trim.keep_ms;
    if (!is_old && history.bytes <= trim.keep_bytes) return false;
    is_done = trimmed.size() < trim.rows && bytes < kMaxBytesPerTrim;
    if (!is_done) return false;
    trimmed.emplace_back(key);
    bytes += key.size() + value.size();
    history.bytes -= key.size() + value.size();
    history.floor = row->change.revision();
    removed.push_back(*std::move(row));
    return history.bytes > 0;
  };
  // Starting at the floor passes over the engine's tombstones of earlier pages.
  FLOTILLA_RETURN_IF_ERROR(
      scope.rows.Walk(scope.engine, ChangeRowKey(history.floor + 1), ChangeRowsEnd(), visit));
  FLOTILLA_RETURN_IF_ERROR(damage);
  scope.budget.SpendOnDeletePage(bytes);
  for (std::string& key : trimmed) scope.rows.Delete(std::move(key));
  return is_done;
}

absl::StatusOr<ChangeRow> ReadSavedChange(const RowSource& rows, const RangeRow& range,
                                          uint64_t number) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes,
                            rows.Get(SavedChangeRowKey(range, number)));
  if (!bytes.has_value()) return absl::DataLossError("the row of a saved change is missing");
  return DecodeChangeRow(*bytes);
}

absl::StatusOr<ChangePage> ReadChangePage(const storage::StateReader& state,
                                          const AppliedState& as_of, const ReadChanges& read) {
  if (read.is_shared && read.after == ReadChanges::kFromNow) {
    return ChangePage{.through = as_of.revision};
  }
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<RangeRow> range, FindHistory(state, as_of, read));
  if (!range.has_value()) return ChangePage{.through = read.after, .is_compacted = true};
  ChangePager pager(read.after, read.max_bytes);
  FLOTILLA_ASSIGN_OR_RETURN(const bool has_room,
                            PageSavedChanges(state, as_of, read, *range, pager));
  const uint64_t after = std::max(read.after, as_of.history.floor);
  if (!has_room || after >= as_of.history.newest) return std::move(pager).Finish(as_of.revision);
  const std::unique_ptr<storage::RowIterator> rows = state.NewIterator();
  // The loop ends at the newest change, because many tombstones may lie behind it.
  for (rows->Seek(ChangeRowKey(after + 1));; rows->Next()) {
    FLOTILLA_RETURN_IF_ERROR(rows->status());
    if (!rows->Valid() || rows->key() >= ChangeRowsEnd()) {
      return absl::DataLossError("the row of the newest change is missing");
    }
    FLOTILLA_ASSIGN_OR_RETURN(ChangeRow row, DecodeChangeRow(rows->value()));
    const bool is_newest = row.change.revision() == as_of.history.newest;
    if (!PageChange(std::move(row.change), read, as_of.descriptor.slot_range, pager) || is_newest)
      break;
  }
  return std::move(pager).Finish(as_of.revision);
}

absl::Status SetOutcomeOfChanges(const CommandScope& scope, const TxnPart& part,
                                 Change::Outcome outcome) {
  for (uint64_t revision = part.recorded_after + 1; revision <= part.recorded_through; ++revision) {
    std::string key = ChangeRowKey(revision);
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes, scope.rows.Get(key));
    // The change was trimmed, or it deletes a key that nobody watches.
    if (!bytes.has_value()) continue;
    FLOTILLA_ASSIGN_OR_RETURN(ChangeRow row, DecodeChangeRow(*bytes));
    row.change.outcome = outcome;
    scope.rows.Put(std::move(key), EncodeChangeRow(row));
  }
  return absl::OkStatus();
}

std::vector<std::optional<Row>> KeysOfOpenTxns(const AppliedState& as_of, const ReadChanges& read) {
  // Every page carries the list. Beyond these sizes it gets coarser, which only raises a lag.
  FLOTILLA_LIMIT(size_t, kMaxKeysOfPart, 32, 1);
  FLOTILLA_LIMIT(size_t, kMaxListBytes, 32 << 10, 1);
  const sharding::SlotRange& owned = as_of.descriptor.slot_range;
  std::vector<std::optional<Row>> rows;
  size_t bytes = 0;
  for (const auto& part : as_of.txns.parts) {
    if (part->keyspace != 0) continue;
    // The home applies its part before it answers.
    if (owned.Contains(part->id.home)) continue;
    if (bytes >= kMaxListBytes) {
      rows.emplace_back(Row{.version = part->number});
      break;
    }
    std::vector<const std::string*> keys;
    for (const KeyLock& lock : part->keys) {
      if (lock.has_intent && owned.Contains(lock.slot) && read.slots.Contains(lock.slot) &&
          (read.is_shared || IsInRange(lock.key, read.from, read.to))) {
        keys.push_back(&lock.key);
      }
    }
    const auto add = [&](const std::string& first, const std::string& last) {
      rows.emplace_back(Row{.key = first, .value = last + '\0', .version = part->number});
      bytes += sizeof(Row) + first.size() + last.size();
    };
    if (keys.size() > kMaxKeysOfPart) {
      add(*keys.front(), *keys.back());
    } else {
      for (const std::string* const key : keys) add(*key, *key);
    }
  }
  return rows;
}

}  // namespace flotilla::kv
