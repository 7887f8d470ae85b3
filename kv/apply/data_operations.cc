#include "kv/apply/data_operations.h"

#include <utility>
#include <variant>

#include "base/decimal.h"
#include "base/status_macros.h"
#include "kv/rows/rows.h"

namespace flotilla::kv {

namespace {

// A page of a delete-range ends, besides at its limit, after this many rows or bytes, so that one
// command cannot hold up the shard: rows of neighbours are skipped, not deleted, but they are read.
// Part of what a command means: replicas of one shard must not differ in it.
constexpr uint32_t kMaxRowsPerDeletePage = 10'000;
constexpr uint64_t kMaxBytesPerDeletePage = 4 << 20;

CommandResult Failure(ResultCode code) { return {.code = code}; }

}  // namespace

absl::StatusOr<std::optional<DataOperations::Found>> DataOperations::Find(
    std::string_view key) const {
  FLOTILLA_ASSIGN_OR_RETURN(std::optional<std::string> bytes,
                            scope_.rows.Get(DataRowKey(scope_.keyspace, key)));
  if (!bytes.has_value()) return std::nullopt;
  FLOTILLA_ASSIGN_OR_RETURN(const DataRow row, DecodeDataRow(*bytes));
  if (row.expiry.HasPassed(scope_.expiry.clock_ms)) return std::nullopt;
  return Found{.version = row.version,
               .created_version = row.created_version,
               .value = std::string(row.is_hash ? "" : row.value),
               .expiry = row.expiry,
               .is_hash = row.is_hash};
}

absl::StatusOr<std::optional<DataOperations::Found>> DataOperations::FindAndPay(
    std::string_view key) const {
  absl::StatusOr<std::optional<Found>> found = Find(key);
  if (found.ok() && found->has_value()) scope_.budget.Spend((*found)->value.size());
  return found;
}

absl::StatusOr<CommandResult> DataOperations::Write(std::string_view key, std::string_view value,
                                                    const std::optional<Found>& before,
                                                    Expiry expiry) {
  const uint64_t version = ++scope_.revision;
  const DataRow row{.version = version,
                    .created_version = before ? before->created_version : version,
                    .value = value,
                    .expiry = expiry};
  FLOTILLA_RETURN_IF_ERROR(keys_.Put(DataRowKey(scope_.keyspace, key), row));
  return CommandResult{.version = version};
}

// Takes nothing from the old row, because a read would cost more than all the rest of a put.
absl::StatusOr<CommandResult> DataOperations::operator()(const Put& put) {
  return Write(put.key, put.value, std::nullopt, scope_.ExpiryAfter(put.ttl_ms));
}

// Free of charge: nothing of the row is kept, and it is found once. Only a batch can take that
// back.
absl::StatusOr<CommandResult> DataOperations::operator()(const Delete& del) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<Found> before, Find(del.key));
  if (!before.has_value()) return Failure(ResultCode::kNotFound);
  deleted_bytes_ += before->value.size();
  FLOTILLA_RETURN_IF_ERROR(keys_.Delete(DataRowKey(scope_.keyspace, del.key)));
  return CommandResult{.version = ++scope_.revision};
}

absl::StatusOr<CommandResult> DataOperations::operator()(const Increment& increment) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<Found> before, FindAndPay(increment.key));
  const std::optional<int64_t> number = before ? ParseDecimal(before->value) : 0;
  if (!number.has_value()) return Failure(ResultCode::kNotANumber);
  const std::optional<int64_t> sum = AddExactly(*number, increment.delta);
  if (!sum.has_value()) return Failure(ResultCode::kOverflow);
  std::string text = std::to_string(*sum);
  const Expiry expiry = before ? before->expiry : Expiry();
  FLOTILLA_ASSIGN_OR_RETURN(CommandResult result, Write(increment.key, text, before, expiry));
  result.value = std::move(text);
  return result;
}

absl::StatusOr<CommandResult> DataOperations::operator()(const Append& append) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<Found> before, FindAndPay(append.key));
  if (!before.has_value()) return Write(append.key, append.value, before, Expiry());
  if (before->is_hash) return Failure(ResultCode::kWrongType);
  if (before->value.size() + append.value.size() > scope_.limits.max_value_bytes) {
    return Failure(ResultCode::kTooLarge);
  }
  lengthened_bytes_ += before->value.size();
  if (lengthened_bytes_ > EntryBudget::kMaxLengthenedBytes) return Failure(ResultCode::kTooLarge);
  return Write(append.key, before->value + append.value, before, before->expiry);
}

