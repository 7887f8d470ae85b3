// What the native operations do to strings, hashes and deadlines (docs/api.md).
#include <algorithm>
#include <type_traits>
#include <variant>

#include "base/check.h"
#include "tests/simulation/expiry/key_model.h"
#include "tests/simulation/expiry/resp_text.h"

namespace flotilla::simulation {

namespace {

using kv::CommandResult;
using kv::ResultCode;

// redis_model.cc has the Redis commands. Leases and transactions have worlds of their own.
template <typename T>
constexpr bool kHasAnotherModel =
    std::is_same_v<T, kv::redis::Call> || std::is_same_v<T, kv::GrantLease> ||
    std::is_same_v<T, kv::RenewLease> || std::is_same_v<T, kv::LeasePut> ||
    std::is_same_v<T, kv::RevokeLease> || std::is_same_v<T, kv::Lock> ||
    std::is_same_v<T, kv::BeginTxn>;

template <typename T>
bool IsInRelation(const T& left, kv::Relation relation, const T& right) {
  switch (relation) {
    case kv::Relation::kLess:
      return left < right;
    case kv::Relation::kEqual:
      return left == right;
    case kv::Relation::kLessOrEqual:
      return left <= right;
    case kv::Relation::kGreater:
      return left > right;
    case kv::Relation::kNotEqual:
      return left != right;
    case kv::Relation::kGreaterOrEqual:
      return left >= right;
  }
  return false;
}

void SeeRow(StepRun& run, const std::string& name, const std::optional<kv::Row>& row,
            bool has_value = true);

// Each Run returns the code. `seen` is null where the caller has no result.
class NativeWrites {
 public:
  explicit NativeWrites(StepRun& run) : run_(run) {}

  ResultCode Run(const kv::Put& put, const CommandResult* seen) {
    run_.Create(put.key);
    return Replace(put.key, put.value, put.ttl_ms, seen);
  }

  ResultCode Run(const kv::Delete& del, const CommandResult* seen) {
    if (run_.Find(del.key) == nullptr) return ResultCode::kNotFound;
    run_.Erase(del.key);
    ModelKey gone{.version_above = run_.state().newest_version};
    return Written(gone, seen);
  }

  ResultCode Run(const kv::Increment& increment, const CommandResult* seen) {
    const ModelKey* const old = run_.Find(increment.key);
    const std::optional<int64_t> number = old == nullptr ? 0 : StrictInteger(old->value);
    int64_t sum = 0;
    if (!number.has_value()) return ResultCode::kNotANumber;
    if (__builtin_add_overflow(*number, increment.delta, &sum)) return ResultCode::kOverflow;
    ModelKey& key = run_.Change(increment.key);
    key.value = std::to_string(sum);
    run_.Expect(seen == nullptr || seen->value == key.value);
    return Written(key, seen);
  }

  ResultCode Run(const kv::Append& append, const CommandResult* seen) {
    if (const ModelKey* const old = run_.Find(append.key)) {
      if (old->is_hash()) return ResultCode::kWrongType;
      if (old->value.size() + append.value.size() > kModelValueBytesMax)
        return ResultCode::kTooLarge;
    }
    ModelKey& key = run_.Change(append.key);
    key.value += append.value;
    return Written(key, seen);
  }

  ResultCode Run(const kv::CompareAndSwap& swap, const CommandResult* seen) {
    const std::string& name = swap.condition.key;
    if (Holds(swap.condition)) {
      run_.Change(name);
      return Replace(name, swap.value, swap.ttl_ms, seen);
    }
    return Mismatch(name, seen);
  }

  ResultCode Run(const kv::CompareAndDelete& del, const CommandResult* seen) {
    const std::string& name = del.condition.key;
    if (!Holds(del.condition)) return Mismatch(name, seen);
    if (run_.Find(name) != nullptr) return Run(kv::Delete{name}, seen);
    run_.Expect(seen == nullptr || seen->version == 0);
    return ResultCode::kOk;
  }

  ResultCode Run(const kv::Expire& expire, const CommandResult* seen) {
    if (run_.Find(expire.key) == nullptr) return ResultCode::kNotFound;
    return SetTtl(expire.key, run_.Change(expire.key), expire.ttl_ms, seen);
  }

  ResultCode Run(const kv::SetValue& set, const CommandResult* seen) {
    ModelKey& key = run_.Change(set.key);
    key.value = set.value;
    key.fields = {};
    return Written(key, seen);
  }

