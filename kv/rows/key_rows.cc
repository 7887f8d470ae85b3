#include "kv/rows/key_rows.h"

#include <optional>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/status_macros.h"

namespace flotilla::kv {

absl::StatusOr<std::optional<DataRow>> DecodeLiveRow(std::string_view bytes, uint64_t clock_ms) {
  FLOTILLA_ASSIGN_OR_RETURN(const DataRow row, DecodeDataRow(bytes));
  if (row.expiry.HasPassed(clock_ms)) return std::nullopt;
  return row;
}

Row ToRow(std::string_view key, const DataRow& row) {
  return {.key = std::string(key),
          .value = std::string(row.plain_value()),
          .version = row.version,
          .created_version = row.created_version,
          .expire_unix_ms = row.expiry.unix_ms,
          .is_hash = row.is_hash};
}

absl::StatusOr<std::optional<DataRow>> KeyRows::Find(std::string_view key) {
  found_.clear();
  FLOTILLA_ASSIGN_OR_RETURN(std::optional<std::string> bytes,
                            rows_.Get(DataRowKey(scope_.keyspace, key)));
  if (!bytes.has_value()) return std::nullopt;
  found_ = *std::move(bytes);
  return DecodeLiveRow(found_, expiry_.clock_ms);
}

absl::StatusOr<uint64_t> KeyRows::Write(std::string_view key, DataRow row) {
  row.version = ++scope_.revision;
  if (row.created_version == 0) row.created_version = row.version;
  FLOTILLA_RETURN_IF_ERROR(Store(DataRowKey(scope_.keyspace, key), row));
  return row.version;
}

absl::StatusOr<uint64_t> KeyRows::Delete(std::string_view key, uint64_t kept_hash) {
  FLOTILLA_RETURN_IF_ERROR(Remove(DataRowKey(scope_.keyspace, key), kept_hash));
  return ++scope_.revision;
}

absl::Status KeyRows::Restore(std::string_view key, const DataRow& row) {
  // Validation has refused a page with such a row, which could not be decoded again.
  FLOTILLA_CHECK(row.created_version != 0 && row.created_version <= row.version);
  return Store(DataRowKey(scope_.keyspace, key), row);
}

absl::Status KeyRows::Store(std::string row_key, const DataRow& row) {
  redis::HashHead head;
  if (row.is_hash) {
    FLOTILLA_ASSIGN_OR_RETURN(head, DecodeHashHead(row.value));
  }
  FLOTILLA_RETURN_IF_ERROR(Release(row_key, head.id));
  if (row.expiry.is_set() || row.is_hash) ++expiry_.owning_keys;
  if (row.expiry.is_set()) {
    const uint64_t deadline = row.expiry.deadline_ms;
    rows_.Put(DeadlineRowKey({deadline, row_key}), "");
    if (!expiry_.HasDeadlines() || deadline < expiry_.first_deadline_ms)
      expiry_.first_deadline_ms = deadline;
  }
  rows_.Put(std::move(row_key), EncodeDataRow(row));
  return absl::OkStatus();
}

absl::Status KeyRows::Remove(std::string row_key, uint64_t kept_hash) {
  FLOTILLA_RETURN_IF_ERROR(Release(row_key, kept_hash));
  rows_.Delete(std::move(row_key));
  return absl::OkStatus();
}

absl::Status KeyRows::Release(const std::string& row_key, uint64_t kept_hash) {
  if (expiry_.owning_keys == 0) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes, rows_.Get(row_key));
  if (!bytes.has_value()) return absl::OkStatus();
  budget_.Spend(bytes->size());
  FLOTILLA_ASSIGN_OR_RETURN(const DataRow old, DecodeDataRow(*bytes));
  if (old.expiry.is_set() || old.is_hash) --expiry_.owning_keys;
  if (expiry_.owning_keys == 0) expiry_.first_deadline_ms = 0;
  if (old.expiry.is_set()) rows_.Delete(DeadlineRowKey({old.expiry.deadline_ms, row_key}));
  if (!old.is_hash) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const redis::HashHead head, DecodeHashHead(old.value));
  if (head.id != kept_hash)
    rows_.Put(DroppedRowKey(expiry_.dropped_end++), FieldRowKey({.hash = head.id}));
  return absl::OkStatus();
}

absl::Status KeyRows::Reap(uint32_t rows) {
  if (expiry_.HasExpiredRows()) FLOTILLA_RETURN_IF_ERROR(ReapKeys(rows));
  while (expiry_.HasDroppedFields() && rows > 0 && !budget_.IsSpent()) {
    FLOTILLA_RETURN_IF_ERROR(ReapFields(rows));
  }
  return absl::OkStatus();
}

absl::Status KeyRows::ReapKeys(uint32_t rows) {
  std::vector<std::string> expired;
  uint64_t next_deadline = 0;
  const auto visit = [&](std::string_view row_key, std::string_view) {
    const DeadlineRowId id = DecodeDeadlineRowKey(row_key);
    if (expired.size() == rows || !Expiry{id.deadline_ms}.HasPassed(expiry_.clock_ms)) {
      next_deadline = id.deadline_ms;
      return false;
    }
    expired.emplace_back(id.data_row_key);
    return true;
  };
  // Starting at the first deadline passes over the engine's tombstones of earlier pages.
  FLOTILLA_RETURN_IF_ERROR(rows_.Walk(scope_.engine,
                                      DeadlineRowKey({.deadline_ms = expiry_.first_deadline_ms}),
                                      DeadlineRowsEnd(), visit));
  for (std::string& row_key : expired) {
    if (budget_.IsSpent()) return absl::OkStatus();
    FLOTILLA_RETURN_IF_ERROR(Discard(std::move(row_key)));
  }
  expiry_.first_deadline_ms = next_deadline;
  return absl::OkStatus();
}

// Works on the hash that was dropped first.
absl::Status KeyRows::ReapFields(uint32_t& rows_left) {
  const std::string dropped_key = DroppedRowKey(expiry_.dropped_begin);
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> from, rows_.Get(dropped_key));
  if (!from.has_value() || from->empty())
    return absl::DataLossError("the row of a dropped hash is missing");
  std::vector<std::string> fields;
  std::optional<std::string> next;
  const auto visit = [&](std::string_view row_key, std::string_view value) {
    if (rows_left == 0 || budget_.IsSpent()) {
      next = row_key;
      return false;
    }
    --rows_left;
    budget_.Spend(value.size());
    fields.emplace_back(row_key);
    return true;
  };
  FLOTILLA_RETURN_IF_ERROR(rows_.Walk(
      scope_.engine, *from, FieldRowKey({.hash = DecodeFieldRowKey(*from).hash + 1}), visit));
  budget_.SpendOnWalk();
  for (std::string& row_key : fields) rows_.Delete(std::move(row_key));
  if (next.has_value()) {
    rows_.Put(dropped_key, *std::move(next));
  } else {
    rows_.Delete(dropped_key);
    ++expiry_.dropped_begin;
  }
  return absl::OkStatus();
}

}  // namespace flotilla::kv
