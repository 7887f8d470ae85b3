#include "tests/simulation/store/model/native_model.h"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "flotilla/v1/kv.pb.h"
#include "tests/simulation/store/model/redis_model.h"
#include "tests/simulation/store/model/resp_text.h"

namespace flotilla::simulation::store {

namespace {

template <typename T>
using Repeated = google::protobuf::RepeatedPtrField<T>;

std::vector<std::string> KeysOfLease(StepRun& run, const std::string& lease) {
  std::vector<std::string> keys = run.KeysIn({});
  std::erase_if(keys, [&](const std::string& key) { return run.Find(key)->lease != lease; });
  return keys;
}
// The reason of an operation that succeeds.
constexpr v1::Reason kSuccess = v1::REASON_UNSPECIFIED;

template <typename T>
bool IsInRelation(const T& left, v1::Comparison::Relation relation, const T& right) {
  switch (relation) {
    case v1::Comparison::RELATION_LESS:
      return left < right;
    case v1::Comparison::RELATION_EQUAL:
      return left == right;
    case v1::Comparison::RELATION_LESS_OR_EQUAL:
      return left <= right;
    case v1::Comparison::RELATION_GREATER:
      return left > right;
    case v1::Comparison::RELATION_NOT_EQUAL:
      return left != right;
    default:
      return left >= right;
  }
}

uint64_t VersionOf(const ModelKey* key) { return key == nullptr ? 0 : key->version; }

bool Compares(const ModelKey* key, const v1::Comparison& comparison) {
  const v1::Comparison::Relation relation = comparison.relation();
  if (comparison.has_version()) return IsInRelation(VersionOf(key), relation, comparison.version());
  if (comparison.has_value()) {
    return key != nullptr && !key->is_collection() &&
           IsInRelation(key->value, relation, comparison.value());
  }
  const std::optional<int64_t> number = key == nullptr ? 0 : StrictInteger(key->value);
  return number.has_value() && IsInRelation(*number, relation, comparison.number());
}

// The methods return the reason for which the operation fails.
class NativeRun {
 public:
  NativeRun(StepRun& run, const v1::PipelineResult* seen, const std::string& lease)
      : run_(run),
        seen_(seen == nullptr ? v1::PipelineResult::default_instance() : *seen),
        has_result_(seen != nullptr && !seen->has_error()),
        lease_(lease) {}

  v1::Reason Run(const v1::PipelineOperation& operation) {
    if (seen_.has_lock() && !seen_.lock().acquired()) return SeeHolder(seen_.lock().holder());
    using enum v1::PipelineOperation::OperationCase;
    switch (operation.operation_case()) {
      case kPut:
        return Put(operation.put(), seen_.put().version());
      case kDelete:
        return Delete(operation.delete_().key(), seen_.delete_().found(),
                      seen_.delete_().version());
      case kIncrement:
        return Increment(operation.increment(), seen_.increment().value(),
                         seen_.increment().version());
      case kAppend:
        return Append(operation.append(), seen_.append().version());
      case kExpire:
        return Expire(operation.expire(), seen_.expire().found(), seen_.expire().version());
      case kCompareAndSwap:
        return Swap(operation.compare_and_swap());
      case kCompareAndDelete:
        return DeleteIf(operation.compare_and_delete().condition());
      case kBatch:
        return RunAll(operation.batch().operations(), seen_.batch().results());
      case kTxn:
        return Transact(operation.txn());
      case kRedisRead:
        return RunCommands(operation.redis_read().commands(), seen_.redis_read().replies());
      case kRedisWrite:
        return RunWatched(operation.redis_write());
      case kGrantLease:
        return Grant(operation.grant_lease());
      case kRevokeLease:
        return Revoke();
      default:
        return run_.Find(lease_) == nullptr ? v1::REASON_LEASE_NOT_FOUND : UseLease(operation);
    }
  }

 private:
  void See(bool holds) { run_.Expect(!has_result_ || holds); }

  v1::Reason Written(const std::string& name, uint64_t version) {
    if (has_result_) run_.SeeVersion(name, version);
    return kSuccess;
  }

