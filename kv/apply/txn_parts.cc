#include "kv/apply/txn_parts.h"

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <iterator>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>

#include "base/check.h"
#include "base/status_macros.h"
#include "kv/apply/data_operations.h"
#include "kv/apply/intents.h"
#include "kv/apply/redis_calls.h"
#include "kv/cluster_version.h"
#include "kv/rows/key_rows.h"
#include "kv/rows/leases.h"
#include "kv/rows/lock_checks.h"
#include "kv/rows/reaper.h"
#include "kv/rows/rows.h"
#include "kv/txn_tally.h"
#include "kv/typed_results.h"

namespace flotilla::kv {

namespace {

// Runs the stages of one transaction in one shard. A stage that sets `refusal` ends it.
class PartRunner {
 public:
  PartRunner(const TxnBody& body, const sharding::SlotRange& slots, const CommandScope& scope)
      : body_(body), slots_(slots), scope_(scope) {}

  absl::StatusOr<CommandResult> CommitAtOnce() {
    FLOTILLA_RETURN_IF_ERROR(CheckReads());
    if (refusal_.has_value()) return *std::move(refusal_);
    if (!std::ranges::equal(counts_, body_.ranges, {}, {}, &RangeCount::count)) {
      return CommandResult();
    }
    if (!body_.call.commands.empty()) return RunCommands(scope_);
    NestedScope nested(scope_);
    FLOTILLA_ASSIGN_OR_RETURN(CommandResult result, RunOperations(nested));
    if (refusal_.has_value()) return *std::move(refusal_);
    nested.Commit();
    return result;
  }

  absl::StatusOr<PreparedPart> Prepare() {
    FLOTILLA_RETURN_IF_ERROR(CheckReads());
    if (!refusal_.has_value()) FLOTILLA_RETURN_IF_ERROR(LockKeys());
    if (!refusal_.has_value()) FLOTILLA_RETURN_IF_ERROR(CheckLeases());
    if (refusal_.has_value()) return PreparedPart{*std::move(refusal_)};
    const bool prepares_removals = scope_.cluster_version >= kVersionWithPreparedRemovals;
    if (prepares_removals) FLOTILLA_RETURN_IF_ERROR(RemoveExpiredRows());
    // Nothing of this run is kept but its rows and versions. Watches hear of them at the commit.
    CommandScope unrecorded = scope_;
    unrecorded.recording = {};
    const NestedScope trial(unrecorded);
    FLOTILLA_ASSIGN_OR_RETURN(CommandResult result,
                              body_.shares.has_value() ? RunShares(trial) : RunOperations(trial));
    if (refusal_.has_value()) return PreparedPart{*std::move(refusal_)};
    FLOTILLA_CHECK(result.code == ResultCode::kOk || intents_.empty());
    // The coordinator commits only if some shard reports bytes.
    FLOTILLA_CHECK_EQ(intents_.empty(), intent_bytes_ == 0);
    FLOTILLA_CHECK_EQ(part_.ranges.size(), body_.ranges.size());
    scope_.revision = trial.scope().revision;
    if (trial.scope().expiry.HasDeadlines()) KeepClockRunning(scope_);
    if (prepares_removals && !body_.shares.has_value()) NoteVersionsOfDeletions(result);
    // A failed operation keeps shared locks, because it counts only if all conditions hold
    // meanwhile.
    result.votes = {{.code = std::exchange(result.code, ResultCode::kPrepared),
                     .counts = std::move(counts_),
                     .intent_bytes = intent_bytes_}};
    result.slot_range = slots_;
    for (const Intent& intent : intents_) {
      const auto lock = std::ranges::lower_bound(part_.keys, intent.key, {}, &KeyLock::key);
      FLOTILLA_CHECK_MSG(lock != part_.keys.end() && lock->key == intent.key,
                         "an intent has no lock");
      FLOTILLA_CHECK(slots_.Contains(lock->slot) &&
                     (!lock->has_intent || body_.shares.has_value()));
      lock->has_intent = true;
    }
    constexpr uint64_t kBytesPerLock = 64;  // in memory, without its key
    part_.bytes = intent_bytes_;
    for (const KeyLock& lock : part_.keys) part_.bytes += kBytesPerLock + lock.key.size();
    for (const RangeCount& range : body_.ranges) part_.bytes += range.from.size() + range.to.size();
    return PreparedPart{std::move(result), std::move(part_), std::move(intents_)};
  }

 private:
  // Returns false, and refuses the transaction, once it has read too much.
  bool IsWithinLimits() {
    if (scope_.budget.spent() <= spent_max_ && rows_counted_ <= kMaxRowsCounted) return true;
    refusal_ = {.code = ResultCode::kTooLarge};
    return false;
  }

