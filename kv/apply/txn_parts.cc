#include "kv/apply/txn_parts.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "base/status_macros.h"
#include "kv/apply/data_operations.h"
#include "kv/rows/key_rows.h"
#include "kv/rows/leases.h"
#include "kv/rows/lock_checks.h"
#include "kv/rows/rows.h"

namespace flotilla::kv {

namespace {

// What the conditions and ranges of a transaction come to in one shard.
struct CheckedReads {
  std::optional<CommandResult> refusal{};  // it cannot go on
  std::vector<uint64_t> counts{};
  std::vector<RangeLock> ranges{};
};

absl::Status CountRange(const RangeCount& range, const sharding::Arc& slots,
                        const CommandScope& scope, size_t& rows_left, CheckedReads& reads) {
  uint64_t& count = reads.counts.emplace_back();
  RangeLock& lock = reads.ranges.emplace_back(RangeLock{.range = {range.from, range.to}});
  absl::Status damage;
  const auto visit = [&](std::string_view row_key, std::string_view value) {
    if (rows_left == 0) {
      reads.refusal = {.code = ResultCode::kTooLarge};
      return false;
    }
    --rows_left;
    scope.budget.Spend(row_key.size() + value.size());
    if (!slots.Contains(sharding::SlotOf(UserKey(row_key)))) return true;
    const absl::StatusOr<std::optional<DataRow>> row = DecodeLiveRow(value, scope.expiry.clock_ms);
    damage = row.status();
    if (!row.ok() || !row->has_value()) return row.ok();
    ++count;
    const uint64_t deadline_ms = (*row)->expiry.deadline_ms;
    if (deadline_ms != 0 && (lock.deadline_ms == 0 || deadline_ms < lock.deadline_ms)) {
      lock.deadline_ms = deadline_ms;
    }
    return true;
  };
  scope.budget.SpendOnWalk();
  const std::string end = range.to.empty() ? DataRowsEnd(0) : DataRowKey(0, range.to);
  FLOTILLA_RETURN_IF_ERROR(scope.rows.Walk(scope.engine, DataRowKey(0, range.from), end, visit));
  return damage;
}

absl::StatusOr<CheckedReads> CheckReads(const TxnBody& body, const sharding::Arc& slots,
                                        const CommandScope& scope) {
  if (const LockHolder holder = FindLockOnKeysOf(body, scope); holder != kNoLockHolder) {
    return CheckedReads{.refusal = LockedBy(holder)};
  }
  FLOTILLA_ASSIGN_OR_RETURN(const bool conditions_hold, ConditionsHold(body.conditions, scope));
  if (!conditions_hold) return CheckedReads{.refusal = CommandResult()};
  CheckedReads reads;
  size_t rows_left = kMaxRowsCounted;
  for (const RangeCount& range : body.ranges) {
    FLOTILLA_RETURN_IF_ERROR(CountRange(range, slots, scope, rows_left, reads));
  }
  return reads;
}

// Returns a shared lock for each key, or nullopt if one of them belongs to an overdue lease.
absl::StatusOr<std::optional<std::vector<KeyLock>>> LockKeys(const TxnBody& body,
                                                             const CommandScope& scope) {
  std::vector<KeyLock> locks;
  body.ListKeys([&locks](const KeyUse& use) {
    if (use.range_end == nullptr) locks.push_back({use.key, sharding::SlotOf(use.key)});
  });
  std::ranges::sort(locks, {}, &KeyLock::key);
  locks.erase(std::ranges::unique(locks).begin(), locks.end());
  // Leases keep the clock running, so without a deadline the rows have nothing to tell.
  if (!scope.expiry.HasDeadlines()) return locks;
  KeyRows keys(scope);
  for (KeyLock& lock : locks) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<DataRow> row, keys.Find(lock.key));
    scope.budget.Spend(keys.bytes_found());
    if (!row.has_value()) continue;
    lock.deadline_ms = row->expiry.deadline_ms;
    if (row->lease == 0) continue;
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<Lease> lease,
                              FindLease(scope.rows, {lock.slot, row->lease}));
    if (lease.has_value() && lease->expiry.HasPassed(scope.expiry.clock_ms)) return std::nullopt;
  }
  return locks;
}

