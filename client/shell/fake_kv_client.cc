#include "flotilla/testing/fake_kv_client.h"

#include <algorithm>
#include <cstddef>
#include <deque>
#include <map>
#include <optional>
#include <utility>

#include "base/decimal.h"
#include "base/mutex.h"
#include "client/shell/ttl_checks.h"

namespace flotilla {
inline namespace client_v1 {
namespace testing {

namespace {

// The limits of a real cluster (docs/limitations.md).
constexpr size_t kMaxKeyBytes = 4 << 10;
constexpr size_t kMaxValueBytes = 1 << 20;
constexpr size_t kMaxReadBytes = 4 << 20;
constexpr size_t kMaxOperations = 256;
constexpr size_t kMaxBatchGetKeys = 1000;
constexpr uint32_t kMaxPageSize = 1000;

Status Invalid(std::string message) {
  return Status(StatusCode::kInvalidArgument, std::move(message), reason::kInvalidRequest);
}

Status CheckKey(const std::string& key) {
  if (key.empty()) return Invalid("a key has at least one byte");
  if (key.size() <= kMaxKeyBytes) return Status();
  return Invalid("a key has at most " + std::to_string(kMaxKeyBytes) + " bytes, not " +
                 std::to_string(key.size()));
}

Status CheckValue(const std::string& value) {
  if (value.size() <= kMaxValueBytes) return Status();
  return Invalid("a value has at most " + std::to_string(kMaxValueBytes) + " bytes, not " +
                 std::to_string(value.size()));
}

// Each value of Relation is a set of the three possible orders.
template <typename T>
bool Relates(const T& left, Relation relation, const T& right) {
  const Relation order = left < right    ? Relation::kLess
                         : left == right ? Relation::kEqual
                                         : Relation::kGreater;
  return (static_cast<uint8_t>(relation) & static_cast<uint8_t>(order)) != 0;
}

// Keys and values within limits, and all keys in one hash slot.
class AtomicCheck {
 public:
  void Add(const std::string& key, const std::string& value) {
    if (status_.ok()) status_ = CheckKey(key);
    if (status_.ok()) status_ = CheckValue(value);
    if (!status_.ok()) return;
    const uint16_t slot = HashSlot(key);
    if (slot_.value_or(slot) != slot) {
      status_ = Invalid("all keys must share a hash slot: give them one {hash tag}");
    }
    slot_ = slot;
  }
  void Add(const std::vector<Mutation>& mutations) {
    operations_ += mutations.size();
    for (const Mutation& mutation : mutations) Add(mutation.key, mutation.value);
  }
  Status Finish() const {
    if (status_.ok() && operations_ > kMaxOperations) {
      return Invalid("at most " + std::to_string(kMaxOperations) + " operations, not " +
                     std::to_string(operations_));
    }
    return status_;
  }

 private:
  Status status_;
  std::optional<uint16_t> slot_;
  size_t operations_ = 0;
};

template <typename T>
using AsyncResult = Future<StatusOr<T>>;

}  // namespace

// The rows, and the errors that tests asked for.
class FakeKvClient::Store {
 public:
  struct Row {
    std::string value;
    uint64_t version = 0;
    uint64_t created_version = 0;
    uint64_t expire_time_ms = 0;  // 0: the key does not expire
  };
  using Rows = std::map<std::string, Row>;

  explicit Store(uint64_t now_ms) : now_ms_(now_ms) {}

  void AdvanceTime(std::chrono::milliseconds time) {
    MutexLock lock(mu_);
    if (time.count() > 0) now_ms_ += static_cast<uint64_t>(time.count());
    std::erase_if(rows_, [this](const auto& row) {
      return row.second.expire_time_ms != 0 && now_ms_ > row.second.expire_time_ms;
    });
  }

  void FailNext(Status error) {
    MutexLock lock(mu_);
    failures_.push_back(std::move(error));
  }

  // Runs `call` on the rows, unless it is to fail.
  template <typename T, typename F>
  AsyncResult<T> Run(bool is_write, F call) {
    MutexLock lock(mu_);
    if (failures_.empty()) return MakeReadyFuture(StatusOr<T>(call(*this)));
    const Status error = std::move(failures_.front());
    failures_.pop_front();
    if (is_write && error.outcome() != Outcome::kNotApplied) (void)call(*this);
    return MakeReadyFuture(StatusOr<T>(error));
  }

  const Rows& rows() const { return rows_; }
  Row* Find(const std::string& key) {
    auto found = rows_.find(key);
    return found == rows_.end() ? nullptr : &found->second;
  }
  std::optional<Entry> EntryOf(const std::string& key) {
    const Row* row = Find(key);
    if (row == nullptr) return std::nullopt;
    return Entry{key, row->value, row->version, row->created_version, row->expire_time_ms};
  }
  bool Holds(const Condition& condition) {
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
    }
    return false;
  }

  // Replaces the row as a whole.
  uint64_t Put(const std::string& key, std::string value, std::chrono::milliseconds ttl) {
    ++revision_;
    rows_[key] = {std::move(value), revision_, revision_, ExpireTimeAfter(ttl)};
    return revision_;
  }
  // Keeps the creation version and the deadline of an existing row.
  uint64_t Update(const std::string& key, std::string value) {
    const Row* before = Find(key);
    const uint64_t created = before == nullptr ? revision_ + 1 : before->created_version;
    const uint64_t expire_time_ms = before == nullptr ? 0 : before->expire_time_ms;
    ++revision_;
    rows_[key] = {std::move(value), revision_, created, expire_time_ms};
    return revision_;
  }
  // Keeps only the creation version.
  uint64_t Swap(const std::string& key, std::string value, std::chrono::milliseconds ttl) {
    const uint64_t version = Update(key, std::move(value));
    rows_[key].expire_time_ms = ExpireTimeAfter(ttl);
    return version;
  }
  // The version of the deletion; 0 when there was no such key.
  uint64_t Delete(const std::string& key) { return rows_.erase(key) == 0 ? 0 : ++revision_; }
  StatusOr<MutationResult> Apply(const Mutation& mutation) {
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
        return ResultOf(row == nullptr ? 0 : Swap(mutation.key, row->value, mutation.ttl));
      }
      case Mutation::Kind::kSetValue:
        return ResultOf(Update(mutation.key, mutation.value));
    }
    return Invalid("unknown kind of mutation");
  }
  // All or nothing.
  StatusOr<std::vector<MutationResult>> ApplyAll(const std::vector<Mutation>& mutations) {
    const Rows rows = rows_;
    const uint64_t revision = revision_;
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
        return result.status();
      }
      results.push_back(*result);
    }
    return results;
  }

 private:
  static MutationResult ResultOf(uint64_t version) {
    return {.version = version, .not_found = version == 0};
  }
  uint64_t ExpireTimeAfter(std::chrono::milliseconds ttl) const {
    constexpr uint64_t kLatest = std::chrono::milliseconds::max().count();
    return ttl.count() == 0 ? 0 : std::min(now_ms_ + static_cast<uint64_t>(ttl.count()), kLatest);
  }
  StatusOr<MutationResult> Increment(const std::string& key, int64_t delta) {
    const Row* row = Find(key);
    const std::optional<int64_t> before = ParseDecimal(row == nullptr ? "0" : row->value);
    if (!before.has_value()) {
      return Status(StatusCode::kFailedPrecondition, "the value is not a number",
                    reason::kNotANumber);
    }
    const std::optional<int64_t> after = AddExactly(*before, delta);
    if (!after.has_value()) {
      return Status(StatusCode::kOutOfRange, "the result does not fit a signed 64-bit integer",
                    "NUMBER_OVERFLOW");
    }
    return MutationResult{Update(key, std::to_string(*after)), *after, false};
  }
  StatusOr<MutationResult> Append(const std::string& key, const std::string& value) {
    const Row* row = Find(key);
    std::string whole = (row == nullptr ? "" : row->value) + value;
    if (whole.size() > kMaxValueBytes) {
      return Status(StatusCode::kFailedPrecondition, "the value would outgrow the limit",
                    "VALUE_TOO_LARGE");
    }
    return MutationResult{Update(key, std::move(whole)), 0, false};
  }

  Mutex mu_;
  // All guarded by mu_; Run holds it around every other method.
  Rows rows_;
  uint64_t revision_ = 0;
  uint64_t now_ms_;
  std::deque<Status> failures_ ABSL_GUARDED_BY(mu_);
};