  v1::Reason SetTtl(const std::string& name, uint64_t ttl_ms, uint64_t version) {
    run_.Find(name)->deadline.reset();
    if (ttl_ms > 0) run_.SetDeadline(name, static_cast<int64_t>(ttl_ms));
    return Written(name, version);
  }

  // A key whose lease changes counts as new.
  void Replace(const std::string& name, const std::string& value, const std::string& lease) {
    const ModelKey* const old = run_.Find(name);
    ModelKey& key = old != nullptr && old->lease == lease ? run_.Change(name) : run_.Create(name);
    key.value = value;
    key.fields = {};
    key.lease = lease;
  }

  bool IsFound(const std::string& name, bool found, uint64_t version) {
    const bool exists = run_.Find(name) != nullptr;
    See(found == exists && (exists || version == 0));
    return exists;
  }

  v1::Reason Put(const auto& put, uint64_t version) {
    run_.Create(put.key()).value = put.value();
    return SetTtl(put.key(), put.ttl_ms(), version);
  }

  v1::Reason Delete(const std::string& name, bool found, uint64_t version) {
    if (!IsFound(name, found, version)) return kSuccess;
    run_.Erase(name);
    return Written(name, version);
  }

  v1::Reason Increment(const auto& increment, int64_t seen_sum, uint64_t version) {
    const ModelKey* const old = run_.Find(increment.key());
    const std::optional<int64_t> number = old == nullptr ? 0 : StrictInteger(old->value);
    int64_t sum = 0;
    if (!number.has_value()) return v1::REASON_NOT_A_NUMBER;
    if (__builtin_add_overflow(*number, increment.delta(), &sum)) return v1::REASON_NUMBER_OVERFLOW;
    run_.Change(increment.key()).value = std::to_string(sum);
    See(seen_sum == sum);
    return Written(increment.key(), version);
  }

  v1::Reason Append(const auto& append, uint64_t version) {
    if (const ModelKey* const old = run_.Find(append.key())) {
      if (old->is_collection()) return v1::REASON_INVALID_REQUEST;
      if (old->value.size() + append.value().size() > kModelValueBytesMax)
        return v1::REASON_VALUE_TOO_LARGE;
    }
    run_.Change(append.key()).value += append.value();
    return Written(append.key(), version);
  }

  v1::Reason Expire(const auto& expire, bool found, uint64_t version) {
    if (!IsFound(expire.key(), found, version)) return kSuccess;
    run_.Change(expire.key());
    return SetTtl(expire.key(), expire.ttl_ms(), version);
  }

  bool Holds(const v1::Condition& condition) {
    if (condition.has_range_count()) {
      const v1::Condition::RangeCount& range = condition.range_count();
      return run_.KeysIn({range.start_key(), range.end_key()}).size() == range.count();
    }
    const ModelKey* const key = run_.Find(condition.key());
    if (condition.has_compare()) return Compares(key, condition.compare());
    if (condition.has_version()) return VersionOf(key) == condition.version();
    if (key == nullptr) return condition.absent();
    if (condition.has_created_version()) return key->created_version == condition.created_version();
    if (condition.has_value()) return !key->is_collection() && key->value == condition.value();
    return condition.exists();
  }

  // A failed condition shows the key as it is.
  bool HoldsOrShows(const v1::Condition& condition, const auto& seen) {
    const bool holds = Holds(condition);
    const ModelKey* const key = run_.Find(condition.key());
    See(seen.succeeded() == holds);
    See(holds ||
        (seen.version() == VersionOf(key) && seen.has_current_value() == (key != nullptr)));
    See(holds || key == nullptr || seen.current_value() == key->value);
    return holds;
  }

  v1::Reason Swap(const v1::CompareAndSwapRequest& swap) {
    if (!HoldsOrShows(swap.condition(), seen_.compare_and_swap())) return kSuccess;
    Replace(swap.condition().key(), swap.value(), "");
    return SetTtl(swap.condition().key(), swap.ttl_ms(), seen_.compare_and_swap().version());
  }

  v1::Reason DeleteIf(const v1::Condition& condition) {
    if (!HoldsOrShows(condition, seen_.compare_and_delete())) return kSuccess;
    const uint64_t version = seen_.compare_and_delete().version();
    return Delete(condition.key(), version != 0, version);
  }

