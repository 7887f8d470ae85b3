#include "kv/apply/data_operations.h"

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "base/check.h"
#include "base/decimal.h"
#include "base/limit.h"
#include "base/relation.h"
#include "base/status_macros.h"
#include "kv/apply/redis_calls.h"
#include "kv/rows/key_rows.h"
#include "kv/rows/leases.h"
#include "kv/rows/lock_checks.h"
#include "kv/rows/rows.h"
#include "kv/typed_results.h"

namespace flotilla::kv {

namespace {

// A page of a delete-range also ends after this many rows or bytes, so that one command cannot hold
// up the shard: it reads the rows of other shards, although it leaves them alone. The numbers are
// part of the log's meaning, so all replicas must agree on them.
FLOTILLA_LIMIT(uint32_t, kMaxRowsPerDeletePage, 10'000, 1);
FLOTILLA_LIMIT(uint64_t, kMaxBytesPerDeletePage, 4 << 20, 1);

bool Matches(const Condition& condition, const std::optional<DataRow>& row) {
  switch (condition.kind) {
    case Condition::Kind::kAbsent:
      return !row.has_value();
    case Condition::Kind::kExists:
      return row.has_value();
    case Condition::Kind::kVersion:
      return condition.version == (row.has_value() ? row->version : 0);
    case Condition::Kind::kValue:
      return row.has_value() && !row->is_collection() && row->value == condition.value;
    case Condition::Kind::kCompareVersion:
      return Relates<uint64_t>(row ? row->version : 0, condition.relation, condition.version);
    case Condition::Kind::kCompareValue:
      return row.has_value() && !row->is_collection() &&
             Relates<std::string_view>(row->value, condition.relation, condition.value);
    case Condition::Kind::kCompareNumber: {
      const std::optional<int64_t> number = row ? ParseDecimal(row->plain_value()) : 0;
      return number.has_value() && Relates(*number, condition.relation, condition.number);
    }
    case Condition::Kind::kCreatedVersion:
      return row.has_value() && row->created_version == condition.version;
  }
  return false;
}

// Runs one command. It has a Run for every data operation, or this file does not compile.
class DataOperations {
 public:
  explicit DataOperations(const CommandScope& scope, uint64_t spent_max = UINT64_MAX)
      : scope_(scope), spent_max_(spent_max), keys_(scope) {}

  // It takes nothing from the old row, because a read would cost more than all the rest of a put.
  absl::StatusOr<CommandResult> Run(const Put& put) {
    return Write(put.key, put.value, std::nullopt, scope_.ExpiryAfter(put.ttl_ms));
  }

  // It costs no budget, because a row can be deleted only once. RunAll charges for it, since a
  // batch that fails brings the row back.
  absl::StatusOr<CommandResult> Run(const Delete& del) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<DataRow> before, keys_.Find(del.key));
    if (!before.has_value()) return Failure(ResultCode::kNotFound);
    deleted_bytes_ += before->plain_value().size();
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t version, keys_.Delete(del.key));
    return CommandResult{.version = version};
  }

