#include "kv/rows/leases.h"

#include <algorithm>
#include <functional>
#include <memory>
#include <utility>

#include "base/coding.h"
#include "base/fair_share.h"
#include "base/field_codec.h"
#include "base/limit.h"
#include "base/status_macros.h"
#include "kv/cluster_version.h"
#include "kv/formats.h"
#include "kv/rows/key_rows.h"
#include "kv/rows/lock_checks.h"
#include "kv/rows/rows.h"

namespace flotilla::kv {

namespace {

constexpr char kLeasePrefix = 0x12;
constexpr char kLeaseUsagePrefix = 0x19;
constexpr size_t kLeaseRowKeyBytes = 1 + sizeof(uint64_t) + sizeof(uint16_t);
constexpr std::string_view kLeaseRowName = "lease row";
constexpr std::string_view kKeyListName = "lease's list of keys";
constexpr std::string_view kLeaseUsageName = "row of the leases' usage";
constexpr uint8_t kKeyListWithLocks = 2;

struct KeyList {
  std::vector<std::string> keys;
  std::vector<std::string> locks;  // those of `keys` that a Lock has attached

  uint64_t ByteSize() const {
    uint64_t bytes = 0;
    for (const std::string& key : keys) bytes += key.size();
    for (const std::string& key : locks) bytes += key.size();
    return bytes;
  }
};

std::string KeyListRowKey(const LeaseId& id) { return LeaseRowKey(id) + 'k'; }

void WriteLease(const CommandScope& scope, const Lease& lease) {
  std::string row;
  PutFormat(row, Format::kLeaseRow, lease.user);
  FieldWriter{row}(lease.ttl_ms, lease.expiry.deadline_ms, lease.expiry.unix_ms, lease.due_ms);
  scope.rows.Put(LeaseRowKey(lease.id), std::move(row));
}

// Writes the lease together with an index row at its deadline, or `delay_ms` after it.
void WriteLeaseAndIndexRow(const CommandScope& scope, Lease lease, uint64_t delay_ms = 0) {
  lease.due_ms = lease.expiry.deadline_ms + delay_ms;
  const DeadlineIndex index =
      lease.user.has_value() || scope.cluster_version >= kVersionWithLeaseIndex
          ? DeadlineIndex::kLeases
          : DeadlineIndex::kKeys;
  scope.rows.Put(DeadlineRowKey({lease.due_ms, LeaseRowKey(lease.id), index}), "");
  scope.expiry.NoteDue(lease.due_ms, index);
  WriteLease(scope, lease);
}

// A lease from before cluster version 4, which has no user, may have its row in either index.
void DeleteIndexRow(const CommandScope& scope, const Lease& lease) {
  const std::string row_key = LeaseRowKey(lease.id);
  if (!lease.user.has_value()) scope.rows.Delete(DeadlineRowKey({lease.due_ms, row_key}));
  if (scope.expiry.first_lease_deadline_ms != 0)
    scope.rows.Delete(DeadlineRowKey({lease.due_ms, row_key, DeadlineIndex::kLeases}));
}

absl::StatusOr<KeyList> ReadKeyList(const RowSource& rows, const LeaseId& id) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes, rows.Get(KeyListRowKey(id)));
  KeyList list;
  if (!bytes.has_value()) return list;
  Decoder in(*bytes);
  FormatHeader header;
  FLOTILLA_RETURN_IF_ERROR(ReadFormatHeader(in, static_cast<uint8_t>(Format::kLeaseKeysRow),
                                            kKeyListWithLocks, kKeyListName, &header));
  FieldReader{in}(list.keys);
  if (header.version == kKeyListWithLocks) FieldReader{in}(list.locks);
  FLOTILLA_RETURN_IF_ERROR(in.Finish(kKeyListName));
  return list;
}

void WriteKeyList(PendingRows& rows, const LeaseId& id, const KeyList& list) {
  std::string row;
  PutFormatHeader(row, static_cast<uint8_t>(Format::kLeaseKeysRow),
                  list.locks.empty() ? kFormatVersion : kKeyListWithLocks);
  FieldWriter{row}(list.keys);
  if (!list.locks.empty()) FieldWriter{row}(list.locks);
  rows.Put(KeyListRowKey(id), std::move(row));
}

