#include "kv/rows/leases.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/coding.h"
#include "base/status_macros.h"
#include "kv/commands/field_codec.h"
#include "kv/formats.h"
#include "kv/rows/key_rows.h"
#include "kv/rows/lock_checks.h"
#include "kv/rows/rows.h"

namespace flotilla::kv {

namespace {

constexpr char kLeasePrefix = 0x12;
constexpr size_t kLeaseRowKeyBytes = 1 + sizeof(uint64_t) + sizeof(uint16_t);
constexpr std::string_view kLeaseRowName = "lease row";
constexpr std::string_view kKeyListName = "lease's list of keys";

std::string KeyListRowKey(const LeaseId& id) { return LeaseRowKey(id) + 'k'; }

void WriteLease(const CommandScope& scope, const Lease& lease) {
  std::string row;
  PutFormat(row, Format::kLeaseRow);
  FieldWriter{row}(lease.ttl_ms, lease.expiry.deadline_ms, lease.expiry.unix_ms, lease.due_ms);
  scope.rows.Put(LeaseRowKey(lease.id), std::move(row));
}

// Writes the lease together with an index row at its deadline, or `delay_ms` after it.
void WriteLeaseAndIndexRow(const CommandScope& scope, Lease lease, uint64_t delay_ms = 0) {
  lease.due_ms = lease.expiry.deadline_ms + delay_ms;
  scope.rows.Put(DeadlineRowKey({lease.due_ms, LeaseRowKey(lease.id)}), "");
  WriteLease(scope, lease);
}

absl::StatusOr<std::vector<std::string>> ListedKeys(const RowSource& rows, const LeaseId& id) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes, rows.Get(KeyListRowKey(id)));
  std::vector<std::string> keys;
  if (!bytes.has_value()) return keys;
  Decoder in(*bytes);
  FLOTILLA_RETURN_IF_ERROR(ReadFormat(in, Format::kLeaseKeysRow, kKeyListName));
  FieldReader{in}(keys);
  FLOTILLA_RETURN_IF_ERROR(in.Finish(kKeyListName));
  return keys;
}

// Keeps the keys that are attached to the lease, and charges the budget for reading them.
absl::StatusOr<std::vector<std::string>> OnlyAttached(std::vector<std::string> keys,
                                                      const RowSource& rows, const LeaseId& id,
                                                      uint64_t clock_ms, EntryBudget& budget) {
  std::vector<std::string> attached;
  for (std::string& key : keys) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes, rows.Get(DataRowKey(0, key)));
    if (!bytes.has_value()) continue;
    budget.Spend(key.size() + bytes->size());
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<DataRow> row, DecodeLiveRow(*bytes, clock_ms));
    if (row.has_value() && row->lease == id.number) attached.push_back(std::move(key));
  }
  return attached;
}

}  // namespace

std::string LeaseRowKey(const LeaseId& id) {
  std::string out(1, kLeasePrefix);
  PutOrdered64(out, id.number);
  PutFixed16(out, id.slot.value);
  return out;
}

bool IsLeaseRowKey(std::string_view row_key) { return row_key.starts_with(kLeasePrefix); }

bool IsKeyListRowKey(std::string_view row_key) { return row_key.size() > kLeaseRowKeyBytes; }

LeaseId DecodeLeaseRowKey(std::string_view row_key) {
  Decoder in(row_key.substr(1));
  LeaseId id;
  id.number = in.Ordered64();
  id.slot.value = in.Fixed16();
  return id;
}

std::string LeaseRowsEnd() { return std::string(1, kLeasePrefix + 1); }

absl::StatusOr<std::optional<Lease>> FindLease(const RowSource& rows, const LeaseId& id) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes, rows.Get(LeaseRowKey(id)));
  if (!bytes.has_value()) return std::nullopt;
  Decoder in(*bytes);
  FLOTILLA_RETURN_IF_ERROR(ReadFormat(in, Format::kLeaseRow, kLeaseRowName));
  Lease lease{.id = id};
  FieldReader{in}(lease.ttl_ms, lease.expiry.deadline_ms, lease.expiry.unix_ms, lease.due_ms);
  FLOTILLA_RETURN_IF_ERROR(in.Finish(kLeaseRowName));
  return lease;
}

absl::StatusOr<std::vector<std::string>> AttachedKeys(const RowSource& rows, const LeaseId& id,
                                                      uint64_t clock_ms) {
  FLOTILLA_ASSIGN_OR_RETURN(std::vector<std::string> keys, ListedKeys(rows, id));
  EntryBudget unlimited;
  return OnlyAttached(std::move(keys), rows, id, clock_ms, unlimited);
}