FakeKvClient::FakeKvClient()
    : FakeKvClient(std::chrono::system_clock::now().time_since_epoch() /
                   std::chrono::milliseconds(1)) {}
FakeKvClient::FakeKvClient(uint64_t start_ms) : store_(std::make_unique<Store>(start_ms)) {}
FakeKvClient::~FakeKvClient() = default;

void FakeKvClient::FailNext(Status error) { store_->FailNext(std::move(error)); }
void FakeKvClient::AdvanceTime(std::chrono::milliseconds time) { store_->AdvanceTime(time); }

AsyncResult<GetResult> FakeKvClient::DoGet(std::string key, ReadOptions) {
  return store_->Run<GetResult>(false, [&](Store& store) -> StatusOr<GetResult> {
    if (Status bad = CheckKey(key); !bad.ok()) return bad;
    std::optional<Entry> entry = store.EntryOf(key);
    if (!entry.has_value()) {
      return Status(StatusCode::kNotFound, "there is no such key", reason::kKeyNotFound);
    }
    return GetResult{*std::move(entry), {}};
  });
}

AsyncResult<BatchGetResult> FakeKvClient::DoBatchGet(std::vector<std::string> keys, ReadOptions) {
  return store_->Run<BatchGetResult>(false, [&](Store& store) -> StatusOr<BatchGetResult> {
    if (keys.empty() || keys.size() > kMaxBatchGetKeys) {
      return Invalid("1 to 1000 keys, not " + std::to_string(keys.size()));
    }
    BatchGetResult result;
    for (const std::string& key : keys) {
      if (Status bad = CheckKey(key); !bad.ok()) return bad;
      result.entries.push_back(store.EntryOf(key));
    }
    return result;
  });
}

