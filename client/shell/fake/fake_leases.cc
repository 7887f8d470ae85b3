#include "client/shell/fake/fake_leases.h"

#include <cstring>
#include <variant>

#include "client/shell/fake/fake_checks.h"

namespace flotilla::client::fake {

namespace {

constexpr size_t kMaxKeysPerLease = 256;
// A mark, the lease's number, and its slot.
constexpr size_t kLeaseIdBytes = 1 + sizeof(uint64_t) + 2;

std::string LeaseIdOf(uint64_t number, uint16_t slot) {
  std::string id(kLeaseIdBytes, 'F');
  std::memcpy(&id[1], &number, sizeof(number));
  id[kLeaseIdBytes - 2] = static_cast<char>(slot >> 8);
  id[kLeaseIdBytes - 1] = static_cast<char>(slot);
  return id;
}

const std::string* KeyOf(const std::optional<Condition>& condition) {
  return condition.has_value() ? &condition->key : nullptr;
}

bool IsStillHeld(const StatusOr<Result>& result) {
  const auto* const lock = result.ok() ? std::get_if<LockResult>(&*result) : nullptr;
  return lock != nullptr && !lock->acquired && !lock->MetOrdinaryKey();
}

}  // namespace

void FakeLeases::Execute(Call call) {
  StatusOr<Result> result =
      std::visit([this](const auto& operation) { return Run(operation); }, call.operation);
  if (IsStillHeld(result) && std::get<AcquireLock>(call.operation).wait_until > loop_.Now()) {
    return Park(std::move(call));
  }
  Answer(std::move(call), std::move(result));
}

StatusOr<FakeLeases::Record*> FakeLeases::Find(const std::string& id,
                                               const std::vector<const std::string*>& keys) {
  if (id.size() != kLeaseIdBytes || id.front() != 'F') {
    return Invalid("the lease id is malformed; use one that Grant has returned");
  }
  uint64_t number = 0;
  std::memcpy(&number, &id[1], sizeof(number));
  for (const std::string* key : keys) {
    if (key == nullptr) continue;
    if (Status bad = CheckKey(*key); !bad.ok()) return bad;
    if (LeaseIdOf(number, HashSlot(*key)) != id) {
      return Invalid("all keys must be in the lease's hash slot: give them one {hash tag}");
    }
  }
  const auto found = leases_.find(number);
  if (found == leases_.end() || LeaseIdOf(number, found->second.slot) != id) {
    return Status(StatusCode::kNotFound, "the lease has run out or was revoked",
                  reason::kLeaseNotFound);
  }
  return &found->second;
}

StatusOr<Result> FakeLeases::Run(const GrantLease& grant) {
  if (Status bad = CheckKey(grant.key); !bad.ok()) return bad;
  Record& lease = leases_[++last_number_];
  lease = {last_number_, HashSlot(grant.key), grant.ttl};
  RestartTtl(lease);
  return Result(GrantResult{LeaseIdOf(lease.number, lease.slot)});
}

StatusOr<Result> FakeLeases::Run(const RenewLease& renew) {
  if (Status bad = CheckNoRangeCount(renew.condition); !bad.ok()) return bad;
  const StatusOr<Record*> lease = Find(renew.lease_id, {KeyOf(renew.condition)});
  if (!lease.ok()) return lease.status();
  if (renew.condition.has_value() && !store_.Holds(*renew.condition)) return Result(RenewResult{});
  RestartTtl(**lease);
  return Result(RenewResult{true, (*lease)->ttl});
}

StatusOr<Result> FakeLeases::Run(const LeasePut& put) {
  if (Status bad = CheckNoRangeCount(put.condition); !bad.ok()) return bad;
  if (Status bad = CheckValue(put.value); !bad.ok()) return bad;
  const StatusOr<Record*> lease = Find(put.lease_id, {&put.key, KeyOf(put.condition)});
  if (!lease.ok()) return lease.status();
  if (put.condition.has_value() && !store_.Holds(*put.condition)) return Result(LeasePutResult{});
  const StatusOr<uint64_t> version = Attach(**lease, put.key, put.value);
  if (!version.ok()) return version.status();
  return Result(LeasePutResult{true, *version});
}

StatusOr<Result> FakeLeases::Run(const RevokeLease& revoke) {
  const StatusOr<Record*> lease = Find(revoke.lease_id);
  if (IsNotFound(lease.status())) return Result(RevokeResult{});
  if (!lease.ok()) return lease.status();
  return Result(RevokeResult{true, End(**lease, WatchEvent::Type::kDelete)});
}

StatusOr<Result> FakeLeases::Run(const GetLease& get) {
  const StatusOr<Record*> found = Find(get.lease_id);
  if (!found.ok()) return found.status();
  const Record& lease = **found;
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(lease.end - loop_.Now());
  return Result(LeaseInfo{left - std::chrono::milliseconds(1), lease.ttl, KeysOf(lease)});
}

StatusOr<Result> FakeLeases::Run(const AcquireLock& lock) {
  if (Status bad = CheckValue(lock.value); !bad.ok()) return bad;
  const StatusOr<Record*> lease = Find(lock.lease_id, {&lock.key});
  if (!lease.ok()) return lease.status();
  if (const FakeStore::Row* holder = store_.Find(lock.key)) {
    if (holder->lease == (*lease)->number) return Result(LockResult{true, holder->created_version});
    constexpr size_t kShownBytes = 128;
    return Result(LockResult{.holder = LockHolderInfo{.is_leased = holder->lease != 0,
                                                      .expires = holder->expire_time_ms != 0,
                                                      .value = holder->value.substr(0, kShownBytes),
                                                      .token = holder->created_version}});
  }
  const StatusOr<uint64_t> token = Attach(**lease, lock.key, lock.value);
  if (!token.ok()) return token.status();
  return Result(LockResult{true, *token});
}

StatusOr<Result> FakeLeases::Run(const Txn& txn) {
  StatusOr<TxnResult> result = store_.Txn(txn.transaction);
  if (!result.ok()) return result.status();
  return Result(*std::move(result));
}

void FakeLeases::RestartTtl(Record& lease) {
  ends_.erase({lease.end, lease.number});
  lease.end = loop_.Now() + lease.ttl + std::chrono::milliseconds(1);
  ends_.emplace(lease.end, lease.number);
}

std::vector<std::string> FakeLeases::KeysOf(const Record& lease) const {
  std::vector<std::string> keys;
  for (const std::string& key : lease.keys) {
    const FakeStore::Row* row = store_.Find(key);
    if (row != nullptr && row->lease == lease.number) keys.push_back(key);
  }
  return keys;
}

StatusOr<uint64_t> FakeLeases::Attach(Record& lease, const std::string& key,
                                      const std::string& value) {
  const std::vector<std::string> attached = KeysOf(lease);
  lease.keys = {attached.begin(), attached.end()};
  if (!lease.keys.contains(key) && lease.keys.size() >= kMaxKeysPerLease) {
    return Status(StatusCode::kResourceExhausted, "the lease has reached its limit of 256 keys",
                  reason::kQuotaExceeded);
  }
  lease.keys.insert(key);
  return store_.Rewrite(key, value, 0, lease.number);
}

uint64_t FakeLeases::End(const Record& lease, WatchEvent::Type how) {
  const std::vector<std::string> keys = KeysOf(lease);
  for (const std::string& key : keys) store_.Delete(key, how);
  const uint64_t number = lease.number;
  ends_.erase({lease.end, number});
  leases_.erase(number);
  return keys.size();
}

void FakeLeases::EndOverdue() {
  while (next_end() <= loop_.Now()) {
    End(leases_.at(ends_.begin()->second), WatchEvent::Type::kExpire);
  }
}

void FakeLeases::Park(Call call) {
  const auto& lock = std::get<AcquireLock>(call.operation);
  Record& lease = **Find(lock.lease_id);
  ++last_number_;
  if (lease.place == 0) lease.place = last_number_;
  const WaiterId id{lease.place, last_number_};
  const TimerId timer = loop_.PostAt(lock.wait_until, [this, id] {
    AnswerWaiter(id, Run(std::get<AcquireLock>(waiters_.at(id).call.operation)));
  });
  waiters_.emplace(id, Waiter{std::move(call), timer});
}

void FakeLeases::ServeWaiters() {
  for (auto next = waiters_.begin(); next != waiters_.end();) {
    const auto& [id, waiter] = *next++;
    StatusOr<Result> result = Run(std::get<AcquireLock>(waiter.call.operation));
    if (!IsStillHeld(result)) AnswerWaiter(id, std::move(result));
  }
}

void FakeLeases::FailWaiters(const Status& why) {
  while (!waiters_.empty()) AnswerWaiter(waiters_.begin()->first, why);
}

void FakeLeases::AnswerWaiter(WaiterId id, StatusOr<Result> result) {
  Waiter waiter = std::move(waiters_.extract(id).mapped());
  loop_.Cancel(waiter.timer);
  Answer(std::move(waiter.call), std::move(result));
}

void FakeLeases::Answer(Call call, StatusOr<Result> result) {
  loop_.Post([done = std::move(call.done), result = std::move(result)]() mutable {
    done(std::move(result));
  });
}

}  // namespace flotilla::client::fake