// Takes the rows that the operations have left in `rows`, in the order of each key's last write.
absl::Status CollectIntents(const TxnBody& body, const RowSource& rows, PreparedPart& prepared) {
  for (size_t i = body.operations.size(); i-- > 0;) {
    const SimpleOperation& operation = body.operations[i];
    const bool has_written = !std::holds_alternative<ReadKey>(operation) &&
                             prepared.result.nested[i].code == ResultCode::kOk;
    const std::string& key = KeyOf(operation);
    KeyLock& lock = *std::ranges::lower_bound(prepared.part.keys, key, {}, &KeyLock::key);
    if (!has_written || std::exchange(lock.has_intent, true)) continue;
    FLOTILLA_ASSIGN_OR_RETURN(std::optional<std::string> row, rows.Get(DataRowKey(0, key)));
    uint64_t& bytes = prepared.result.votes.front().intent_bytes;
    bytes += key.size();
    if (row.has_value()) {
      FLOTILLA_ASSIGN_OR_RETURN(const DataRow decoded, DecodeDataRow(*row));
      bytes += decoded.value.size();
    }
    prepared.intents.push_back({key, std::move(row)});
  }
  std::ranges::reverse(prepared.intents);
  return absl::OkStatus();
}

}  // namespace

absl::StatusOr<CommandResult> CommitAtOnce(const TxnBody& body, const CommandScope& scope) {
  FLOTILLA_ASSIGN_OR_RETURN(CheckedReads reads, CheckReads(body, scope.arc, scope));
  if (reads.refusal.has_value()) return *std::move(reads.refusal);
  if (!std::ranges::equal(reads.counts, body.ranges, {}, {}, &RangeCount::count)) {
    return CommandResult();
  }
  FLOTILLA_ASSIGN_OR_RETURN(CommandResult result, ApplyAllOrNone(body.operations, scope));
  result.conditions_held = true;
  return result;
}

absl::StatusOr<PreparedPart> PreparePart(const TxnBody& body, const sharding::Arc& slots,
                                         const CommandScope& scope) {
  FLOTILLA_ASSIGN_OR_RETURN(CheckedReads reads, CheckReads(body, slots, scope));
  if (reads.refusal.has_value()) return PreparedPart{*std::move(reads.refusal)};
  FLOTILLA_ASSIGN_OR_RETURN(std::optional<std::vector<KeyLock>> locks, LockKeys(body, scope));
  if (!locks.has_value()) return PreparedPart{LockedBy(kLeaseIsEnding)};

  // Nothing of this run is kept but its rows and versions. Watches hear of them at the commit.
  CommandScope unrecorded = scope;
  unrecorded.recording = {};
  const NestedScope trial(unrecorded);
  PreparedPart prepared;
  CommandResult& result = prepared.result;
  FLOTILLA_ASSIGN_OR_RETURN(result, ApplyAllOrNone(body.operations, trial.scope()));
  result.votes = {{.code = std::exchange(result.code, ResultCode::kPrepared),
                   .counts = std::move(reads.counts)}};
  result.conditions_held = true;
  result.arc = slots;
  prepared.part.keys = *std::move(locks);
  prepared.part.ranges = std::move(reads.ranges);
  // A failed operation keeps shared locks, because it counts only if all conditions hold meanwhile.
  if (result.votes.front().code == ResultCode::kOk) {
    FLOTILLA_RETURN_IF_ERROR(CollectIntents(body, trial.scope().rows, prepared));
  }
  prepared.part.bytes = result.votes.front().intent_bytes;
  if (prepared.part.bytes > scope.limits.max_command_bytes) {
    return PreparedPart{{.code = ResultCode::kTooLarge}};
  }
  for (const KeyLock& lock : prepared.part.keys) {
    prepared.part.bytes += lock.key.size() + /*its other fields=*/64;
  }
  for (const RangeCount& range : body.ranges) {
    prepared.part.bytes += range.from.size() + range.to.size();
  }
  scope.revision = trial.scope().revision;
  return prepared;
}

absl::Status ApplyIntents(const TxnPart& part, const CommandScope& scope) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<Intent> intents, LoadIntents(scope.rows, part));
  scope.budget.Spend(part.bytes);
  KeyRows keys(scope);
  for (const Intent& intent : intents) {
    if (!scope.arc.Contains(sharding::SlotOf(intent.key))) continue;
    if (intent.row.has_value()) {
      FLOTILLA_ASSIGN_OR_RETURN(const DataRow row, DecodeDataRow(*intent.row));
      FLOTILLA_RETURN_IF_ERROR(keys.WritePrepared(intent.key, row));
    } else {
      FLOTILLA_RETURN_IF_ERROR(keys.Delete(intent.key).status());
    }
  }
  return absl::OkStatus();
}

}  // namespace flotilla::kv
