#include "kv/rows/key_rows.h"

#include <algorithm>
#include <bit>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/status_macros.h"
#include "kv/rows/change_log.h"
#include "kv/rows/kept_ranges.h"

namespace flotilla::kv {

namespace {

// Rounds a deadline down by at most half of the time that is left. All renewals within one step
// then write the same index row, so a key has a few rows however often it is written. The steps of
// each key have their own offset, or all keys would be due at once.
uint64_t DueTime(std::string_view row_key, uint64_t deadline_ms, uint64_t clock_ms) {
  const uint64_t left_ms = deadline_ms - std::min(deadline_ms, clock_ms);
  const uint64_t step_ms = std::bit_floor(std::max<uint64_t>(left_ms / 2, 1));
  return deadline_ms - ((deadline_ms + Crc32c(row_key)) & (step_ms - 1));
}

}  // namespace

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
          .type = row.type,
          .is_leased = row.lease != 0};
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
  const bool is_watched = IsWatched(key);
  if (is_watched) FLOTILLA_RETURN_IF_ERROR(RecordExpiryBeforeWrite(key));
  row.version = ++scope_.revision;
  if (row.created_version == 0) row.created_version = row.version;
  if (is_watched) RecordChange(scope_, Change::Type::kPut, ToRow(key, row));
  FLOTILLA_RETURN_IF_ERROR(Store(DataRowKey(scope_.keyspace, key), row));
  return row.version;
}

absl::Status KeyRows::RecordPreparedWrite(std::string_view key, const DataRow& row, bool was_live) {
  if (IsWatched(key)) {
    if (!was_live) FLOTILLA_RETURN_IF_ERROR(RecordExpiryBeforeWrite(key));
    RecordChange(scope_, Change::Type::kPut, ToRow(key, row), ++scope_.revision);
  }
  return absl::OkStatus();
}

absl::Status KeyRows::RecordPreparedDelete(std::string_view key, std::optional<uint64_t> version,
                                           bool was_live) {
  const uint64_t revision = ++scope_.revision;
  if (!IsWatched(key)) return absl::OkStatus();
  Presence before = Presence::kLive;
  if (!was_live) {
    FLOTILLA_ASSIGN_OR_RETURN(before, PresenceOf(key));
  }
  if (before == Presence::kAbsent) return absl::OkStatus();
  RecordChange(scope_, before == Presence::kExpired ? Change::Type::kExpire : Change::Type::kDelete,
               {.key = std::string(key), .version = version.value_or(revision)},
               version.has_value() ? revision : 0);
  return absl::OkStatus();
}

absl::Status KeyRows::WritePrepared(std::string_view key, const DataRow& row) {
  FLOTILLA_CHECK_LE(row.version, scope_.revision);
  return Store(DataRowKey(scope_.keyspace, key), row);
}

absl::Status KeyRows::DeletePrepared(std::string_view key) {
  return Remove(DataRowKey(scope_.keyspace, key), 0);
}

absl::Status KeyRows::DetachHash(std::string_view key) {
  std::string row_key = DataRowKey(scope_.keyspace, key);
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes, rows_.Get(row_key));
  if (!bytes.has_value()) return absl::DataLossError("the row of a locked hash is missing");
  FLOTILLA_ASSIGN_OR_RETURN(DataRow row, DecodeDataRow(*bytes));
  row.type = ValueType::kString;
  rows_.Put(std::move(row_key), EncodeDataRow(row));
  return absl::OkStatus();
}

absl::Status KeyRows::RecordExpiryBeforeWrite(std::string_view key) {
  if (!expiry_.HasExpiredRows()) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(const Presence before, PresenceOf(key));
  if (before == Presence::kExpired) RecordRemoval(key, Change::Type::kExpire);
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> KeyRows::Delete(std::string_view key, uint64_t kept_hash,
                                         Change::Type how) {
  Presence recorded = Presence::kAbsent;
  if (IsWatched(key)) {
    FLOTILLA_ASSIGN_OR_RETURN(recorded, PresenceOf(key));
  }
  FLOTILLA_RETURN_IF_ERROR(Remove(DataRowKey(scope_.keyspace, key), kept_hash));
  if (recorded == Presence::kAbsent) return ++scope_.revision;
  RecordRemoval(key, recorded == Presence::kExpired ? Change::Type::kExpire : how);
  return scope_.revision;
}

bool KeyRows::IsWatched(std::string_view key) const {
  const KeptRanges* const ranges = scope_.recording.ranges;
  return ranges != nullptr && scope_.keyspace == 0 && ranges->Covers(key);
}

absl::StatusOr<KeyRows::Presence> KeyRows::PresenceOf(std::string_view key) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes,
                            rows_.Get(DataRowKey(scope_.keyspace, key)));
  if (!bytes.has_value()) return Presence::kAbsent;
  FLOTILLA_ASSIGN_OR_RETURN(const DataRow row, DecodeDataRow(*bytes));
  return row.expiry.HasPassed(expiry_.clock_ms) ? Presence::kExpired : Presence::kLive;
}