AsyncResult<ScanPage> FakeKvClient::DoScanPage(KeyRange range, ScanOptions options,
                                               bool count_only) {
  return store_->Run<ScanPage>(false, [&](Store& store) -> StatusOr<ScanPage> {
    std::vector<std::string> keys;
    for (const auto& [key, row] : store.rows()) {
      if (key >= range.from && (range.to.empty() || key < range.to)) keys.push_back(key);
    }
    if (options.reverse) std::reverse(keys.begin(), keys.end());
    // The token is the key that a page begins with.
    const auto behind_token = [&](const std::string& key) {
      return options.reverse ? key <= options.page_token : key >= options.page_token;
    };
    auto next = options.page_token.empty() ? keys.begin()
                                           : std::find_if(keys.begin(), keys.end(), behind_token);
    uint64_t left = options.page_size == 0 ? kMaxPageSize : options.page_size;
    if (options.limit != 0) left = std::min(left, options.limit);
    ScanPage page;
    for (; next != keys.end() && left > 0; ++next, --left) {
      ++page.count;
      if (count_only) continue;
      page.entries.push_back(*store.EntryOf(*next));
      if (options.keys_only) page.entries.back().value.clear();
    }
    if (!count_only) page.count = 0;
    if (next != keys.end()) page.next_page_token = *next;
    return page;
  });
}

AsyncResult<PutResult> FakeKvClient::DoPut(std::string key, std::string value,
                                           WriteOptions options) {
  return store_->Run<PutResult>(true, [&](Store& store) -> StatusOr<PutResult> {
    if (Status bad = client::CheckTtl(options.ttl); !bad.ok()) return bad;
    AtomicCheck check;
    check.Add(key, value);
    if (Status bad = check.Finish(); !bad.ok()) return bad;
    return PutResult{store.Put(key, std::move(value), options.ttl)};
  });
}

AsyncResult<DeleteResult> FakeKvClient::DoDelete(std::string key, WriteOptions options) {
  return store_->Run<DeleteResult>(true, [&](Store& store) -> StatusOr<DeleteResult> {
    if (Status bad = client::CheckNoTtl(options.ttl); !bad.ok()) return bad;
    if (Status bad = CheckKey(key); !bad.ok()) return bad;
    const uint64_t version = store.Delete(key);
    return DeleteResult{version != 0, version};
  });
}

