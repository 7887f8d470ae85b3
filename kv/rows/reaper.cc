#include "kv/rows/reaper.h"

#include <algorithm>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "kv/lock_table.h"
#include "kv/redis/tree_pages.h"
#include "kv/rows/key_rows.h"
#include "kv/rows/leases.h"
#include "kv/rows/lock_checks.h"
#include "kv/rows/rows.h"

namespace flotilla::kv {

namespace {

// Leases come first, because an entry's budget may not suffice for both.
constexpr DeadlineIndex kDeadlineIndexes[] = {DeadlineIndex::kLeases, DeadlineIndex::kKeys};

LockHolder LockOnRow(const CommandScope& scope, std::string_view row_key) {
  if (scope.locks == nullptr || !IsRowOfDatabase(row_key)) return kNoLockHolder;
  const uint32_t keyspace = KeyspaceOfRow(row_key);
  const std::string key(UserKey(row_key));
  const KeyUse use{Access::kWrite, key};
  // Like a write, an EXPIRE must not overtake the events of a transaction in its slot.
  return scope.cluster_version < kVersionWithRecordedIntents
             ? scope.locks->Find(keyspace, use)
             : FindLock(scope.InKeyspace(keyspace), use);
}

// The keys of a stuck transaction stay at the front of the index, where they would use up every
// page. A hold is brief, but may cover any number of keys, so those do count.
bool IsSkippedByPage(const CommandScope& scope, std::string_view row_key) {
  if (scope.cluster_version < kVersionWithReapingPastLocks) return false;
  const LockHolder holder = LockOnRow(scope, row_key);
  return holder != kNoLockHolder && holder != kHeldForSnapshot;
}

// Deletes a due index row, and its key or lease if that has expired. A row that was due early moves
// to the deadline, and that of a locked key stays. The result is when the row is due again, or 0.
absl::StatusOr<uint64_t> ReapDueRow(const CommandScope& scope, const std::string& index_key,
                                    std::string_view index_value) {
  const DeadlineRowId id = DecodeDeadlineRowKey(index_key);
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t deadline, DecodeDeadlineRow(id, index_value));
  scope.rows.Delete(index_key);
  if (IsLeaseRowKey(id.data_row_key)) return ReapLease(scope, id.data_row_key);
  std::string row_key(id.data_row_key);
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes, scope.rows.Get(row_key));
  if (!bytes.has_value()) return 0;
  scope.budget.Spend(bytes->size());
  FLOTILLA_ASSIGN_OR_RETURN(const DataRow row, DecodeDataRow(*bytes));
  if (row.expiry.HasPassed(scope.expiry.clock_ms)) {
    if (LockOnRow(scope, row_key) != kNoLockHolder) {
      scope.rows.Put(index_key, std::string(index_value));
      return id.due_ms;
    }
    FLOTILLA_RETURN_IF_ERROR(KeyRows(scope).DiscardExpired(std::move(row_key), row));
    return 0;
  }
  // A key with another deadline has another index row.
  if (row.expiry.deadline_ms != deadline) return 0;
  const DeadlineRowId moved{deadline, row_key};
  scope.rows.Put(DeadlineRowKey(moved), EncodeDeadlineRow(moved, deadline));
  return deadline;
}

absl::Status ReapIndex(const CommandScope& scope, DeadlineIndex index, uint32_t rows) {
  ExpiryState& expiry = scope.expiry;
  uint64_t& first_ms = expiry.FirstDeadlineIn(index);
  if (!Expiry{first_ms}.HasPassed(expiry.clock_ms)) return absl::OkStatus();
  std::vector<std::pair<std::string, std::string>> due;
  uint64_t next_due = 0;
  const auto visit = [&](std::string_view index_key, std::string_view value) {
    const DeadlineRowId id = DecodeDeadlineRowKey(index_key);
    const bool ends = due.size() == rows || !Expiry{id.due_ms}.HasPassed(expiry.clock_ms);
    if (ends || IsSkippedByPage(scope, id.data_row_key)) {
      if (next_due == 0) next_due = id.due_ms;
      return !ends;
    }
    due.emplace_back(index_key, value);
    return true;
  };
  // Starting at the first deadline passes over the engine's tombstones of earlier pages.
  FLOTILLA_RETURN_IF_ERROR(scope.rows.Walk(scope.engine,
                                           DeadlineRowKey({.due_ms = first_ms, .index = index}),
                                           DeadlineRowsEnd(index), visit));
  for (const auto& [index_key, value] : due) {
    if (scope.budget.IsSpent()) return absl::OkStatus();
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t moved_to,
                              ReapDueRow(scope.AsNewCommand(), index_key, value));
    next_due = EarlierDeadline(next_due, moved_to);
  }
  first_ms = next_due;
  return absl::OkStatus();
}

// What is left to do for a row of the reaper's queue, as its new value.
using Remainder = absl::StatusOr<std::optional<std::string>>;

