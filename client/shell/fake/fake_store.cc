#include "client/shell/fake/fake_store.h"

#include <algorithm>
#include <iterator>

#include "base/decimal.h"
#include "base/relation.h"
#include "client/shell/fake/fake_checks.h"

namespace flotilla::client::fake {

namespace {

MutationResult ResultOf(uint64_t version) {
  return {.version = version, .not_found = version == 0};
}

}  // namespace

void FakeStore::SetTime(uint64_t now_ms) {
  now_ms_ = now_ms;
  if (now_ms_ <= first_expiry_ms_) return;
  first_expiry_ms_ = kNever;
  std::vector<std::pair<uint64_t, std::string>> expired;
  for (const auto& [key, row] : rows_) {
    if (row.expire_time_ms == 0) continue;
    if (now_ms_ > row.expire_time_ms) {
      expired.emplace_back(row.expire_time_ms, key);
    } else {
      first_expiry_ms_ = std::min(first_expiry_ms_, row.expire_time_ms);
    }
  }
  std::ranges::sort(expired);
  for (const auto& [time, key] : expired) Delete(key, WatchEvent::Type::kExpire);
}

const FakeStore::Row* FakeStore::Find(const std::string& key) const {
  const auto found = rows_.find(key);
  return found == rows_.end() ? nullptr : &found->second;
}

Entry FakeStore::ToEntry(const std::string& key, const Row& row) {
  return {.key = key,
          .value = row.value,
          .version = row.version,
          .created_version = row.created_version,
          .expire_time_ms = row.expire_time_ms,
          .is_leased = row.lease != 0};
}

std::optional<Entry> FakeStore::EntryOf(const std::string& key) const {
  const Row* row = Find(key);
  if (row == nullptr) return std::nullopt;
  return ToEntry(key, *row);
}

uint64_t FakeStore::CountRange(const Condition& range) const {
  const auto end = range.end_key.empty() ? rows_.end() : rows_.lower_bound(range.end_key);
  return std::distance(rows_.lower_bound(range.key), end);
}

bool FakeStore::Holds(const Condition& condition) const {
  const Row* row = Find(condition.key);
  switch (condition.kind) {
    case Condition::Kind::kAbsent:
      return row == nullptr;
    case Condition::Kind::kExists:
      return row != nullptr;
    case Condition::Kind::kVersion:
      return (row == nullptr ? 0 : row->version) == condition.version;
    case Condition::Kind::kValue:
      return row != nullptr && row->value == condition.value;
    case Condition::Kind::kCompareVersion:
      return Relates<uint64_t>(row == nullptr ? 0 : row->version, condition.relation,
                               condition.version);
    case Condition::Kind::kCompareValue:
      return row != nullptr && Relates(row->value, condition.relation, condition.value);
    case Condition::Kind::kCompareNumber: {
      const std::optional<int64_t> number = row == nullptr ? 0 : ParseDecimal(row->value);
      return number.has_value() && Relates(*number, condition.relation, condition.number);
    }
    case Condition::Kind::kCreatedVersion:
      return row != nullptr && row->created_version == condition.version;
    case Condition::Kind::kRangeCount:
      return CountRange(condition) == condition.count;
  }
  return false;
}

uint64_t FakeStore::Write(const std::string& key, Row row) {
  row.version = ++revision_;
  if (row.created_version == 0) row.created_version = row.version;
  if (row.expire_time_ms != 0) first_expiry_ms_ = std::min(first_expiry_ms_, row.expire_time_ms);
  if (records_changes_) changes_.push_back({WatchEvent::Type::kPut, ToEntry(key, row)});
  rows_[key] = std::move(row);
  return revision_;
}

uint64_t FakeStore::Rewrite(const std::string& key, std::string value, uint64_t expire_time_ms,
                            uint64_t lease) {
  const Row* before = Find(key);
  const uint64_t created =
      before != nullptr && before->lease == lease ? before->created_version : 0;
  return Write(key, {std::move(value), 0, created, expire_time_ms, lease});
}

uint64_t FakeStore::Put(const std::string& key, std::string value, std::chrono::milliseconds ttl) {
  return Write(key, {.value = std::move(value), .expire_time_ms = ExpireTimeAfter(ttl)});
}

uint64_t FakeStore::Update(const std::string& key, std::string value) {
  const Row* before = Find(key);
  if (before == nullptr) return Rewrite(key, std::move(value), 0, 0);
  return Rewrite(key, std::move(value), before->expire_time_ms, before->lease);
}

uint64_t FakeStore::Delete(const std::string& key, WatchEvent::Type how) {
  if (rows_.erase(key) == 0) return 0;
  ++revision_;
  if (records_changes_) changes_.push_back({how, Entry{key, {}, revision_}});
  return revision_;
}

StatusOr<MutationResult> FakeStore::Apply(const Mutation& mutation) {
  switch (mutation.kind) {
    case Mutation::Kind::kPut:
      return MutationResult{Put(mutation.key, mutation.value, mutation.ttl), 0, false};
    case Mutation::Kind::kDelete:
      return ResultOf(Delete(mutation.key));
    case Mutation::Kind::kIncrement:
      return Increment(mutation.key, mutation.delta);
    case Mutation::Kind::kAppend:
      return Append(mutation.key, mutation.value);
    case Mutation::Kind::kGet: {
      const std::optional<Entry> entry = EntryOf(mutation.key);
      return entry.has_value() ? MutationResult{.version = entry->version, .entry = entry}
                               : ResultOf(0);
    }
    case Mutation::Kind::kExpire: {
      const Row* row = Find(mutation.key);
      if (row == nullptr) return ResultOf(0);
      return ResultOf(Rewrite(mutation.key, row->value, ExpireTimeAfter(mutation.ttl), row->lease));
    }
    case Mutation::Kind::kSetValue:
      return ResultOf(Update(mutation.key, mutation.value));
  }
  return Invalid("unknown kind of mutation");
}

StatusOr<std::vector<MutationResult>> FakeStore::ApplyAll(const std::vector<Mutation>& mutations) {
  const Rows rows = rows_;
  const uint64_t revision = revision_;
  const size_t changes = changes_.size();
  std::vector<MutationResult> results;
  size_t read_bytes = 0;
  for (const Mutation& mutation : mutations) {
    StatusOr<MutationResult> result = Apply(mutation);
    if (result.ok() && result->entry.has_value()) {
      read_bytes += mutation.key.size() + result->entry->value.size();
    }
    if (read_bytes > kMaxReadBytes) {
      result = Status(StatusCode::kFailedPrecondition, "the transaction reads too many bytes",
                      "VALUE_TOO_LARGE");
    }
    if (!result.ok()) {
      rows_ = rows;
      revision_ = revision;
      changes_.resize(changes);
      return result.status();
    }
    results.push_back(*result);
  }
  const auto differ_in_slot = [](const Mutation& a, const Mutation& b) {
    return HashSlot(a.key) != HashSlot(b.key);
  };
  if (std::ranges::adjacent_find(mutations, differ_in_slot) == mutations.end()) return results;
  // A transaction across shards reports only what becomes of each key.
  std::map<std::string, uint64_t> last_versions;
  for (size_t i = changes; i < changes_.size(); ++i) {
    last_versions[changes_[i].entry.key] = changes_[i].entry.version;
  }
  std::erase_if(changes_, [&](const WatchEvent& change) {
    const std::string& key = change.entry.key;
    if (change.entry.version <= revision) return false;
    return change.entry.version != last_versions[key] ||
           !(rows.contains(key) || rows_.contains(key));
  });
  return results;
}

StatusOr<TxnResult> FakeStore::Txn(const Transaction& transaction) {
  if (Status bad = TxnCheck::Of(transaction); !bad.ok()) return bad;
  uint64_t counted = 0;
  for (const Condition& condition : transaction.conditions) {
    if (condition.kind == Condition::Kind::kRangeCount) counted += CountRange(condition);
  }
  if (counted > kMaxRowsCounted) {
    return Status(StatusCode::kFailedPrecondition,
                  "the transaction counts more than 10,000 rows in one shard", "VALUE_TOO_LARGE");
  }
  const auto holds = [&](const Condition& condition) { return Holds(condition); };
  const bool held =
      std::all_of(transaction.conditions.begin(), transaction.conditions.end(), holds);
  auto results = ApplyAll(held ? transaction.then : transaction.otherwise);
  if (!results.ok()) return results.status();
  return TxnResult{held, *std::move(results)};
}

uint64_t FakeStore::ExpireTimeAfter(std::chrono::milliseconds ttl) const {
  constexpr uint64_t kLatest = std::chrono::milliseconds::max().count();
  return ttl.count() == 0 ? 0 : std::min(now_ms_ + static_cast<uint64_t>(ttl.count()), kLatest);
}

StatusOr<MutationResult> FakeStore::Increment(const std::string& key, int64_t delta) {
  const Row* row = Find(key);
  const StatusOr<int64_t> after = Incremented(row == nullptr ? "0" : row->value, delta);
  if (!after.ok()) return after.status();
  return MutationResult{Update(key, std::to_string(*after)), *after, false};
}

StatusOr<MutationResult> FakeStore::Append(const std::string& key, const std::string& value) {
  const Row* row = Find(key);
  std::string whole = (row == nullptr ? "" : row->value) + value;
  if (whole.size() > kMaxValueBytes) {
    return Status(StatusCode::kFailedPrecondition, "the value would outgrow the limit",
                  "VALUE_TOO_LARGE");
  }
  return MutationResult{Update(key, std::move(whole)), 0, false};
}

}  // namespace flotilla::client::fake