  ResultCode Run(const kv::ReadKey& read, const CommandResult* seen) {
    if (seen != nullptr) {
      SeeRow(run_, read.key, seen->rows.empty() ? std::nullopt : std::optional(seen->rows[0]));
    }
    return run_.Find(read.key) == nullptr ? ResultCode::kNotFound : ResultCode::kOk;
  }

  ResultCode Run(const kv::Batch& batch, const CommandResult* seen) {
    return RunAll(batch.operations, seen);
  }

  ResultCode Run(const kv::Txn& txn, const CommandResult* seen) {
    const bool held =
        std::ranges::all_of(txn.conditions, [this](const auto& one) { return Holds(one); });
    run_.Expect(seen == nullptr || seen->conditions_held == held);
    return RunAll(held ? txn.then : txn.otherwise, seen);
  }

  // The next page may begin at an expired key, but must leave out no living one.
  ResultCode Run(const kv::DeleteRange& range, const CommandResult* seen) {
    uint64_t deleted = 0;
    for (const std::string& name : LivingKeys(run_, range.from, range.to)) {
      if (deleted == range.limit) {
        run_.Expect(seen == nullptr || (!seen->next_key.empty() && seen->next_key <= name));
        break;
      }
      run_.Erase(name);
      ++deleted;
    }
    run_.Expect(seen == nullptr || seen->deleted == deleted);
    return ResultCode::kOk;
  }

  template <typename Other>
  ResultCode Run(const Other& /*operation*/, const CommandResult* /*seen*/) {
    static_assert(!kv::DataOperation<Other> || kHasAnotherModel<Other>,
                  "the model and its callers must know every operation on keys");
    FLOTILLA_CHECK_MSG(false, "callers send no such operation");
  }

  static std::vector<std::string> LivingKeys(StepRun& run, const std::string& from,
                                             const std::string& to) {
    std::vector<std::string> names;
    for (const auto& [name, key] : run.state().keys) {
      if (from <= name && name < to) names.push_back(name);
    }
    std::erase_if(names, [&](const std::string& name) { return run.Find(name) == nullptr; });
    return names;
  }

 private:
  // Callers name only versions that the judge has seen, so an unseen one differs from them.
  bool Holds(const kv::Condition& condition) {
    using enum kv::Condition::Kind;
    const ModelKey* const key = run_.Find(condition.key);
    if (condition.HasRelation()) return Compares(key, condition);
    if (key == nullptr)
      return condition.kind == kAbsent || (condition.kind == kVersion && condition.version == 0);
    if (condition.kind == kVersion) return key->version != 0 && key->version == condition.version;
    if (condition.kind == kValue) return !key->is_hash() && key->value == condition.value;
    return condition.kind == kExists;
  }

  bool Compares(const ModelKey* key, const kv::Condition& condition) {
    const kv::Relation relation = condition.relation;
    if (condition.kind == kv::Condition::Kind::kCompareValue) {
      return key != nullptr && !key->is_hash() &&
             IsInRelation(key->value, relation, condition.value);
    }
    if (condition.kind == kv::Condition::Kind::kCompareNumber) {
      const std::optional<int64_t> number = key == nullptr ? 0 : StrictInteger(key->value);
      return number.has_value() && IsInRelation(*number, relation, condition.number);
    }
    if (key == nullptr || key->version != 0) {
      return IsInRelation<uint64_t>(key == nullptr ? 0 : key->version, relation, condition.version);
    }
    // The key's version is unseen. It is greater than those that were seen before its write, and
    // may lie on either side of the others.
    const bool if_greater = IsInRelation(1, relation, 0);
    const bool if_less =
        condition.version > key->version_above ? IsInRelation(0, relation, 1) : if_greater;
    return run_.Choose(if_greater || if_less, !if_greater || !if_less);
  }

  ResultCode Mismatch(const std::string& name, const CommandResult* seen) {
    if (ModelKey* const key = run_.Find(name); key == nullptr) {
      run_.Expect(seen == nullptr || (seen->version == 0 && !seen->value.has_value()));
    } else if (seen != nullptr) {
      run_.Expect(seen->value == key->value);
      run_.SeeVersion(*key, seen->version);
    }
    return ResultCode::kCompareFailed;
  }