AsyncResult<CasResult> FakeKvClient::DoCompareAndSwap(Condition condition, std::string value,
                                                      WriteOptions options) {
  return store_->Run<CasResult>(true, [&](Store& store) -> StatusOr<CasResult> {
    if (Status bad = client::CheckTtl(options.ttl); !bad.ok()) return bad;
    AtomicCheck check;
    check.Add(condition.key, value);
    if (Status bad = check.Finish(); !bad.ok()) return bad;
    if (store.Holds(condition)) {
      return CasResult{true, store.Swap(condition.key, std::move(value), options.ttl),
                       std::nullopt};
    }
    const std::optional<Entry> there = store.EntryOf(condition.key);
    if (!there.has_value()) return CasResult{false, 0, std::nullopt};
    return CasResult{false, there->version, there->value};
  });
}

AsyncResult<IncrementResult> FakeKvClient::DoIncrement(std::string key, int64_t delta,
                                                       WriteOptions options) {
  return store_->Run<IncrementResult>(true, [&](Store& store) -> StatusOr<IncrementResult> {
    if (Status bad = client::CheckNoTtl(options.ttl); !bad.ok()) return bad;
    if (Status bad = CheckKey(key); !bad.ok()) return bad;
    StatusOr<MutationResult> result = store.Apply(Mutation::Increment(key, delta));
    if (!result.ok()) return result.status();
    return IncrementResult{result->number, result->version};
  });
}

AsyncResult<AppendResult> FakeKvClient::DoAppend(std::string key, std::string value,
                                                 WriteOptions options) {
  return store_->Run<AppendResult>(true, [&](Store& store) -> StatusOr<AppendResult> {
    if (Status bad = client::CheckNoTtl(options.ttl); !bad.ok()) return bad;
    AtomicCheck check;
    check.Add(key, value);
    if (Status bad = check.Finish(); !bad.ok()) return bad;
    StatusOr<MutationResult> result = store.Apply(Mutation::Append(key, value));
    if (!result.ok()) return result.status();
    return AppendResult{result->version};
  });
}

AsyncResult<DeleteRangeResult> FakeKvClient::DoDeleteRangePage(KeyRange range,
                                                               DeleteRangeOptions options) {
  return store_->Run<DeleteRangeResult>(true, [&](Store& store) -> StatusOr<DeleteRangeResult> {
    const uint32_t limit = options.page_size == 0 ? kMaxPageSize : options.page_size;
    const std::string from = std::max(range.from, options.page_token);
    std::vector<std::string> keys;
    DeleteRangeResult result;
    for (const auto& [key, row] : store.rows()) {
      if (key < from || (!range.to.empty() && key >= range.to)) continue;
      if (keys.size() == limit) {
        result.next_page_token = key;
        break;
      }
      keys.push_back(key);
    }
    for (const std::string& key : keys) (void)store.Delete(key);
    result.deleted = keys.size();
    return result;
  });
}

AsyncResult<BatchResult> FakeKvClient::DoBatch(std::vector<Mutation> mutations,
                                               WriteOptions options) {
  return store_->Run<BatchResult>(true, [&](Store& store) -> StatusOr<BatchResult> {
    if (Status bad = client::CheckTtls(mutations, options); !bad.ok()) return bad;
    AtomicCheck check;
    check.Add(mutations);
    if (Status bad = check.Finish(); !bad.ok()) return bad;
    StatusOr<std::vector<MutationResult>> results = store.ApplyAll(mutations);
    if (!results.ok()) return results.status();
    return BatchResult{*std::move(results)};
  });
}

AsyncResult<TxnResult> FakeKvClient::DoTxn(Transaction transaction, WriteOptions options) {
  return store_->Run<TxnResult>(true, [&](Store& store) -> StatusOr<TxnResult> {
    if (Status bad = client::CheckTtls(transaction, options); !bad.ok()) return bad;
    AtomicCheck check;
    for (const Condition& condition : transaction.conditions) {
      check.Add(condition.key, condition.value);
    }
    check.Add(transaction.then);
    check.Add(transaction.otherwise);
    if (Status bad = check.Finish(); !bad.ok()) return bad;
    const auto holds = [&](const Condition& condition) { return store.Holds(condition); };
    const bool held =
        std::all_of(transaction.conditions.begin(), transaction.conditions.end(), holds);
    auto results = store.ApplyAll(held ? transaction.then : transaction.otherwise);
    if (!results.ok()) return results.status();
    return TxnResult{held, *std::move(results)};
  });
}

}  // namespace testing
}  // namespace client_v1
}  // namespace flotilla