absl::Status ReapMemberRow(const CommandScope& scope, const DroppedPagesRow& row,
                           std::string_view element) {
  std::string key = FieldRowKey(row.collection, redis::MemberFieldOf(element));
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> member, scope.rows.Get(key));
  if (!member.has_value()) return absl::OkStatus();
  const uint64_t stamp = redis::DecodeMemberRow(DecodeFieldRow(*member).value).stamp;
  if (stamp < row.dropped.stamp) scope.rows.Delete(std::move(key));
  return absl::OkStatus();
}

// No command refers to these pages any more, so the collection's head and its lock do not matter.
Remainder ReapPages(const CommandScope& scope, DroppedPagesRow row, uint32_t& rows_left) {
  std::vector<uint64_t>& pages = row.dropped.pages;
  while (!pages.empty()) {
    if (rows_left == 0 || scope.budget.IsSpent()) return EncodeDroppedPages(row);
    --rows_left;
    const uint64_t page = pages.back();
    pages.pop_back();
    std::string key = FieldRowKey(row.collection, redis::PageField(page));
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes, scope.rows.Get(key));
    if (!bytes.has_value()) continue;
    scope.budget.Spend(bytes->size());
    scope.rows.Delete(std::move(key));
    absl::Status status;
    const auto reap_member = [&](std::string_view element) {
      if (row.dropped.stamp == 0) return;
      rows_left -= std::min(rows_left, 1U);
      status.Update(ReapMemberRow(scope, row, element));
    };
    if (!redis::ExpandPage(page, DecodeFieldRow(*bytes).value, pages, reap_member))
      return absl::DataLossError("a dropped page is malformed");
    FLOTILLA_RETURN_IF_ERROR(status);
  }
  return std::nullopt;
}

Remainder ReapFields(const CommandScope& scope, const std::string& from, uint32_t& rows_left) {
  std::vector<std::string> fields;
  std::optional<std::string> next;
  const auto visit = [&](std::string_view row_key, std::string_view value) {
    if (rows_left == 0 || scope.budget.IsSpent()) {
      next = row_key;
      return false;
    }
    --rows_left;
    scope.budget.Spend(value.size());
    fields.emplace_back(row_key);
    return true;
  };
  FLOTILLA_RETURN_IF_ERROR(scope.rows.Walk(
      scope.engine, from, FieldRowKey({.hash = DecodeFieldRowKey(from).hash + 1}), visit));
  scope.budget.SpendOnWalk();
  for (std::string& row_key : fields) scope.rows.Delete(std::move(row_key));
  return next;
}

absl::Status ReapFirstDropped(const CommandScope& scope, uint32_t& rows_left) {
  const std::string dropped_key = DroppedRowKey(scope.expiry.dropped_begin);
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> row, scope.rows.Get(dropped_key));
  std::optional<DroppedPagesRow> pages = DecodeDroppedPages(row.value_or(""));
  if (!pages.has_value() && (row < FieldRowsPrefix(0) || row >= DroppedRowKey(0)))
    return absl::DataLossError("the row of a dropped collection is missing or malformed");
  FLOTILLA_ASSIGN_OR_RETURN(std::optional<std::string> next,
                            pages.has_value() ? ReapPages(scope, *std::move(pages), rows_left)
                                              : ReapFields(scope, *row, rows_left));
  if (next.has_value()) {
    scope.rows.Put(dropped_key, *std::move(next));
  } else {
    scope.rows.Delete(dropped_key);
    ++scope.expiry.dropped_begin;
  }
  return absl::OkStatus();
}

}  // namespace

absl::Status ReapRows(const CommandScope& scope, uint32_t rows) {
  for (const DeadlineIndex index : kDeadlineIndexes)
    FLOTILLA_RETURN_IF_ERROR(ReapIndex(scope, index, rows));
  while (scope.expiry.HasDroppedFields() && rows > 0 && !scope.budget.IsSpent()) {
    FLOTILLA_RETURN_IF_ERROR(ReapFirstDropped(scope, rows));
  }
  return absl::OkStatus();
}

absl::Status FindFirstDeadline(const CommandScope& scope) {
  for (const DeadlineIndex index : kDeadlineIndexes) {
    uint64_t& first_ms = scope.expiry.FirstDeadlineIn(index);
    if (first_ms == 0 || Expiry{first_ms}.HasPassed(scope.expiry.clock_ms)) continue;
    const std::string from = DeadlineRowKey({.due_ms = std::exchange(first_ms, 0), .index = index});
    scope.budget.SpendOnWalk();
    const auto visit = [&first_ms](std::string_view row_key, std::string_view) {
      first_ms = DecodeDeadlineRowKey(row_key).due_ms;
      return false;
    };
    FLOTILLA_RETURN_IF_ERROR(scope.rows.Walk(scope.engine, from, DeadlineRowsEnd(index), visit));
  }
  return absl::OkStatus();
}

void KeepClockRunning(const CommandScope& scope) {
  if (scope.cluster_version < kVersionWithClockForIntents || scope.expiry.HasDeadlines()) return;
  // The indexes are empty, so any time is a lower bound of their rows.
  scope.expiry.NoteDue(std::numeric_limits<int64_t>::max());
}

}  // namespace flotilla::kv