  v1::Reason RunOne(const v1::WriteOperation& write, const v1::WriteResult& seen) {
    if (write.has_put()) return Put(write.put(), seen.version());
    if (write.has_delete_())
      return Delete(write.delete_().key(), !seen.not_found(), seen.version());
    if (write.has_increment()) return Increment(write.increment(), seen.number(), seen.version());
    if (write.has_append()) return Append(write.append(), seen.version());
    if (write.has_expire()) return Expire(write.expire(), !seen.not_found(), seen.version());
    if (write.has_get()) {
      if (has_result_) SeeRow(run_, write.get().key(), seen.row());
      See(seen.not_found() != seen.has_row() && seen.version() == seen.row().version());
      return kSuccess;
    }
    FLOTILLA_CHECK_MSG(write.has_set_value(), "the model lacks an operation of a batch");
    ModelKey& key = run_.Change(write.set_value().key());
    key.value = write.set_value().value();
    key.fields = {};
    return Written(write.set_value().key(), seen.version());
  }

  v1::Reason RunAll(const Repeated<v1::WriteOperation>& writes,
                    const Repeated<v1::WriteResult>& seen) {
    const StepRun::Entries before = run_.entries();
    See(seen.size() == writes.size());
    for (int i = 0; i < writes.size() && run_.is_possible(); ++i) {
      const v1::Reason reason =
          RunOne(writes[i], has_result_ ? seen[i] : v1::WriteResult::default_instance());
      if (reason == kSuccess) continue;
      run_.Expect(!seen_.has_error() || std::cmp_equal(seen_.error().failed_operation(), i));
      run_.entries() = before;
      return reason;
    }
    return kSuccess;
  }

  v1::Reason Transact(const v1::TxnRequest& txn) {
    bool holds = true;
    for (const v1::Condition& condition : txn.conditions()) holds = holds && Holds(condition);
    See(seen_.txn().succeeded() == holds);
    return RunAll(holds ? txn.then() : txn.otherwise(), seen_.txn().results());
  }

  v1::Reason RunCommands(const Repeated<v1::RedisCommand>& commands,
                         const Repeated<std::string>& seen) {
    See(seen.size() == commands.size());
    for (int i = 0; i < commands.size() && run_.is_possible(); ++i) {
      const Words words(commands[i].words().begin(), commands[i].words().end());
      RunRedisCommand(run_, words, has_result_ ? std::string_view(seen[i]) : "");
    }
    return kSuccess;
  }

  v1::Reason RunWatched(const v1::RedisWriteRequest& write) {
    bool holds = true;
    for (const auto& key : write.watched())
      holds = holds && VersionOf(run_.Find(key.key())) == key.version();
    See(seen_.redis_write().succeeded() == holds);
    return holds ? RunCommands(write.commands(), seen_.redis_write().replies()) : kSuccess;
  }

  v1::Reason Grant(const v1::GrantLeaseRequest& grant) {
    const std::string name = run_.GrantedLease();
    run_.Expect(!name.empty() && sharding::SlotOf(name) == sharding::SlotOf(grant.key()));
    See(name == lease_);
    run_.Create(name).value = std::to_string(grant.ttl_ms());
    run_.SetDeadline(name, static_cast<int64_t>(grant.ttl_ms()));
    return kSuccess;
  }

  v1::Reason Revoke() {
    if (!IsFound(lease_, seen_.revoke_lease().found(), 0)) return kSuccess;
    const std::vector<std::string> keys = KeysOfLease(run_, lease_);
    See(seen_.revoke_lease().deleted() == keys.size());
    for (const std::string& key : keys) run_.Erase(key);
    run_.Erase(lease_);
    return kSuccess;
  }

  bool MayGoOn(const auto& request, bool succeeded) {
    const bool holds = !request.has_condition() || Holds(request.condition());
    See(succeeded == holds);
    return holds;
  }