absl::StatusOr<std::vector<std::string>> ListedKeys(const RowSource& rows, const LeaseId& id) {
  FLOTILLA_ASSIGN_OR_RETURN(KeyList list, ReadKeyList(rows, id));
  return std::move(list.keys);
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

absl::StatusOr<Usage> ReadUsage(const RowSource& rows, RowUser user) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes,
                            rows.Get(LeaseUsageRowKey(user)));
  Usage usage;
  if (!bytes.has_value()) return usage;
  Decoder in(*bytes);
  FLOTILLA_RETURN_IF_ERROR(ReadFormat(in, Format::kLeaseUsageRow, kLeaseUsageName));
  FieldReader{in}(usage.count, usage.bytes);
  FLOTILLA_RETURN_IF_ERROR(in.Finish(kLeaseUsageName));
  return usage;
}

void WriteUsage(PendingRows& rows, RowUser user, const Usage& usage) {
  if (usage == Usage()) return rows.Delete(LeaseUsageRowKey(user));
  std::string row;
  PutFormat(row, Format::kLeaseUsageRow);
  FieldWriter{row}(usage.count, usage.bytes);
  rows.Put(LeaseUsageRowKey(user), std::move(row));
}

// Records that a lease of `user` takes `after` in place of `before`. Returns false, and changes
// nothing, if the user has no room for the growth.
absl::StatusOr<bool> Charge(const CommandScope& scope, RowUser user, const Usage& before,
                            const Usage& after) {
  const bool is_grant = after.count > before.count;
  if (!user.has_value()) return !is_grant || scope.expiry.leases < kMaxLeasesPerShard;
  FLOTILLA_ASSIGN_OR_RETURN(Usage own, ReadUsage(scope.rows, user));
  FLOTILLA_ASSIGN_OR_RETURN(Usage total, ReadUsage(scope.rows, std::nullopt));
  if (is_grant && RoomFor(own.count, scope.expiry.leases, kMaxLeasesPerShard) == 0) return false;
  if (after.bytes > before.bytes + RoomFor(own.bytes, total.bytes, kMaxLeasedKeyBytesPerShard)) {
    return false;
  }
  for (Usage* const usage : {&own, &total}) {
    *usage -= before;
    *usage += after;
  }
  WriteUsage(scope.rows, user, own);
  WriteUsage(scope.rows, std::nullopt, total);
  return true;
}

absl::StatusOr<ListedLease> DescribeLease(const RowSource& rows, const Lease& lease,
                                          uint64_t clock_ms, EntryBudget& budget) {
  ListedLease listed{lease.id, lease.user.value_or(""), lease.ttl_ms,
                     lease.expiry.deadline_ms - std::min(lease.expiry.deadline_ms, clock_ms)};
  FLOTILLA_ASSIGN_OR_RETURN(const KeyList list, ReadKeyList(rows, lease.id));
  for (const std::string& key : list.keys) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes, rows.Get(DataRowKey(0, key)));
    budget.Spend(key.size());
    if (!bytes.has_value()) continue;
    budget.Spend(bytes->size());
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<DataRow> row, DecodeLiveRow(*bytes, clock_ms));
    if (!row.has_value() || row->lease != lease.id.number) continue;
    listed.keys.push_back({key});
    if (std::ranges::count(list.locks, key) == 0) continue;
    listed.keys.back().fencing_token = row->created_version;
    listed.keys.back().value = row->value.substr(0, kShownLockValueBytes);
  }
  return listed;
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

std::string LeaseUsageRowKey(std::optional<std::string_view> user) {
  std::string out(1, kLeaseUsagePrefix);
  if (user.has_value()) out.append("u").append(*user);
  return out;
}

absl::StatusOr<std::optional<Lease>> FindLease(const RowSource& rows, const LeaseId& id) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<std::string> bytes, rows.Get(LeaseRowKey(id)));
  if (!bytes.has_value()) return std::nullopt;
  Decoder in(*bytes);
  RowUser user;
  FLOTILLA_RETURN_IF_ERROR(ReadFormat(in, Format::kLeaseRow, kLeaseRowName, user));
  Lease lease{.id = id, .user = std::optional<std::string>(user)};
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

absl::Status ReadLeasePage(const storage::StateReader& state, const AppliedState& as_of,
                           const ListLeases& list, ReadResult& result) {
  FLOTILLA_LIMIT(size_t, kMaxLeasesVisited, 1000, 1);
  const EngineRows source(state);
  EntryBudget budget;
  size_t visited = 0;
  size_t bytes = 0;
  const std::unique_ptr<storage::RowIterator> rows = state.NewIterator();
  for (rows->SeekWithin(kLeasePrefix + list.from, LeaseRowsEnd());
       rows->Valid() && IsLeaseRowKey(rows->key()); rows->Next()) {
    if (IsKeyListRowKey(rows->key())) continue;
    if (++visited > kMaxLeasesVisited || bytes >= ListLeases::kMaxBytes || budget.IsSpent()) {
      result.resume_key = rows->key().substr(1);
      break;
    }
    const LeaseId id = DecodeLeaseRowKey(rows->key());
    if (!list.slots.Contains(id.slot) || !as_of.descriptor.slot_range.Contains(id.slot)) continue;
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<Lease> lease, FindLease(source, id));
    if (!lease.has_value()) return absl::DataLossError("the key of a lease row is malformed");
    FLOTILLA_ASSIGN_OR_RETURN(const ListedLease listed,
                              DescribeLease(source, *lease, as_of.expiry.clock_ms, budget));
    std::string& item = result.rows.emplace_back(Row())->value;
    FieldWriter{item}(listed);
    bytes += item.size();
  }
  return rows->status();
}

