#include "node/requests/lease_lock_queues.h"

#include <algorithm>
#include <chrono>
#include <vector>

#include "base/bytes.h"
#include "base/check.h"
#include "base/field_codec.h"
#include "kv/command.h"
#include "node/requests/permission_check.h"

namespace flotilla::node {

namespace {

// A caller whose wait has ended keeps its place this long. A lock that is released meanwhile may
// stay free for as long.
constexpr Duration kPlaceKeptFor = std::chrono::milliseconds(200);

kv::CommandResult WithTimeParked(kv::LockResult result, Duration parked) {
  result.queued_us = std::max<int64_t>(1, parked / std::chrono::microseconds(1));
  return result.ToResult();
}

bool IsPermanentKey(const kv::Row& row) { return !row.is_leased && row.expire_unix_ms == 0; }

}  // namespace

void LeaseLockQueues::Add(PendingWrite write, kv::Lock lock) {
  Queue& queue = queues_[lock.key];
  auto waiter = std::ranges::find(queue, lock.lease, [](const Waiter& w) { return w.lock.lease; });
  if (waiter == queue.end()) {
    waiter = queue.insert(queue.end(),
                          {.user = write.request.context.principal, .joined = clock_.Now()});
  }
  // An earlier request under the same lease gives up its place. If its proposal takes the lock, the
  // new one follows it in the log, and both get the token.
  if (!waiter->is_parked && !waiter->write.answered())
    replaced_.emplace(waiter->attempt, std::exchange(waiter->write, {}));
  Unpark(*waiter);
  PendingWrite earlier = std::move(waiter->write);
  const MonoTime until = std::min(clock_.Now() + std::chrono::milliseconds(lock.wait_ms),
                                  write.request.context.deadline);
  WriteReply refusal{.result =
                         WithTimeParked(queue.refusal, std::exchange(waiter->parked_for, {}))};
  waiter->write = std::move(write);
  waiter->lock = std::move(lock);
  waiter->until = until;
  Propose(*waiter, waiter == queue.begin());
  if (!earlier.answered()) earlier.Answer(std::move(refusal));
}

void LeaseLockQueues::Propose(Waiter& waiter, bool is_first) {
  waiter.attempt = ++last_attempt_;
  waiter.lock.yields = !is_first;
  PendingWrite attempt{.request = waiter.write.request};
  // If this replica stops leading, the attempt fails here and is not forwarded.
  attempt.request.target.forwarded = true;
  attempt.request.command = MakeBytes(kv::EncodeCommand({.operation = waiter.lock}));
  // The attempt holds the permit, because it stays under way even if its request is replaced.
  attempt.done = [this, key = waiter.lock.key, number = waiter.attempt,
                  permit = std::move(waiter.write.permit)](WriteReply reply) mutable {
    OnAnswer(key, number, std::move(permit), std::move(reply));
  };
  propose_(std::move(attempt));
}

void LeaseLockQueues::OnAnswer(const std::string& key, uint64_t attempt,
                               RequestBudget::Permit permit, WriteReply reply) {
  if (auto earlier = replaced_.extract(attempt)) return earlier.mapped().Answer(std::move(reply));
  const auto found = queues_.find(key);
  if (found == queues_.end()) return;
  Queue& queue = found->second;
  const auto waiter = std::ranges::find(queue, attempt, &Waiter::attempt);
  if (waiter == queue.end()) return;
  waiter->write.permit = std::move(permit);
  const auto result = kv::LockResult::From(reply.result);
  if (!reply.error.ok() || result.code != kv::ResultCode::kCompareFailed) {
    const bool is_held = reply.error.ok() && result.code == kv::ResultCode::kOk;
    if (is_held) {
      queue.refusal.holder_user = waiter->user;
      queue.refusal.holder =
          kv::Row{.key = key,
                  .value = waiter->lock.value.substr(0, kv::kShownLockValueBytes),
                  .version = result.fencing_token,
                  .created_version = result.fencing_token,
                  .is_leased = true};
    }
    reply.result = WithTimeParked(result, waiter->parked_for);
    waiter->write.milestones = reply.milestones;
    return Remove(queue, waiter, is_held).Answer(std::move(reply));
  }
  queue.refusal = result;
  // The waiter has yielded a free lock to others, who have left since.
  if (result.fencing_token == 0 && waiter == queue.begin())
    return Propose(*waiter, /*is_first=*/true);
  const bool is_permanent = result.holder.has_value() && IsPermanentKey(*result.holder);
  const bool is_news = !std::exchange(waiter->knows_key_is_permanent, is_permanent) && is_permanent;
  if (is_news || waiter->until <= clock_.Now()) return EndWait(queue, waiter);
  Park(*waiter);
}

void LeaseLockQueues::OnDeleted(const std::string& key) {
  const auto found = queues_.find(key);
  if (found == queues_.end()) return;
  found->second.refusal.holder.reset();
  WakeFirst(found->second);
}

kv::ReadResult LeaseLockQueues::List(const kv::ListLockQueues& list,
                                     const sharding::SlotRange& owned) const {
  kv::ReadResult result{.slot_range = owned};
  size_t bytes = 0;
  for (auto next = queues_.lower_bound(list.from); next != queues_.end(); ++next) {
    const auto& [key, queue] = *next;
    if (bytes >= kv::ListLockQueues::kMaxBytes) {
      result.resume_key = key;
      break;
    }
    const sharding::Slot slot = sharding::SlotOf(key);
    if (!list.slots.Contains(slot) || !owned.Contains(slot)) continue;
    kv::ListedLockQueue listed{key, queue.size()};
    for (const Waiter& waiter : queue) {
      if (listed.waiters.size() == kv::ListedLockQueue::kMaxWaiters) break;
      const uint64_t waited_ms = (clock_.Now() - waiter.joined) / std::chrono::milliseconds(1);
      listed.waiters.push_back({waiter.lock.lease, waiter.user,
                                waiter.lock.value.substr(0, kv::kShownLockValueBytes), waited_ms});
    }
    std::string& item = result.rows.emplace_back(kv::Row())->value;
    FieldWriter{item}(listed);
    bytes += item.size();
  }
  return result;
}

// A proposal that is under way comes later in the log, and so sees the deletion by itself.
void LeaseLockQueues::WakeFirst(Queue& queue) {
  Waiter& first = queue.front();
  if (!first.is_parked || first.write.answered()) return;
  Unpark(first);
  if (!RefuseUnauthorized(authorizer_, first.write.request).has_value())
    return Propose(first, /*is_first=*/true);
  // Expire refuses the request. Doing that here would recurse once for each such waiter.
  first.until = clock_.Now();
  Park(first);
}

void LeaseLockQueues::Park(Waiter& waiter) {
  waiter.is_parked = true;
  waiter.parked_at = clock_.Now();
  timeouts_[{waiter.until, waiter.attempt}] = &waiter;
}

void LeaseLockQueues::Unpark(Waiter& waiter) {
  if (!std::exchange(waiter.is_parked, false)) return;
  waiter.parked_for += clock_.Now() - waiter.parked_at;
  timeouts_.erase({waiter.until, waiter.attempt});
}

void LeaseLockQueues::EndWait(Queue& queue, Queue::iterator waiter) {
  Unpark(*waiter);
  if (!waiter->write.answered()) {
    if (const std::optional<Error> denial = RefuseUnauthorized(authorizer_, waiter->write.request))
      return Remove(queue, waiter, /*is_held=*/false).Answer({.error = *denial});
  }
  PendingWrite write = std::exchange(waiter->write, {});
  WriteReply refusal{.result = WithTimeParked(queue.refusal, waiter->parked_for)};
  if (write.answered() || waiter->lock.wait_ms == 0) {
    Remove(queue, waiter, /*is_held=*/false);
  } else {
    waiter->until = clock_.Now() + kPlaceKeptFor;
    // No permit covers the value any longer.
    waiter->lock.value.resize(std::min(waiter->lock.value.size(), kv::kShownLockValueBytes));
    waiter->lock.value.shrink_to_fit();
    Park(*waiter);
  }
  if (!write.answered()) write.Answer(std::move(refusal));
}

PendingWrite LeaseLockQueues::Remove(Queue& queue, Queue::iterator waiter, bool is_held) {
  FLOTILLA_CHECK(!waiter->is_parked);
  const bool was_first = waiter == queue.begin();
  Waiter removed = std::move(*waiter);
  queue.erase(waiter);
  if (queue.empty()) {
    queues_.erase(removed.lock.key);
  } else if (was_first && !is_held) {
    WakeFirst(queue);
  }
  return std::move(removed.write);
}

void LeaseLockQueues::Expire(MonoTime now) {
  while (!timeouts_.empty() && timeouts_.begin()->first.first <= now) {
    const Waiter& due = *timeouts_.begin()->second;
    Queue& queue = queues_.at(due.lock.key);
    EndWait(queue, std::ranges::find(queue, due.attempt, &Waiter::attempt));
  }
}

std::optional<MonoTime> LeaseLockQueues::EarliestDeadline() const {
  if (timeouts_.empty()) return std::nullopt;
  return timeouts_.begin()->first.first;
}

void LeaseLockQueues::Fail(const Error& error, std::optional<sharding::SlotRange> kept) {
  // The answers come last, because each may bring the next request.
  std::vector<std::pair<PendingWrite, Outcome>> failed;
  for (auto queue = queues_.begin(); queue != queues_.end();) {
    if (kept.has_value() && kept->Contains(sharding::SlotOf(queue->first))) {
      ++queue;
      continue;
    }
    for (Waiter& waiter : queue->second) {
      const Outcome outcome = waiter.is_parked ? Outcome::kNotApplied : Outcome::kUnknown;
      Unpark(waiter);
      if (!waiter.write.answered()) failed.emplace_back(std::move(waiter.write), outcome);
    }
    queue = queues_.erase(queue);
  }
  for (auto& [write, outcome] : failed) {
    WriteReply reply{.error = error};
    reply.error.outcome = outcome;
    write.Answer(std::move(reply));
  }
}

}  // namespace flotilla::node