namespace {

template <typename Row>
bool Matches(const Condition& condition, const std::optional<Row>& row) {
  switch (condition.kind) {
    case Condition::Kind::kAbsent:
      return !row.has_value();
    case Condition::Kind::kExists:
      return row.has_value();
    case Condition::Kind::kVersion:
      return condition.version == (row.has_value() ? row->version : 0);
    case Condition::Kind::kValue:
      return row.has_value() && !row->is_hash && row->value == condition.value;
  }
  return false;
}

}  // namespace

absl::StatusOr<CommandResult> DataOperations::operator()(const CompareAndSwap& cas) {
  FLOTILLA_ASSIGN_OR_RETURN(std::optional<Found> before, FindAndPay(cas.condition.key));
  if (Matches(cas.condition, before)) {
    return Write(cas.condition.key, cas.value, before, scope_.ExpiryAfter(cas.ttl_ms));
  }
  CommandResult result = Failure(ResultCode::kCompareFailed);
  if (before.has_value()) {
    result.version = before->version;
    result.value = std::move(before->value);
  }
  return result;
}

absl::StatusOr<bool> DataOperations::Holds(const Condition& condition) const {
  FLOTILLA_ASSIGN_OR_RETURN(const std::optional<Found> row, FindAndPay(condition.key));
  return Matches(condition, row);
}

absl::StatusOr<CommandResult> DataOperations::RunAll(
    const std::vector<SimpleOperation>& operations) {
  storage::WriteBatch batch;
  PendingRows rows(scope_.rows, batch);
  uint64_t revision = scope_.revision;
  ExpiryState expiry = scope_.expiry;
  DataOperations layer({scope_.keyspace, scope_.limits, scope_.engine, rows, revision, expiry,
                        scope_.budget, scope_.unix_ms});
  CommandResult all;
  scope_.budget.SpendOnResults(operations.size());
  for (const SimpleOperation& operation : operations) {
    const uint64_t deleted_bytes = layer.deleted_bytes_;
    FLOTILLA_ASSIGN_OR_RETURN(CommandResult one, std::visit(layer, operation));
    scope_.budget.Spend(layer.deleted_bytes_ - deleted_bytes);
    // A delete that finds nothing has done what it was asked for.
    if (one.code != ResultCode::kOk && one.code != ResultCode::kNotFound) {
      CommandResult failure = Failure(one.code);
      failure.failed_operation = static_cast<uint32_t>(all.nested.size());
      return failure;
    }
    all.nested.push_back(std::move(one));
  }
  if (revision != scope_.revision) all.version = revision;
  scope_.revision = revision;
  scope_.expiry = expiry;
  scope_.rows.Append(std::move(batch));
  return all;
}

absl::StatusOr<CommandResult> DataOperations::operator()(const Batch& batch) {
  return RunAll(batch.operations);
}

absl::StatusOr<CommandResult> DataOperations::operator()(const Txn& txn) {
  bool held = true;
  for (const Condition& condition : txn.conditions) {
    FLOTILLA_ASSIGN_OR_RETURN(held, Holds(condition));
    if (!held) break;
  }
  FLOTILLA_ASSIGN_OR_RETURN(CommandResult result, RunAll(held ? txn.then : txn.otherwise));
  result.conditions_held = held;
  return result;
}

absl::StatusOr<CommandResult> DataOperations::Run(const DeleteRange& range,

                                                  const sharding::Arc& arc) {
  std::vector<std::string> doomed;
  CommandResult result;
  uint32_t rows_read = 0;
  uint64_t bytes_read = 0;
  const std::string end =
      range.to.empty() ? DataRowsEnd(scope_.keyspace) : DataRowKey(scope_.keyspace, range.to);
  const auto visit = [&](std::string_view row_key, std::string_view value) {
    const std::string_view key = UserKey(row_key);
    if (doomed.size() == range.limit || rows_read == kMaxRowsPerDeletePage ||
        (bytes_read >= kMaxBytesPerDeletePage)) {
      result.next_key = std::string(key);
      return false;
    }
    ++rows_read;
    bytes_read += key.size() + value.size();
    const absl::StatusOr<DataRow> row = DecodeDataRow(value);
    if (row.ok() && row->expiry.HasPassed(scope_.expiry.clock_ms)) return true;
    if (arc.Contains(sharding::SlotOf(key))) doomed.emplace_back(row_key);
    return true;
  };
  FLOTILLA_RETURN_IF_ERROR(
      scope_.rows.Walk(scope_.engine, DataRowKey(scope_.keyspace, range.from), end, visit));
  scope_.budget.SpendOnDeletePage(bytes_read);
  for (std::string& row_key : doomed) FLOTILLA_RETURN_IF_ERROR(keys_.Delete(std::move(row_key)));
  result.deleted = doomed.size();
  result.arc = arc;
  scope_.revision += doomed.size();
  if (!doomed.empty()) result.version = scope_.revision;
  return result;
}

}  // namespace flotilla::kv