  absl::StatusOr<CommandResult> Run(const Increment& increment) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<DataRow> before, FindAndPay(increment.key));
    const std::optional<int64_t> number = before ? ParseDecimal(before->plain_value()) : 0;
    if (!number.has_value()) return Failure(ResultCode::kNotANumber);
    const std::optional<int64_t> sum = AddExactly(*number, increment.delta);
    if (!sum.has_value()) return Failure(ResultCode::kOverflow);
    std::string text = std::to_string(*sum);
    FLOTILLA_ASSIGN_OR_RETURN(CommandResult result, Update(increment.key, text, before));
    result.value = std::move(text);
    return result;
  }

  absl::StatusOr<CommandResult> Run(const Append& append) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<DataRow> before, FindAndPay(append.key));
    if (!before.has_value()) return Update(append.key, append.value, before);
    if (before->is_collection()) return Failure(ResultCode::kWrongType);
    if (before->value.size() + append.value.size() > scope_.limits.max_value_bytes) {
      return Failure(ResultCode::kTooLarge);
    }
    if (!MayRewrite(before->value)) return Failure(ResultCode::kTooLarge);
    std::string value;
    value.reserve(before->value.size() + append.value.size());
    value.append(before->value).append(append.value);
    return Update(append.key, value, before);
  }

  absl::StatusOr<CommandResult> Run(const CompareAndSwap& cas) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<DataRow> before, FindAndPay(cas.condition.key));
    if (Matches(cas.condition, before)) {
      return Write(cas.condition.key, cas.value, before, scope_.ExpiryAfter(cas.ttl_ms));
    }
    return Mismatch(before);
  }

  absl::StatusOr<CommandResult> Run(const CompareAndDelete& del) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<DataRow> before, FindAndPay(del.condition.key));
    if (!Matches(del.condition, before)) return Mismatch(before);
    if (!before.has_value()) return CommandResult();
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t version, keys_.Delete(del.condition.key));
    return CommandResult{.version = version};
  }

  absl::StatusOr<CommandResult> Run(const Expire& expire) {
    FLOTILLA_ASSIGN_OR_RETURN(std::optional<DataRow> row, FindAndPay(expire.key));
    if (!row.has_value()) return Failure(ResultCode::kNotFound);
    if (!MayRewrite(row->value)) return Failure(ResultCode::kTooLarge);
    row->expiry = scope_.ExpiryAfter(expire.ttl_ms);
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t version, keys_.Write(expire.key, *row));
    return CommandResult{.version = version};
  }

  absl::StatusOr<CommandResult> Run(const SetValue& set) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<DataRow> before, FindAndPay(set.key));
    return Update(set.key, set.value, before);
  }

  absl::StatusOr<CommandResult> Run(const ReadKey& read) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<DataRow> row, FindAndPay(read.key));
    if (!row.has_value()) return Failure(ResultCode::kNotFound);
    returned_bytes_ += read.key.size() + row->plain_value().size();
    if (returned_bytes_ > scope_.limits.max_command_bytes) return Failure(ResultCode::kTooLarge);
    CommandResult result{.version = row->version};
    result.rows.push_back(ToRow(read.key, *row));
    return result;
  }

  absl::StatusOr<CommandResult> Run(const Batch& batch) { return RunAll(batch.operations); }

  absl::StatusOr<CommandResult> Run(const Txn& txn) {
    FLOTILLA_ASSIGN_OR_RETURN(const bool held, HoldAll(txn.conditions));
    FLOTILLA_ASSIGN_OR_RETURN(CommandResult result, RunAll(held ? txn.then : txn.otherwise));
    result.conditions_held = held;
    return result;
  }

  absl::StatusOr<CommandResult> Run(const DeleteRange& range) {
    std::vector<std::string> to_delete;
    CommandResult result{.slot_range = scope_.slot_range};
    uint32_t rows_read = 0;
    uint64_t bytes_read = 0;
    const std::string end =
        range.to.empty() ? DataRowsEnd(scope_.keyspace) : DataRowKey(scope_.keyspace, range.to);
    const auto visit = [&](std::string_view row_key, std::string_view value) {
      const std::string_view key = UserKey(row_key);
      if (to_delete.size() == range.limit || rows_read == kMaxRowsPerDeletePage ||
          bytes_read >= kMaxBytesPerDeletePage) {
        result.next_key = std::string(key);
        return false;
      }
      ++rows_read;
      bytes_read += key.size() + value.size();
      const auto row = DecodeLiveRow(value, scope_.expiry.clock_ms);
      const bool has_expired = row.ok() && !row->has_value();
      if (!has_expired && scope_.slot_range.Contains(sharding::SlotOf(key)))
        to_delete.emplace_back(key);
      return true;
    };
    FLOTILLA_RETURN_IF_ERROR(
        scope_.rows.Walk(scope_.engine, DataRowKey(scope_.keyspace, range.from), end, visit));
    scope_.budget.SpendOnDeletePage(bytes_read);
    for (const std::string& key : to_delete) {
      FLOTILLA_ASSIGN_OR_RETURN(result.version, keys_.Delete(key));
    }
    result.deleted = to_delete.size();
    return result;
  }

  absl::StatusOr<CommandResult> Run(const redis::Call& call) {
    return ApplyRedisCall(call, scope_);
  }

  absl::StatusOr<CommandResult> Run(const GrantLease& grant) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<LeaseId> id,
                              CreateLease(scope_, sharding::SlotOf(grant.key), grant.ttl_ms));
    if (!id.has_value()) return Failure(ResultCode::kTooManyLeases);
    return GrantLeaseResult{*id}.ToResult();
  }

  absl::StatusOr<CommandResult> Run(const RenewLease& renew) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<Lease> lease,
                              FindLease(scope_.rows, renew.lease));
    if (!lease.has_value()) return Failure(ResultCode::kLeaseNotFound);
    FLOTILLA_ASSIGN_OR_RETURN(const bool holds, Holds(renew.condition));
    if (!holds) return Failure(ResultCode::kCompareFailed);
    RestartTtl(scope_, *lease);
    return RenewLeaseResult{lease->ttl_ms}.ToResult();
  }

  absl::StatusOr<CommandResult> Run(const LeasePut& put) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<Lease> lease, FindLease(scope_.rows, put.lease));
    if (!lease.has_value()) return Failure(ResultCode::kLeaseNotFound);
    FLOTILLA_ASSIGN_OR_RETURN(const bool holds, Holds(put.condition));
    if (!holds) return Failure(ResultCode::kCompareFailed);
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<DataRow> before, FindAndPay(put.key));
    return WriteLeased(put.key, put.value, before, put.lease);
  }

  absl::StatusOr<CommandResult> Run(const RevokeLease& revoke) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<Lease> lease,
                              FindLease(scope_.rows, revoke.lease));
    if (!lease.has_value()) return Failure(ResultCode::kNotFound);
    FLOTILLA_ASSIGN_OR_RETURN(const LockHolder holder, FindLockOnLease(scope_, revoke.lease));
    if (holder != kNoLockHolder) return LockedBy(holder);
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t keys, EndLease(scope_, *lease, Change::Type::kDelete));
    return CommandResult{.deleted = keys};
  }

  // One command checks the lease and takes the key, so an ended lease never gets a lock.
  absl::StatusOr<CommandResult> Run(const Lock& lock) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<Lease> lease, FindLease(scope_.rows, lock.lease));
    if (!lease.has_value()) return Failure(ResultCode::kLeaseNotFound);
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<DataRow> holder, FindAndPay(lock.key));
    if (holder.has_value()) {
      if (holder->lease != lock.lease.number) return RefuseLock(lock, *holder);
      return LockResult{.fencing_token = holder->created_version}.ToResult();
    }
    if (lock.yields) return Failure(ResultCode::kCompareFailed);
    return WriteLeased(lock.key, lock.value, std::nullopt, lock.lease, /*is_lock=*/true);
  }

  absl::StatusOr<CommandResult> RefuseLock(const Lock& lock, DataRow holder) const {
    holder.value = holder.value.substr(0, kShownLockValueBytes);
    LockResult refusal{ResultCode::kCompareFailed, holder.created_version, ToRow(lock.key, holder)};
    if (holder.lease == 0) return refusal.ToResult();
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<Lease> lease,
                              FindLease(scope_.rows, {lock.lease.slot, holder.lease}));
    if (lease.has_value()) refusal.holder_user = lease->user;
    return refusal.ToResult();
  }

  absl::StatusOr<bool> HoldAll(const std::vector<Condition>& conditions) {
    for (const Condition& condition : conditions) {
      FLOTILLA_ASSIGN_OR_RETURN(const std::optional<DataRow> row, FindAndPay(condition.key));
      if (!Matches(condition, row) || scope_.budget.spent() > spent_max_) return false;
    }
    return true;
  }

  // Applies all of them, or none and returns the first failure.
  absl::StatusOr<CommandResult> RunAll(const std::vector<SimpleOperation>& operations) {
    NestedScope nested(scope_);
    DataOperations inner(nested.scope());
    const auto run = [&inner](const auto& operation) { return inner.Run(operation); };
    CommandResult all;
    scope_.budget.SpendOnResults(operations.size());
    for (const SimpleOperation& operation : operations) {
      FLOTILLA_ASSIGN_OR_RETURN(CommandResult one, std::visit(run, operation));
      scope_.budget.Spend(std::exchange(inner.deleted_bytes_, 0));
      if (scope_.budget.spent() > spent_max_) one = Failure(ResultCode::kTooLarge);
      // A get, delete or renewal of an absent key reports kNotFound, and the batch goes on.
      if (one.code != ResultCode::kOk && one.code != ResultCode::kNotFound) {
        CommandResult failure = Failure(one.code);
        failure.failed_operation = static_cast<uint32_t>(all.nested.size());
        return failure;
      }
      all.nested.push_back(std::move(one));
    }
    if (nested.scope().revision != scope_.revision) all.version = nested.scope().revision;
    nested.Commit();
    return all;
  }

 private:
  static CommandResult Failure(ResultCode code) { return {.code = code}; }

  static CommandResult Mismatch(const std::optional<DataRow>& current) {
    CommandResult result = Failure(ResultCode::kCompareFailed);
    if (current.has_value()) {
      result.version = current->version;
      result.value = current->plain_value();
    }
    return result;
  }

  // Counts a stored value that is written again although the command does not carry it.
  bool MayRewrite(std::string_view value) {
    rewritten_bytes_ += value.size();
    return rewritten_bytes_ <= EntryBudget::kMaxRewrittenBytes;
  }

  // Finds the key at the expense of the entry's budget.
  absl::StatusOr<std::optional<DataRow>> FindAndPay(std::string_view key) {
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<DataRow> row, keys_.Find(key));
    if (row.has_value()) scope_.budget.Spend(row->plain_value().size());
    return row;
  }

  absl::StatusOr<bool> Holds(const std::optional<Condition>& condition) {
    if (!condition.has_value()) return true;
    FLOTILLA_ASSIGN_OR_RETURN(const std::optional<DataRow> row, FindAndPay(condition->key));
    return Matches(*condition, row);
  }

  // `before` is the row that it replaces. A key whose lease changes counts as new, so that two
  // holders of a lock never share a fencing token.
  absl::StatusOr<CommandResult> Write(std::string_view key, std::string_view value,
                                      const std::optional<DataRow>& before, Expiry expiry,
                                      uint64_t lease = 0) {
    const uint64_t created = before && before->lease == lease ? before->created_version : 0;
    const DataRow row{.created_version = created, .value = value, .expiry = expiry, .lease = lease};
    FLOTILLA_ASSIGN_OR_RETURN(const uint64_t version, keys_.Write(key, row));
    return CommandResult{.version = version};
  }

  // Writes a new value. An existing key keeps its TTL and its lease.
  absl::StatusOr<CommandResult> Update(std::string_view key, std::string_view value,
                                       const std::optional<DataRow>& before) {
    if (!before.has_value()) return Write(key, value, before, Expiry());
    return Write(key, value, before, before->expiry, before->lease);
  }

  absl::StatusOr<CommandResult> WriteLeased(const std::string& key, std::string_view value,
                                            const std::optional<DataRow>& before, LeaseId lease,
                                            bool is_lock = false) {
    if (!before.has_value() || before->lease != lease.number) {
      FLOTILLA_ASSIGN_OR_RETURN(const ResultCode code, ListKeyInLease(scope_, lease, key, is_lock));
      if (code != ResultCode::kOk) return Failure(code);
    }
    return Write(key, value, before, Expiry(), lease.number);
  }

  const CommandScope& scope_;
  const uint64_t spent_max_;
  KeyRows keys_;
  // Of the values that this command has deleted, written again, or returned.
  uint64_t deleted_bytes_ = 0;
  uint64_t rewritten_bytes_ = 0;
  uint64_t returned_bytes_ = 0;
};

}  // namespace