  v1::Reason UseLease(const v1::PipelineOperation& operation) {
    ModelKey& lease = *run_.Find(lease_);
    const int64_t ttl_ms = StrictInteger(lease.value).value_or(0);
    if (operation.has_lock()) return Lock(operation.lock(), seen_.lock());
    if (operation.has_lease_put()) {
      const v1::LeasePutRequest& put = operation.lease_put();
      if (!MayGoOn(put, seen_.lease_put().succeeded())) return kSuccess;
      Replace(put.key(), put.value(), lease_);
      return SetTtl(put.key(), 0, seen_.lease_put().version());
    }
    if (operation.has_get_lease()) {
      const v1::GetLeaseResponse& seen = seen_.get_lease();
      const std::multiset<std::string> keys(seen.keys().begin(), seen.keys().end());
      See(std::cmp_equal(seen.ttl_ms(), ttl_ms) &&
          std::ranges::equal(keys, KeysOfLease(run_, lease_)));
      See(lease.deadline->left_ms.Contains(static_cast<int64_t>(seen.remaining_ms())));
      return kSuccess;
    }
    FLOTILLA_CHECK_MSG(operation.has_renew_lease(), "the model lacks an operation");
    if (!MayGoOn(operation.renew_lease(), seen_.renew_lease().succeeded())) return kSuccess;
    See(std::cmp_equal(seen_.renew_lease().ttl_ms(), ttl_ms));
    run_.Change(lease_);
    run_.SetDeadline(lease_, ttl_ms);
    return kSuccess;
  }

  // A request may leave a free lock to an earlier one, and then names no holder.
  v1::Reason SeeHolder(const v1::KeyValue& holder) {
    const ModelKey* const key = run_.Find(holder.key());
    See(holder.key().empty() ||
        (key != nullptr && key->created_version == holder.created_version()));
    return kSuccess;
  }

  v1::Reason Lock(const v1::LockRequest& lock, const v1::LockResponse& seen) {
    const ModelKey* const holder = run_.Find(lock.key());
    if (holder != nullptr) {
      See(holder->lease == lease_ && holder->created_version == seen.fencing_token());
    } else {
      Replace(lock.key(), lock.value(), lease_);
      return Written(lock.key(), seen.fencing_token());
    }
    return kSuccess;
  }

  StepRun& run_;
  const v1::PipelineResult& seen_;
  const bool has_result_;
  const std::string& lease_;
};

}  // namespace

bool IsAnswer(const v1::Error& error) {
  const v1::Reason reason = error.reason();
  return reason == v1::REASON_NOT_A_NUMBER || reason == v1::REASON_NUMBER_OVERFLOW ||
         reason == v1::REASON_VALUE_TOO_LARGE || reason == v1::REASON_LEASE_NOT_FOUND ||
         (reason == v1::REASON_INVALID_REQUEST &&
          error.message().find("Redis hash") != std::string::npos);
}

void RunNativeOperation(StepRun& run, const v1::PipelineOperation& operation,
                        const v1::PipelineResult* seen, const std::string& lease) {
  const v1::Reason reason = NativeRun(run, seen, lease).Run(operation);
  run.Expect(seen == nullptr || seen->error().reason() == reason);
}

void SeeRow(StepRun& run, const std::string& name, const v1::KeyValue& row, bool has_value) {
  ModelKey* const key = run.Find(name);
  run.Expect(row.key() == (key == nullptr ? "" : name));
  if (key == nullptr) return;
  run.Expect(static_cast<kv::ValueType>(row.value_type()) == key->fields.type);
  run.Expect(row.is_hash() == key->is_collection() && row.is_leased() != key->lease.empty() &&
             row.value() == (has_value ? key->value : ""));
  run.SeeVersion(name, row.version());
  run.Expect(row.created_version() == kUnseenVersion || key->created_version == 0 ||
             row.created_version() == key->created_version);
  const auto unix_ms = static_cast<int64_t>(row.expire_time_ms());
  run.Expect(key->deadline.has_value() == (unix_ms != 0));
  if (key->deadline.has_value()) run.SeeWithin(key->deadline->unix_ms, {unix_ms, unix_ms});
}

bool IsPastDeadline(StepRun& run, const std::string& name) {
  const ModelKey* const key = run.Find(name);
  return key != nullptr && key->deadline.has_value() &&
         key->deadline->clock_ms.min <
             run.timeline().ClockBefore(name, run.context().answered.time);
}

}  // namespace flotilla::simulation::store