absl::StatusOr<std::optional<LeaseId>> CreateLease(const CommandScope& scope, sharding::Slot slot,
                                                   uint64_t ttl_ms) {
  Lease lease{.ttl_ms = ttl_ms, .expiry = scope.ExpiryAfter(ttl_ms)};
  if (scope.cluster_version >= kVersionWithFairShares) lease.user = scope.user;
  FLOTILLA_ASSIGN_OR_RETURN(const bool has_room, Charge(scope, lease.user, {}, {.count = 1}));
  if (!has_room) return std::nullopt;
  lease.id = {slot, ++scope.revision};
  WriteLeaseAndIndexRow(scope, lease);
  ++scope.expiry.leases;
  return lease.id;
}

void RestartTtl(const CommandScope& scope, Lease lease) {
  lease.expiry = scope.ExpiryAfter(lease.ttl_ms);
  WriteLease(scope, lease);
}

absl::StatusOr<ResultCode> ListKeyInLease(const CommandScope& scope, const LeaseId& id,
                                          const std::string& key, bool is_lock) {
  FLOTILLA_ASSIGN_OR_RETURN(KeyList list, ReadKeyList(scope.rows, id));
  const Usage before{.bytes = list.ByteSize()};
  scope.budget.Spend(before.bytes);
  std::vector<std::string>& keys = list.keys;
  const auto is_listed = [&keys](const std::string& one) {
    return std::ranges::find(keys, one) != keys.end();
  };
  is_lock &= scope.cluster_version >= kVersionWithFairShares;
  const bool was_lock = std::erase(list.locks, key) > 0;
  if (is_listed(key) && is_lock == was_lock) return ResultCode::kOk;
  if (!is_listed(key) && keys.size() >= kMaxKeysPerLease) {
    // A transaction may be about to renew a key whose own TTL has run out.
    const uint64_t clock_ms = scope.locks == nullptr ? scope.expiry.clock_ms : 0;
    FLOTILLA_ASSIGN_OR_RETURN(
        keys, OnlyAttached(std::move(keys), scope.rows, id, clock_ms, scope.budget));
    if (keys.size() >= kMaxKeysPerLease) return ResultCode::kTooManyLeasedKeys;
    std::erase_if(list.locks, std::not_fn(is_listed));
  }
  if (!is_listed(key)) keys.push_back(key);
  if (is_lock) list.locks.push_back(key);
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<Lease> lease, FindLease(scope.rows, id));
  FLOTILLA_ASSIGN_OR_RETURN(const bool has_room, Charge(scope, lease.value_or(Lease()).user, before,
                                                        {.bytes = list.ByteSize()}));
  if (!has_room) return ResultCode::kTooManyLeases;
  WriteKeyList(scope.rows, id, list);
  return ResultCode::kOk;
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
  FLOTILLA_ASSIGN_OR_RETURN(KeyList list, ReadKeyList(scope.rows, lease.id));
  FLOTILLA_RETURN_IF_ERROR(Charge(scope, lease.user, {1, list.ByteSize()}, {}).status());
  std::vector<std::string> keys = std::move(list.keys);
  if (!keys.empty()) scope.rows.Delete(KeyListRowKey(lease.id));
  // A key whose own TTL has run out is left to the reaper.
  FLOTILLA_ASSIGN_OR_RETURN(keys, OnlyAttached(std::move(keys), scope.rows, lease.id,
                                               scope.expiry.clock_ms, scope.budget));
  KeyRows key_rows(scope);
  for (const std::string& key : keys) {
    FLOTILLA_RETURN_IF_ERROR(key_rows.Delete(key, /*kept_hash=*/0, how).status());
  }
  DeleteIndexRow(scope, lease);
  scope.rows.Delete(LeaseRowKey(lease.id));
  // The count leaves out the leases that release 0.3.0 has revived.
  if (scope.expiry.leases > 0) --scope.expiry.leases;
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
    FLOTILLA_LIMIT(uint64_t, kLongestPauseMs, 500, 10);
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