absl::StatusOr<CommandResult> ApplyDataOperation(const Operation& operation,
                                                 const CommandScope& scope) {
  const auto run = [&]<typename T>(const T& one) -> absl::StatusOr<CommandResult> {
    if constexpr (DataOperation<T> && !std::is_same_v<T, BeginTxn>) {
      if (const LockHolder holder = FindLockOnKeysOf(one, scope); holder != kNoLockHolder) {
        return LockedBy(holder);
      }
      return DataOperations(scope).Run(one);
    } else {
      FLOTILLA_CHECK_MSG(false, "the state machine runs the other operations itself");
    }
  };
  const uint64_t revision = scope.revision;
  absl::StatusOr<CommandResult> result = std::visit(run, operation);
  if (result.ok()) {
    FLOTILLA_CHECK(IsRecorded(result->code) || result->code == ResultCode::kLocked);
    // An operation that fails changes nothing.
    FLOTILLA_CHECK(result->code == ResultCode::kOk || scope.revision == revision);
  }
  return result;
}

absl::StatusOr<bool> ConditionsHold(const std::vector<Condition>& conditions,
                                    const CommandScope& scope, uint64_t spent_max) {
  return DataOperations(scope, spent_max).HoldAll(conditions);
}

absl::StatusOr<CommandResult> ApplyAllOrNone(const std::vector<SimpleOperation>& operations,
                                             const CommandScope& scope, uint64_t spent_max) {
  return DataOperations(scope, spent_max).RunAll(operations);
}

}  // namespace flotilla::kv
