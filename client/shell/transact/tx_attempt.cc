#include "client/shell/transact/tx_attempt.h"

#include <algorithm>
#include <cstdint>
#include <iterator>
#include <set>
#include <utility>

#include "client/shell/request_rules.h"

namespace flotilla {
inline namespace client_v1 {
namespace internal {

namespace {

bool ReplacesRow(const Mutation& mutation) {
  return mutation.kind == Mutation::Kind::kPut || mutation.kind == Mutation::Kind::kDelete;
}

Status PastTxLimit(const std::string& what) {
  return Status(StatusCode::kInvalidArgument, "a transaction " + what, reason::kInvalidRequest);
}

bool IsLockConflict(const Status& status) {
  return status.reason() == reason::kTxnConflict && status.outcome() == Outcome::kNotApplied;
}

// Returns nullopt for a conflict. The call wrote nothing, whatever its own outcome was.
std::optional<Status> FailureOfCheck(const Status& error) {
  if (error.reason() == reason::kTxnConflict) return std::nullopt;
  return Status({error.code(), error.message(), error.reason(), Outcome::kNotApplied,
                 error.retry_after(), error.details()});
}

}  // namespace

Status TxAttempt::Fail(Status error) {
  if (failure_.ok()) failure_ = std::move(error);
  return failure_;
}

bool TxAttempt::HasRoom(size_t conditions) {
  const std::string most = std::to_string(client::kMaxTxnOperations);
  if (reads_.rows().size() + required_.size() - required_ranges_ + conditions >
      client::kMaxTxnOperations) {
    (void)Fail(PastTxLimit("reads at most " + most + " keys, counting those in its ranges"));
  } else if (write_count_ > client::kMaxTxnOperations) {
    (void)Fail(PastTxLimit("has at most " + most + " writes"));
  } else if (reads_.ranges().size() + required_ranges_ > client::kMaxTxnRanges) {
    (void)Fail(PastTxLimit("reads at most " + std::to_string(client::kMaxTxnRanges) + " ranges"));
  } else if (bytes_ > client::kMaxCommandBytes) {
    (void)Fail(PastTxLimit("has at most " + std::to_string(client::kMaxCommandBytes) +
                           " bytes of keys and written values"));
  }
  return failure_.ok();
}

bool TxAttempt::NeedsRead(const std::string& key) const {
  const auto written = writes_.find(key);
  return (written == writes_.end() || !ReplacesRow(written->second.front())) && !reads_.Has(key);
}

bool TxAttempt::IsDeleted(const std::string& key) const {
  const auto written = writes_.find(key);
  return written != writes_.end() && written->second.back().kind == Mutation::Kind::kDelete;
}

StatusOr<std::optional<Entry>> TxAttempt::WithOwnWrites(const std::string& key,
                                                        std::optional<Entry> entry) {
  const auto written = writes_.find(key);
  if (written == writes_.end()) return entry;
  for (const Mutation& write : written->second) {
    if (ReplacesRow(write)) entry.reset();
    if (write.kind == Mutation::Kind::kDelete) continue;
    if (entry.has_value() && entry->is_hash && write.kind != Mutation::Kind::kSetValue) {
      return Fail(Status(StatusCode::kInvalidArgument,
                         "the key holds a Redis hash or another collection",
                         reason::kInvalidRequest));
    }
    std::string value = write.value;
    if (write.kind == Mutation::Kind::kAppend && entry.has_value()) value.insert(0, entry->value);
    if (write.kind == Mutation::Kind::kIncrement) {
      const StatusOr<int64_t> sum =
          client::Incremented(entry.has_value() ? entry->value : "0", write.delta);
      if (!sum.ok()) return Fail(sum.status());
      value = std::to_string(*sum);
    }
    const bool is_leased = entry.has_value() && entry->is_leased;
    entry = Entry{.key = key, .value = std::move(value), .is_leased = is_leased};
  }
  return entry;
}

Status TxAttempt::Fetch(std::vector<std::string> keys) {
  const ReadOptions options{.timeout = options_.call_timeout, .traceparent = options_.traceparent};
  StatusOr<BatchGetResult> read = client_.BatchGet(keys, options);
  if (!read.ok()) return Fail(read.status());
  if (read->entries.size() != keys.size()) {
    return Fail(Status(StatusCode::kInternal, "the answer lacks some of the keys", "INTERNAL"));
  }
  for (size_t i = 0; i < keys.size(); ++i) {
    bytes_ += keys[i].size();
    reads_.Add(std::move(keys[i]), std::move(read->entries[i]));
  }
  return Status();
}

StatusOr<std::vector<std::optional<Entry>>> TxAttempt::Read(const std::vector<std::string>& keys) {
  std::set<std::string> missing;
  for (const std::string& key : keys) {
    if (NeedsRead(key)) missing.insert(key);
    if (!HasRoom(missing.size())) return failure_;
  }
  while (!missing.empty()) {
    std::vector<std::string> some;
    while (!missing.empty() && some.size() < client::kMaxBatchGetKeys) {
      some.push_back(std::move(missing.extract(missing.begin()).value()));
    }
    if (!Fetch(std::move(some)).ok() || !HasRoom(0)) return failure_;
  }
  std::vector<std::optional<Entry>> entries;
  entries.reserve(keys.size());
  for (const std::string& key : keys) {
    StatusOr<std::optional<Entry>> entry = WithOwnWrites(key, reads_.Find(key));
    if (!entry.ok()) return entry.status();
    entries.push_back(*std::move(entry));
  }
  return entries;
}

StatusOr<std::vector<Entry>> TxAttempt::FetchRange(const KeyRange& range,
                                                   const TxScanOptions& options) {
  ScanOptions scan{.timeout = options_.call_timeout,
                   .reverse = options.reverse,
                   .traceparent = options_.traceparent};
  uint64_t visible = 0;
  if (options.limit != 0) {
    // The rows that the attempt has deleted do not count for the limit.
    const uint64_t written = std::ranges::distance(client::ElementsIn(writes_, range));
    scan.page_size = std::min<uint64_t>(options.limit, client::kMaxTxnOperations) + written;
  }
  std::vector<Entry> rows;
  for (StatusOr<Entry>& row : client_.Scan(range, scan)) {
    if (!row.ok()) return Fail(row.status());
    const bool is_new = !reads_.Has(row->key);
    const bool is_stored = is_new || reads_.Find(row->key).has_value();
    if (is_stored && !IsDeleted(row->key)) ++visible;
    if (is_new) rows.push_back(*std::move(row));
    if (options.limit != 0 && visible == options.limit) break;
    if (!HasRoom(rows.size())) return failure_;
  }
  return rows;
}

StatusOr<std::vector<Entry>> TxAttempt::Scan(const KeyRange& range, const TxScanOptions& options) {
  if (!failure_.ok()) return failure_;
  if (!range.to.empty() && range.to <= range.from) {
    if (range.to == range.from) return std::vector<Entry>();
    return Fail(Status(StatusCode::kInvalidArgument, "a range ends before it starts",
                       reason::kInvalidRequest));
  }
  StatusOr<std::vector<Entry>> fetched = FetchRange(range, options);
  if (!fetched.ok()) return fetched.status();

  std::set<std::string> present;
  for (const Entry& row : *fetched) present.insert(row.key);
  for (const auto& [key, row] : client::ElementsIn(reads_.rows(), range)) {
    if (row.has_value()) present.insert(key);
  }
  for (const auto& [key, writes] : client::ElementsIn(writes_, range)) present.insert(key);
  std::erase_if(present, [this](const std::string& key) { return IsDeleted(key); });
  std::vector<std::string> keys(present.begin(), present.end());
  if (options.reverse) std::ranges::reverse(keys);

  KeyRange read = range;
  if (options.limit != 0 && keys.size() >= options.limit) {
    keys.resize(options.limit);
    if (options.reverse) {
      read.from = keys.back();
    } else {
      read.to = keys.back() + '\0';
    }
  }
  for (Entry& row : *fetched) {
    if (row.key < read.from || (!read.to.empty() && row.key >= read.to)) continue;
    bytes_ += row.key.size();
    std::string key = row.key;
    reads_.Add(std::move(key), std::move(row));
  }
  reads_.AddRange(std::move(read));
  if (!HasRoom(0)) return failure_;

  StatusOr<std::vector<std::optional<Entry>>> found = Read(keys);
  if (!found.ok()) return found.status();
  std::vector<Entry> entries;
  entries.reserve(keys.size());
  for (std::optional<Entry>& entry : *found) entries.push_back(std::move(entry).value());
  return entries;
}

void TxAttempt::Write(Mutation mutation) {
  if (!failure_.ok()) return;
  std::vector<Mutation>& of_key = writes_[mutation.key];
  if (ReplacesRow(mutation)) {
    for (const Mutation& earlier : of_key) bytes_ -= earlier.key.size() + earlier.value.size();
    write_count_ -= of_key.size();
    of_key.clear();
  }
  bytes_ += mutation.key.size() + mutation.value.size();
  ++write_count_;
  of_key.push_back(std::move(mutation));
  (void)HasRoom(0);
}

void TxAttempt::Require(Condition condition) {
  if (!failure_.ok()) return;
  if (condition.kind == Condition::Kind::kRangeCount) {
    ++required_ranges_;
  } else {
    bytes_ += condition.key.size() + condition.value.size();
  }
  required_.push_back(std::move(condition));
  (void)HasRoom(0);
}

bool TxAttempt::ReadsAndWrites() const {
  return failure_.ok() && !writes_.empty() && (!reads_.rows().empty() || !reads_.ranges().empty());
}

TxKeys TxAttempt::Keys() const {
  TxKeys keys{.ranges = reads_.ranges()};
  for (const auto& [key, row] : reads_.rows()) keys.read.push_back(key);
  for (const auto& [key, writes] : writes_) keys.written.push_back(key);
  return keys;
}

StatusOr<bool> TxAttempt::Holds(std::vector<Condition> conditions) {
  const StatusOr<TxnResult> checked = client_.Txn({std::move(conditions)}, CommitOptions());
  if (!checked.ok()) return checked.status();
  return checked->conditions_held;
}

std::optional<Status> TxAttempt::Abandon(Status result) {
  if (!failure_.ok()) result = failure_;
  // A single linearizable read is of one moment by itself.
  if (reads_.rows().size() <= 1 && reads_.ranges().empty()) return result;
  return IfReadsAreCurrent(std::move(result));
}

std::optional<Status> TxAttempt::IfReadsAreCurrent(Status result) {
  if (reads_.rows().empty() && reads_.ranges().empty()) return result;
  const StatusCode code = failure_.code();
  const bool may_follow_from_reads =
      code == StatusCode::kOk || code == StatusCode::kInvalidArgument ||
      code == StatusCode::kFailedPrecondition || code == StatusCode::kOutOfRange;
  if (!may_follow_from_reads) return result;
  const StatusOr<bool> current = Holds(reads_.Conditions());
  // The reads themselves may be past a limit.
  if (!current.ok()) return failure_.ok() ? FailureOfCheck(current.status()) : result;
  return *current ? std::optional(std::move(result)) : std::nullopt;
}

std::optional<Status> TxAttempt::Commit() {
  if (!failure_.ok() || (writes_.empty() && required_.empty())) return Abandon(Status());
  Transaction transaction{reads_.Conditions()};
  std::ranges::copy(required_, std::back_inserter(transaction.conditions));
  transaction.then.reserve(write_count_);
  for (auto& [key, writes] : writes_) {
    std::ranges::move(writes, std::back_inserter(transaction.then));
  }
  const StatusOr<TxnResult> commit = client_.Txn(std::move(transaction), CommitOptions());
  if (!commit.ok()) {
    const Status& error = commit.status();
    if (writes_.empty()) return FailureOfCheck(error);
    if (IsLockConflict(error)) return std::nullopt;
    // Such a request was refused before its conditions were checked.
    if (error.code() == StatusCode::kInvalidArgument && error.outcome() == Outcome::kNotApplied) {
      return Abandon(Fail(error));
    }
    return error;
  }
  if (commit->conditions_held) return Status();
  if (required_.empty()) return std::nullopt;
  // The answer does not say which condition has failed.
  const StatusOr<bool> required = Holds(std::move(required_));
  if (!required.ok()) return FailureOfCheck(required.status());
  if (*required) return std::nullopt;
  // That check ran after the reads, so even a single read may have become outdated before it.
  return IfReadsAreCurrent(Status(StatusCode::kFailedPrecondition,
                                  "a condition that the transaction requires is false",
                                  reason::kConditionFailed));
}

}  // namespace internal

StatusOr<Entry> Tx::Get(std::string key) {
  StatusOr<std::vector<std::optional<Entry>>> entries = attempt_.Read({std::move(key)});
  if (!entries.ok()) return entries.status();
  std::optional<Entry>& entry = entries->front();
  if (entry.has_value()) return *std::move(entry);
  return Status(StatusCode::kNotFound, "there is no such key", reason::kKeyNotFound);
}

StatusOr<std::vector<std::optional<Entry>>> Tx::BatchGet(const std::vector<std::string>& keys) {
  return attempt_.Read(keys);
}

StatusOr<std::vector<Entry>> Tx::Scan(const KeyRange& range, const TxScanOptions& options) {
  return attempt_.Scan(range, options);
}

void Tx::Put(std::string key, std::string value, std::chrono::milliseconds ttl) {
  attempt_.Write(Mutation::Put(std::move(key), std::move(value), ttl));
}

void Tx::SetValue(std::string key, std::string value) {
  attempt_.Write(Mutation::SetValue(std::move(key), std::move(value)));
}

void Tx::Delete(std::string key) { attempt_.Write(Mutation::Delete(std::move(key))); }

void Tx::Increment(std::string key, int64_t delta) {
  attempt_.Write(Mutation::Increment(std::move(key), delta));
}

void Tx::Append(std::string key, std::string value) {
  attempt_.Write(Mutation::Append(std::move(key), std::move(value)));
}

void Tx::Require(Condition condition) { attempt_.Require(std::move(condition)); }

}  // namespace client_v1
}  // namespace flotilla
