#include "chaos/programs/lock_calls.h"

#include <cstdint>
#include <string_view>
#include <utility>

namespace flotilla::chaos {

namespace {

Future<Json> NoSuchHolder() { return MakeReadyFuture(Failure("NO_SUCH_HOLDER")); }

}  // namespace

std::optional<Future<Json>> LockCalls::Perform(const Json& json) {
  using Handler = Future<Json> (LockCalls::*)(Question&, const std::string&);
  static const std::map<std::string_view, Handler> kHandlers = {
      {"acquire", &LockCalls::Acquire},          {"is-held", &LockCalls::IsHeld},
      {"fenced-write", &LockCalls::WriteFenced}, {"release", &LockCalls::Release},
      {"abandon", &LockCalls::Abandon},          {"lease-settled", &LockCalls::IsLeaseAlive}};
  Question question(json);
  const auto handler = kHandlers.find(question.Text(question.Field("f")));
  if (handler == kHandlers.end()) return std::nullopt;
  const std::string holder = question.Text(question.Argument("holder"));
  return question.is_bad() ? question.Refused() : (this->*handler->second)(question, holder);
}

Future<Json> LockCalls::Acquire(Question& question, const std::string& holder) {
  std::string key = question.Key();
  LockOptions options{
      .ttl = std::chrono::milliseconds(question.Number(question.Argument("ttl_ms"))),
      .wait = std::chrono::milliseconds(question.Number(question.Argument("wait_ms"))),
      .value = holder,
      .timeout = timeout_};
  if (question.is_bad()) return question.Refused();
  return client_.LockAsync(std::move(key), std::move(options))
      .then([this, holder](StatusOr<HeldLock> acquired) {
        if (!acquired.ok()) {
          // Whatever the store did, this caller has no lock, and the library gives up its lease.
          const Status& status = acquired.status();
          return status.reason() == reason::kLockHeld ? Ok(nullptr) : FailureOf(status);
        }
        const auto held = std::make_shared<HeldLock>(std::move(*acquired));
        const MutexLock lock(mu_);
        held_.emplace(holder, held);
        return Ok(held->token());
      });
}

Future<Json> LockCalls::IsHeld(Question& /*question*/, const std::string& holder) {
  const std::shared_ptr<HeldLock> held = Find(holder);
  return held == nullptr ? NoSuchHolder() : MakeReadyFuture(Ok(!held->Lost()));
}

Future<Json> LockCalls::WriteFenced(Question& question, const std::string& holder) {
  const auto token = static_cast<uint64_t>(question.Number(question.Argument("token")));
  Condition fence = Condition::CreatedVersionIs(question.Key(), token);
  // A former holder has only its token left.
  if (const std::shared_ptr<HeldLock> held = Find(holder)) fence = held->Fence();
  Transaction transaction;
  transaction.If(std::move(fence))
      .Then(Mutation::Put(question.Text(question.Argument("key")),
                          question.Text(question.Argument("value"))));
  if (question.is_bad()) return question.Refused();
  return client_.TxnAsync(std::move(transaction), {.timeout = timeout_})
      .then([](const StatusOr<TxnResult>& done) {
        if (!done.ok()) return FailureOfWrite(done.status());
        return done->conditions_held ? Ok(nullptr, done->results.at(0).version)
                                     : Failure("MISMATCH");
      });
}

Future<Json> LockCalls::Release(Question& /*question*/, const std::string& holder) {
  const std::shared_ptr<HeldLock> held = Take(holder);
  if (held == nullptr) return NoSuchHolder();
  return held->UnlockAsync({.timeout = timeout_}).then([](const Status& status) {
    if (status.ok()) return Ok(nullptr);
    // The handle's destructor may still succeed in revoking the lease.
    Json failure = FailureOf(status);
    failure["type"] = "info";
    return failure;
  });
}

Future<Json> LockCalls::Abandon(Question& /*question*/, const std::string& holder) {
  const std::shared_ptr<HeldLock> held = Take(holder);
  if (held == nullptr) return NoSuchHolder();
  held->lease().Detach();
  return MakeReadyFuture(Ok(nullptr));
}

Future<Json> LockCalls::IsLeaseAlive(Question& question, const std::string& /*holder*/) {
  std::string lease = question.Bytes(question.Argument("lease"));
  if (question.is_bad()) return question.Refused();
  return client_.leases()
      .TimeToLiveAsync(std::move(lease), {.timeout = timeout_})
      .then([](const StatusOr<LeaseInfo>& info) {
        const bool is_known = info.ok() || info.status().reason() == reason::kLeaseNotFound;
        return is_known ? Ok(info.ok()) : FailureOf(info.status());
      });
}

std::shared_ptr<HeldLock> LockCalls::Find(const std::string& holder) {
  const MutexLock lock(mu_);
  const auto found = held_.find(holder);
  return found == held_.end() ? nullptr : found->second;
}

std::shared_ptr<HeldLock> LockCalls::Take(const std::string& holder) {
  const MutexLock lock(mu_);
  const auto taken = held_.extract(holder);
  return taken.empty() ? nullptr : taken.mapped();
}

}  // namespace flotilla::chaos