void KeyRows::RecordRemoval(std::string_view key, Change::Type how) {
  RecordChange(scope_, how, {.key = std::string(key), .version = ++scope_.revision});
}

absl::Status KeyRows::Restore(std::string_view key, const DataRow& row) {
  // Validation has refused a page with such a row, which could not be decoded again.
  FLOTILLA_CHECK(row.created_version != 0 && row.created_version <= row.version);
  return Store(DataRowKey(scope_.keyspace, key), row);
}

absl::Status KeyRows::DiscardExpired(std::string row_key, const DataRow& row) {
  FLOTILLA_CHECK(row.expiry.HasPassed(expiry_.clock_ms));
  FLOTILLA_RETURN_IF_ERROR(Release(row_key, row, 0).status());
  if (IsWatched(UserKey(row_key)) && row_key < DataRowsEnd(0)) {
    RecordRemoval(UserKey(row_key), Change::Type::kExpire);
  }
  rows_.Delete(std::move(row_key));
  return absl::OkStatus();
}

void KeyRows::DropHash(uint64_t hash) {
  QueueForReaper(FieldRowKey({.hash = hash}));
  if (expiry_.has_owner_rows) rows_.Delete(OwnerRowKey(hash));
}

void KeyRows::RecordOwner(uint64_t hash, std::string row_key) {
  rows_.Put(OwnerRowKey(hash), std::move(row_key));
  expiry_.has_owner_rows = true;
}

absl::Status KeyRows::Store(std::string row_key, const DataRow& row) {
  if (MayLeaveRows() && !row.is_collection() && expiry_.owning_keys == 0) {
    if (expiry_.HasDeadlines() || expiry_.has_owner_rows) expiry_.ExpectLeftovers();
  } else {
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t hash, HashIdOf(row));
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t old_hash, Release(row_key, hash));
    if (!MayLeaveRows() && (row.expiry.is_set() || row.is_collection())) ++expiry_.owning_keys;
    if (MayLeaveRows() && row.is_collection() && hash != old_hash) RecordOwner(hash, row_key);
  }
  if (row.expiry.is_set()) {
    const uint64_t deadline = row.expiry.deadline_ms;
    const uint64_t due = MayLeaveRows() ? DueTime(row_key, deadline, expiry_.clock_ms) : deadline;
    const DeadlineRowId id{due, row_key};
    rows_.Put(DeadlineRowKey(id), EncodeDeadlineRow(id, deadline));
    expiry_.NoteDue(due);
  }
  if (IsOtherDatabase(scope_.keyspace) || IsTreeType(row.type)) expiry_.has_version4_keys = true;
  rows_.Put(std::move(row_key), EncodeDataRow(row));
  return absl::OkStatus();
}

absl::Status KeyRows::Remove(std::string row_key, uint64_t kept_hash) {
  FLOTILLA_RETURN_IF_ERROR(Release(row_key, kept_hash).status());
  // The hash has no fields left, or gets a new owner row with the key that takes it over.
  if (kept_hash != 0 && expiry_.has_owner_rows) rows_.Delete(OwnerRowKey(kept_hash));
  // A delete has just found its row. A key that goes early in its life, as a lock does, still has
  // the due time that it would get now. Any index row of a removed key may go, so a miss is safe.
  if (MayLeaveRows() && expiry_.HasDeadlines() && !found_.empty()) {
    FLOTILLA_ASSIGN_OR_RETURN(const DataRow old, DecodeDataRow(found_));
    if (old.expiry.is_set()) {
      const uint64_t due = DueTime(row_key, old.expiry.deadline_ms, expiry_.clock_ms);
      rows_.Delete(DeadlineRowKey({due, row_key}));
    }
  }
  rows_.Delete(std::move(row_key));
  return absl::OkStatus();
}

absl::StatusOr<uint64_t> KeyRows::Release(const std::string& row_key, uint64_t kept_hash) {
  // The old row does not say when its index row is due, so reading it would not help.
  if (MayLeaveRows() && expiry_.HasDeadlines()) expiry_.ExpectLeftovers();
  if (!expiry_.MayHaveHashes()) return 0;
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes, rows_.Get(row_key));
  if (!bytes.has_value()) return 0;
  budget_.Spend(bytes->size());
  FLOTILLA_ASSIGN_OR_RETURN(const DataRow old, DecodeDataRow(*bytes));
  return Release(row_key, old, kept_hash);
}

absl::StatusOr<uint64_t> KeyRows::Release(const std::string& row_key, const DataRow& old,
                                          uint64_t kept_hash) {
  if (!MayLeaveRows() && expiry_.owning_keys > 0) {
    if (old.expiry.is_set() || old.is_collection()) --expiry_.owning_keys;
    if (expiry_.owning_keys == 0 && expiry_.leases == 0) expiry_.first_deadline_ms = 0;
    if (old.expiry.is_set()) rows_.Delete(DeadlineRowKey({old.expiry.deadline_ms, row_key}));
  }
  FLOTILLA_ASSIGN_OR_RETURN(const uint64_t hash, HashIdOf(old));
  if (old.is_collection() && hash != kept_hash) DropHash(hash);
  return hash;
}

}  // namespace flotilla::kv