  absl::Status CheckReads() {
    if (const LockHolder holder = FindLockOnKeysOf(body_, scope_); holder != kNoLockHolder) {
      refusal_ = LockedBy(holder);
      return absl::OkStatus();
    }
    FLOTILLA_ASSIGN_OR_RETURN(const bool hold,
                              ConditionsHold(body_.conditions, scope_, spent_max_));
    if (IsWithinLimits() && !hold) refusal_ = CommandResult();
    for (const RangeCount& range : body_.ranges) {
      if (!refusal_.has_value()) FLOTILLA_RETURN_IF_ERROR(CountRange(range));
    }
    return absl::OkStatus();
  }

  absl::Status CountRange(const RangeCount& range) {
    uint64_t& count = counts_.emplace_back();
    RangeLock& lock = part_.ranges.emplace_back(RangeLock{.range = {range.from, range.to}});
    absl::Status damage;
    const auto visit = [&](std::string_view row_key, std::string_view value) {
      ++rows_counted_;
      scope_.budget.Spend(row_key.size() + value.size());
      if (!IsWithinLimits()) return false;
      const sharding::Slot slot = sharding::SlotOf(UserKey(row_key));
      if (!slots_.Contains(slot)) return true;
      const auto row = DecodeLiveRow(value, scope_.expiry.clock_ms);
      damage = row.status();
      if (!row.ok() || !row->has_value()) return row.ok();
      ++count;
      NoteLifetime(**row, slot, lock.deadline_ms);
      return true;
    };
    scope_.budget.SpendOnWalk();
    const std::string end =
        range.to.empty() ? DataRowsEnd(scope_.keyspace) : DataRowKey(scope_.keyspace, range.to);
    FLOTILLA_RETURN_IF_ERROR(
        scope_.rows.Walk(scope_.engine, DataRowKey(scope_.keyspace, range.from), end, visit));
    return damage;
  }

  // Takes a shared lock on each key.
  absl::Status LockKeys() {
    std::vector<KeyLock>& locks = part_.keys;
    body_.ListKeys([&locks](const KeyUse& use) {
      if (use.range_end == nullptr) locks.push_back({use.key, sharding::SlotOf(use.key)});
    });
    std::ranges::sort(locks, {}, &KeyLock::key);
    locks.erase(std::ranges::unique(locks).begin(), locks.end());
    // Leases keep the clock running, so without a deadline the rows have nothing to tell.
    if (!scope_.expiry.HasDeadlines()) return absl::OkStatus();
    KeyRows keys(scope_);
    for (KeyLock& lock : locks) {
      FLOTILLA_ASSIGN_OR_RETURN(const std::optional<DataRow> row, keys.Find(lock.key));
      scope_.budget.Spend(keys.bytes_found());
      if (!IsWithinLimits()) break;
      if (row.has_value()) NoteLifetime(*row, lock.slot, lock.deadline_ms);
      if (!row.has_value() && keys.bytes_found() > 0) expired_.insert(lock.key);
      // Nothing relies on a reserved key staying alive, and its script must be able to read it.
      if (!body_.reserved_keys.empty()) lock.deadline_ms = 0;
    }
    return absl::OkStatus();
  }

  // Lowers the deadline of a lock to that of a row under it, and remembers the row's lease.
  void NoteLifetime(const DataRow& row, sharding::Slot slot, uint64_t& deadline_ms) {
    if (row.expiry.is_set() && (deadline_ms == 0 || row.expiry.deadline_ms < deadline_ms)) {
      deadline_ms = row.expiry.deadline_ms;
    }
    if (row.lease != 0) leases_.push_back({slot, row.lease});
  }

  // Overlapping transactions must not keep an overdue lease from ending.
  absl::Status CheckLeases() {
    for (const LeaseId& id : leases_) {
      FLOTILLA_ASSIGN_OR_RETURN(const std::optional<Lease> lease, FindLease(scope_.rows, id));
      if (lease.has_value() && lease->expiry.HasPassed(scope_.expiry.clock_ms)) {
        refusal_ = LockedBy(kLeaseIsEnding);
      }
    }
    return absl::OkStatus();
  }

  // An expiry needs a lower version than the write that follows it. That goes for unwatched keys
  // too, because a watch may begin before the commit.
  absl::Status RemoveExpiredRows() {
    if (expired_.empty()) return absl::OkStatus();
    KeyRows keys(scope_);
    absl::Status damage;
    body_.ListKeys([&](const KeyUse& use) {
      if (use.access == Access::kRead || expired_.erase(use.key) == 0) return;
      damage.Update(keys.Delete(use.key).status());
    });
    return damage;
  }

  // The answer to a Redis command has no versions, so its deletions get theirs at the commit.
  void NoteVersionsOfDeletions(const CommandResult& result) {
    std::map<std::string_view, Intent*> deletions;
    for (Intent& intent : intents_) {
      if (!intent.row.has_value()) deletions[intent.key] = &intent;
    }
    for (size_t i = 0; i < std::min(result.nested.size(), body_.operations.size()); ++i) {
      const auto deletion = deletions.find(KeyOf(body_.operations[i]));
      if (deletion == deletions.end() || result.nested[i].version == 0) continue;
      deletion->second->deleted_version = result.nested[i].version;
    }
  }