LeaseId CreateLease(const CommandScope& scope, sharding::Slot slot, uint64_t ttl_ms) {
  const Lease lease{
      .id = {slot, ++scope.revision}, .ttl_ms = ttl_ms, .expiry = scope.ExpiryAfter(ttl_ms)};
  WriteLeaseAndIndexRow(scope, lease);
  scope.expiry.NoteDue(lease.expiry.deadline_ms);
  ++scope.expiry.leases;
  return lease.id;
}

void RestartTtl(const CommandScope& scope, Lease lease) {
  lease.expiry = scope.ExpiryAfter(lease.ttl_ms);
  WriteLease(scope, lease);
}

absl::StatusOr<bool> ListKeyInLease(const CommandScope& scope, const LeaseId& id,
                                    const std::string& key) {
  FLOTILLA_ASSIGN_OR_RETURN(std::vector<std::string> keys, ListedKeys(scope.rows, id));
  for (const std::string& listed : keys) scope.budget.Spend(listed.size());
  if (std::ranges::find(keys, key) != keys.end()) return true;
  if (keys.size() >= kMaxKeysPerLease) {
    // A transaction may be about to renew a key whose own TTL has run out.
    const uint64_t clock_ms = scope.locks == nullptr ? scope.expiry.clock_ms : 0;
    FLOTILLA_ASSIGN_OR_RETURN(
        keys, OnlyAttached(std::move(keys), scope.rows, id, clock_ms, scope.budget));
    if (keys.size() >= kMaxKeysPerLease) return false;
  }
  keys.push_back(key);
  std::string row;
  PutFormat(row, Format::kLeaseKeysRow);
  FieldWriter{row}(keys);
  scope.rows.Put(KeyListRowKey(id), std::move(row));
  return true;
}

absl::StatusOr<LockHolder> FindLockOnLease(const CommandScope& scope, const LeaseId& id) {
  if (scope.locks == nullptr) return kNoLockHolder;
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> keys, ListedKeys(scope.rows, id));
  for (const std::string& key : keys) {
    const LockHolder holder = FindLock(scope, {Access::kWrite, key});
    if (holder == kNoLockHolder) continue;
    // A key whose own TTL has run out counts too, because its transaction may renew it.
    FLOTILLA_ASSIGN_OR_RETURN(const std::vector<std::string> attached,
                              OnlyAttached({key}, scope.rows, id, /*clock_ms=*/0, scope.budget));
    if (!attached.empty()) return holder;
  }
  return kNoLockHolder;
}

absl::StatusOr<uint64_t> EndLease(const CommandScope& scope, const Lease& lease, Change::Type how) {
  FLOTILLA_ASSIGN_OR_RETURN(std::vector<std::string> keys, ListedKeys(scope.rows, lease.id));
  if (!keys.empty()) scope.rows.Delete(KeyListRowKey(lease.id));
  // A key whose own TTL has run out is left to the reaper.
  FLOTILLA_ASSIGN_OR_RETURN(keys, OnlyAttached(std::move(keys), scope.rows, lease.id,
                                               scope.expiry.clock_ms, scope.budget));
  KeyRows key_rows(scope);
  for (const std::string& key : keys) {
    FLOTILLA_RETURN_IF_ERROR(key_rows.Delete(key, /*kept_hash=*/0, how).status());
  }
  scope.rows.Delete(DeadlineRowKey({lease.due_ms, LeaseRowKey(lease.id)}));
  scope.rows.Delete(LeaseRowKey(lease.id));
  FLOTILLA_CHECK_GT(scope.expiry.leases, uint64_t{0});
  --scope.expiry.leases;
  return keys.size();
}

absl::StatusOr<uint64_t> ReapLease(const CommandScope& scope, std::string_view row_key) {
  const LeaseId id = DecodeLeaseRowKey(row_key);
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<Lease> lease, FindLease(scope.rows, id));
  if (!lease.has_value()) return 0;
  if (!lease->expiry.HasPassed(scope.expiry.clock_ms)) {
    WriteLeaseAndIndexRow(scope, *lease);
    return lease->expiry.deadline_ms;
  }
  FLOTILLA_ASSIGN_OR_RETURN(const LockHolder holder, FindLockOnLease(scope, id));
  if (holder != kNoLockHolder) {
    // The row moves behind the others that are due, or stuck leases would use up every page.
    constexpr uint64_t kLongestPauseMs = 500;
    const uint64_t overdue_ms = scope.expiry.clock_ms - lease->expiry.deadline_ms;
    const uint64_t delay_ms = scope.cluster_version < kVersionWithReapingPastLocks
                                  ? 0
                                  : overdue_ms + std::min(overdue_ms / 4, kLongestPauseMs);
    WriteLeaseAndIndexRow(scope, *lease, delay_ms);
    return lease->expiry.deadline_ms + delay_ms;
  }
  FLOTILLA_RETURN_IF_ERROR(EndLease(scope, *lease, Change::Type::kExpire).status());
  return 0;
}

}  // namespace flotilla::kv