  ResultCode Replace(const std::string& name, const std::string& value, uint64_t ttl_ms,
                     const CommandResult* seen) {
    ModelKey& key = run_.state().keys.at(name);
    key.value = value;
    key.fields = {};
    return SetTtl(name, key, ttl_ms, seen);
  }

  ResultCode SetTtl(const std::string& name, ModelKey& key, uint64_t ttl_ms,
                    const CommandResult* seen) {
    key.deadline.reset();
    if (ttl_ms > 0) run_.SetDeadline(name, static_cast<int64_t>(ttl_ms), /*is_absolute=*/false);
    return Written(key, seen);
  }

  ResultCode Written(ModelKey& key, const CommandResult* seen) {
    if (seen != nullptr) run_.SeeVersion(key, seen->version);
    return ResultCode::kOk;
  }

  ResultCode RunAll(const std::vector<kv::SimpleOperation>& operations, const CommandResult* seen) {
    const GroupState before = run_.state();
    const bool has_results = seen != nullptr && seen->nested.size() == operations.size();
    for (size_t i = 0; i < operations.size(); ++i) {
      const CommandResult* const one = has_results ? &seen->nested[i] : nullptr;
      const ResultCode code =
          std::visit([&](const auto& operation) { return Run(operation, one); }, operations[i]);
      run_.Expect(one == nullptr || one->code == code);
      if (code == ResultCode::kOk || code == ResultCode::kNotFound) continue;
      run_.Expect(seen == nullptr || seen->failed_operation == i);
      run_.state() = before;
      return code;
    }
    run_.Expect(seen == nullptr || has_results);
    return ResultCode::kOk;
  }

  StepRun& run_;
};

void SeeRow(StepRun& run, const std::string& name, const std::optional<kv::Row>& row,
            bool has_value) {
  ModelKey* const key = run.Find(name);
  run.Expect((key != nullptr) == row.has_value());
  if (key == nullptr || !row.has_value()) return;
  run.Expect(row->key == name && row->is_hash == key->is_hash() &&
             row->value == (has_value ? key->value : ""));
  run.SeeVersion(*key, row->version);
  run.Expect(key->created_version == 0 ? row->created_version < row->version
                                       : row->created_version == key->created_version);
  key->created_version = row->created_version;
  const auto unix_ms = static_cast<int64_t>(row->expire_unix_ms);
  run.Expect(key->deadline.has_value() == (unix_ms != 0));
  if (key->deadline.has_value()) run.SeeWithin(key->deadline->unix_ms, {unix_ms, unix_ms});
}

void SeeScan(StepRun& run, const kv::ScanPage& page, const kv::ReadResult& seen) {
  std::vector<std::string> names = NativeWrites::LivingKeys(run, page.from, page.to);
  if (page.count_only) return run.Expect(seen.count == names.size());
  if (page.reverse) std::ranges::reverse(names);
  const size_t rows = std::min<size_t>(names.size(), page.max_rows);
  if (seen.rows.size() != rows) return run.Expect(false);
  for (size_t i = 0; i < rows; ++i) SeeRow(run, names[i], seen.rows[i], !page.keys_only);
  if (rows == names.size()) return;
  const auto [low, high] = std::minmax(names[rows - 1], names[rows]);
  run.Expect(seen.resume_key > low && seen.resume_key <= high);
}

}  // namespace

void RunNativeStep(StepRun& run) {
  const KeyStep& step = run.step();
  if (step.write.has_value()) {
    const CommandResult* const seen = run.is_seen() ? &step.write_result : nullptr;
    const ResultCode code = std::visit(
        [&](const auto& operation) { return NativeWrites(run).Run(operation, seen); }, *step.write);
    return run.Expect(seen == nullptr || seen->code == code);
  }
  const auto& rows = step.read_result.rows;
  if (const auto* get = std::get_if<kv::Get>(&*step.read)) {
    SeeRow(run, get->key, rows.empty() ? std::nullopt : rows[0]);
  } else if (const auto* batch = std::get_if<kv::BatchGet>(&*step.read)) {
    if (rows.size() != batch->keys.size()) return run.Expect(false);
    for (size_t i = 0; i < rows.size(); ++i) SeeRow(run, batch->keys[i], rows[i]);
  } else {
    SeeScan(run, std::get<kv::ScanPage>(*step.read), step.read_result);
  }
}

}  // namespace flotilla::simulation