  absl::StatusOr<CommandResult> RunCommands(CommandScope scope) const {
    if (body_.call.unix_ms == 0) return ApplyRedisCall(body_.call, scope, limits_.handled_bytes);
    scope.unix_ms = body_.call.unix_ms;
    return ApplyRedisEffects(body_.call, scope, limits_.handled_bytes);
  }

  // Also collects the rows that they leave.
  absl::StatusOr<CommandResult> RunOperations(const NestedScope& nested) {
    const bool is_redis = !body_.call.commands.empty();
    FLOTILLA_ASSIGN_OR_RETURN(CommandResult result,
                              is_redis
                                  ? RunCommands(nested.scope())
                                  : ApplyAllOrNone(body_.operations, nested.scope(), spent_max_));
    if (is_redis && result.code != ResultCode::kOk) refusal_ = result;
    result.conditions_held = true;
    FLOTILLA_ASSIGN_OR_RETURN(CollectedIntents collected,
                              CollectIntents(KeysWritten(result), nested.changes(), scope_));
    intents_ = std::move(collected.intents);
    intent_bytes_ = collected.bytes;
    if (intent_bytes_ > limits_.bytes) refusal_ = {.code = ResultCode::kTooLarge};
    return result;
  }

  // Each caller sees the rows of those before, and leaves intents of its own. If one fails, the
  // coordinator runs them all separately.
  absl::StatusOr<CommandResult> RunShares(const NestedScope& trial) {
    CommandResult all{.conditions_held = true};
    // The vote must fit into a message to the coordinator.
    uint64_t returned_bytes = 0;
    for (const uint32_t count : *body_.shares) {
      const TxnBody own = body_.Slice(all.nested.size(), count);
      PartRunner share(own, slots_, trial.scope());
      NestedScope nested(trial.scope());
      FLOTILLA_ASSIGN_OR_RETURN(CommandResult result, share.RunOperations(nested));
      intent_bytes_ += share.intent_bytes_;
      if (result.code == ResultCode::kOk) {
        for (const CommandResult& one : result.nested) returned_bytes += BytesReturnedBy(one, own);
      }
      if (result.code != ResultCode::kOk || !IsWithinLimits() ||
          std::max<uint64_t>(intent_bytes_, returned_bytes) > limits_.bytes) {
        return refusal_.emplace(CommandResult{.code = ResultCode::kTooLarge});
      }
      FLOTILLA_CHECK_EQ(result.nested.size(), count);
      nested.Commit();
      share.NoteVersionsOfDeletions(result);
      for (Intent& intent : share.intents_) {
        // A version from the commit would be above that of the next caller's write.
        if (!intent.row && !intent.deleted_version)
          intent.deleted_version = ++trial.scope().revision;
        intents_.push_back(std::move(intent));
      }
      std::ranges::move(result.nested, std::back_inserter(all.nested));
    }
    return all;
  }

  std::vector<std::string_view> KeysWritten(const CommandResult& result) const {
    std::vector<std::string_view> keys;
    body_.call.ListKeys([&keys](const KeyUse& use) {
      if (use.access != Access::kRead) keys.emplace_back(use.key);
    });
    for (size_t i = 0; i < std::min(result.nested.size(), body_.operations.size()); ++i) {
      const SimpleOperation& operation = body_.operations[i];
      if (!std::holds_alternative<ReadKey>(operation) && result.nested[i].code == ResultCode::kOk) {
        keys.emplace_back(KeyOf(operation));
      }
    }
    return keys;
  }

  const TxnBody& body_;
  const sharding::SlotRange slots_;
  const CommandScope& scope_;
  const TxnLimits limits_ = body_.LimitsUnder(scope_.limits);
  const uint64_t spent_max_ = scope_.budget.spent() + limits_.handled_bytes;
  size_t rows_counted_ = 0;
  std::optional<CommandResult> refusal_;
  std::vector<uint64_t> counts_;
  std::vector<LeaseId> leases_;
  std::set<std::string> expired_;  // the locked keys whose rows the reaper has yet to remove
  TxnPart part_;
  std::vector<Intent> intents_;
  uint64_t intent_bytes_ = 0;
};

}  // namespace

absl::StatusOr<CommandResult> CommitAtOnce(const TxnBody& body, const CommandScope& scope) {
  return PartRunner(body, scope.slot_range, scope).CommitAtOnce();
}

absl::StatusOr<PreparedPart> PreparePart(const TxnBody& body, const sharding::SlotRange& slots,
                                         const CommandScope& scope) {
  return PartRunner(body, slots, scope).Prepare();
}

}  // namespace flotilla::kv
