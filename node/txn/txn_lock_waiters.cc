#include "node/txn/txn_lock_waiters.h"

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "base/bytes.h"
#include "base/check.h"
#include "base/limit.h"
#include "kv/lock_table.h"
#include "kv/typed_results.h"
#include "node/api/errors.h"
#include "node/requests/permission_check.h"

namespace flotilla::node {

namespace {

constexpr uint8_t kRefusalsToBlockShard = 3;
// A transaction takes no locks if its conditions fail. So up to this many are proposed together
// with the first one for their keys, or a queue of failing transactions would shrink by one each
// round.
FLOTILLA_LIMIT(size_t, kMaxProposedInLine, 8, 1);
// No transaction begins in a shard with so many parts, which leaves room for the prepares of
// others.
FLOTILLA_LIMIT(size_t, kMaxPartsToBegin, 256, 2);
FLOTILLA_LIMIT(size_t, kAdmittedAtOnce, 32, 1);

// Bounds the work of one pass over the queue. The transactions beyond it wait for those before.
FLOTILLA_LIMIT(size_t, kMaxKeysPerPass, 16'384, 16);

// A range is compared with every key.
size_t WorkFor(const std::vector<UsedKeys>& keys) {
  return keys.size() + (keys.empty() || !keys.back().range_end.has_value() ? 0 : 256);
}

auto AppendingTo(std::vector<UsedKeys>& keys) {
  return [&keys](const kv::KeyUse& use) { keys.emplace_back(use); };
}

}  // namespace

void TxnLockWaiters::Park(PendingWrite write, kv::LockHolder holder) {
  const std::string_view bytes = View(write.request.command);
  Waiter waiter{.until = write.request.context.deadline,
                .holder = holder,
                .met_at = context_.applied.index,
                .blocks_shard = write.locks_met + 1 >= kRefusalsToBlockShard};
  if (!waiter.blocks_shard && holder != kv::kHeldForSnapshot) ++write.locks_met;
  // The state machine has decoded it.
  kv::ListKeys(kv::DecodeCommand(bytes).value(), AppendingTo(waiter.keys));
  waiter.request = std::move(write);
  Insert(std::move(waiter), bytes.size());
}

void TxnLockWaiters::Park(PendingRead read, const kv::ReadResult& refusal) {
  Waiter waiter{.until = read.request.context.deadline,
                .holder = refusal.locked_by,
                .met_at = refusal.applied};
  // A page waits only for its first key, and so must not stop the transactions in all its range.
  kv::ListKeys(read.request.read, [&waiter](const kv::KeyUse& use) {
    if (use.range_end == nullptr) waiter.keys.emplace_back(use);
  });
  if (waiter.keys.empty())
    waiter.keys.emplace_back(kv::KeyUse{kv::Access::kRead, *refusal.resume_key});
  const size_t bytes = kv::BytesOf(read.request.read);
  waiter.request = std::move(read);
  Insert(std::move(waiter), bytes);
}

void TxnLockWaiters::AddBegin(PendingWrite write, const kv::TxnBody& body) {
  const size_t bytes = View(write.request.command).size();
  Waiter waiter{.kind = Kind::kBegin, .until = write.request.context.deadline};
  waiter.has_reservation = HasReservation(body);
  body.ListKeysIn(context_.applied.descriptor.slot_range, AppendingTo(waiter.keys));
  waiter.request = std::move(write);
  Insert(std::move(waiter), bytes);
}

void TxnLockWaiters::AddPrepare(PendingWrite write, const kv::PrepareTxn& prepare) {
  const size_t bytes = View(write.request.command).size();
  const MonoTime until = context_.Now() + std::chrono::milliseconds(prepare.wait_ms);
  Waiter waiter{.kind = Kind::kPrepare, .until = std::min(until, write.request.context.deadline)};
  waiter.has_reservation = HasReservation(prepare.body);
  prepare.body.ListKeysIn(context_.applied.descriptor.slot_range, AppendingTo(waiter.keys));
  waiter.request = std::move(write);
  Insert(std::move(waiter), bytes);
}

bool TxnLockWaiters::HasReservation(const kv::TxnBody& body) const {
  return body.reservation.has_value() &&
         context_.applied.txns.FindPart(*body.reservation) != nullptr;
}

void TxnLockWaiters::Insert(Waiter waiter, size_t bytes) {
  const std::string user =
      std::visit([](const auto& one) { return one.request.context.principal; }, waiter.request);
  std::optional<RequestBudget::Permit> permit =
      context_.parked.Take(bytes, RequestBudget::Kind::kOrdinary, user);
  if (!permit.has_value()) {
    return Refuse(waiter, Overloaded("too many requests wait for the locks of transactions"));
  }
  waiter.permit = *std::move(permit);
  const auto* const write = std::get_if<PendingWrite>(&waiter.request);
  waiter.keyspace = write != nullptr ? kv::KeyspaceOf(View(write->request.command))
                                     : std::get<PendingRead>(waiter.request).request.read.keyspace;
  waiter.shard_version = context_.applied.descriptor.version;
  earliest_ = std::min(earliest_.value_or(waiter.until), waiter.until);
  if (waiter.has_reservation) return Propose(waiters_.insert(waiters_.begin(), std::move(waiter)));
  if (waiter.kind == Kind::kPlain) NoteWaiting(waiter);
  if (waiter.kind == Kind::kBegin && (has_too_many_parts_ || size() > waiters_.size())) {
    NoteWaiting(backlog_.emplace_back(std::move(waiter)));
  } else {
    const auto place = waiter.kind == Kind::kPrepare ? PlaceForPrepare(waiter) : waiters_.end();
    waiters_.insert(place, std::move(waiter));
  }
  is_due_ = true;
  context_.request_turn();
}

TxnLockWaiters::Place TxnLockWaiters::PlaceForPrepare(const Waiter& prepare) {
  Footprint own;
  own.Add(prepare.keys);
  auto place = waiters_.begin();
  Waiter* first_passed = nullptr;
  size_t work = 0;
  for (auto other = waiters_.begin(); other != waiters_.end() && work < kMaxKeysPerPass; ++other) {
    work += WorkFor(other->keys);
    if (!other->blocks_shard && !own.Conflicts(other->keys)) continue;
    if (other->kind == Kind::kPrepare || other->was_passed || other->is_proposed) {
      place = std::next(other);
      first_passed = nullptr;
    } else if (first_passed == nullptr) {
      first_passed = &*other;
    }
  }
  if (first_passed != nullptr) first_passed->was_passed = true;
  return place;
}

void TxnLockWaiters::NoteWaiting(Waiter& waiter) {
  if (waiter.waits_since.has_value()) return;
  waiter.waits_since = context_.Now();
  context_.metrics.lock_waits.Add();
}

void TxnLockWaiters::NoteEndOfWait(Waiter& waiter) {
  if (!waiter.waits_since.has_value()) return;
  context_.metrics.lock_wait.Observe(context_.Now() - *waiter.waits_since);
}

kv::LockHolder TxnLockWaiters::FindHolder(Waiter& waiter) const {
  const kv::AppliedState& applied = context_.applied;
  // A read may find a lock in the engine before the replica hears that its entry is applied.
  if (applied.index < waiter.met_at) return waiter.holder;
  // Any later entry may have ended the lease.
  const bool still_holds = waiter.holder == kv::kLeaseIsEnding ? applied.index == waiter.met_at
                                                               : applied.txns.Has(waiter.holder);
  // A split may have taken away the locked key.
  const uint64_t version = applied.descriptor.version;
  if (std::exchange(waiter.shard_version, version) == version && still_holds) return waiter.holder;
  if (!applied.txns.HasLocks()) return waiter.holder = kv::kNoLockHolder;
  const kv::LockTable locks(applied);
  for (const UsedKeys& keys : waiter.keys) {
    waiter.holder = locks.Find(waiter.keyspace, keys.AsUse());
    if (waiter.holder != kv::kNoLockHolder) return waiter.holder;
  }
  for (const auto& part : applied.txns.parts) {
    if (!waiter.blocks_shard) break;
    if (!ages_.IsStuck(part->number)) return part->number;
  }
  return waiter.holder = kv::kNoLockHolder;
}

void TxnLockWaiters::Continue(Duration time_elsewhere) {
  if (!std::exchange(is_due_, false)) return;
  ContinuePlain();
  for (auto& [waiter, error] : ContinueTransactions()) Refuse(waiter, error);
  if (!has_too_many_parts_ && size() > waiters_.size()) AdmitFromBacklog(time_elsewhere);
}

void TxnLockWaiters::AdmitFromBacklog(Duration time_elsewhere) {
  // A transaction waits for another one to end, and then needs two steps here. One step is spare.
  const MonoTime late_before =
      context_.Now() + 4 * slowest_step_.At(context_.Now()) + time_elsewhere;
  for (size_t admitted = 0; admitted < kAdmittedAtOnce && size() > waiters_.size();) {
    while (!backlog_.empty() && backlog_.front().until < late_before)
      late_.splice(late_.begin(), backlog_, backlog_.begin());
    std::list<Waiter>& from = backlog_.empty() ? late_ : backlog_;
    if (std::get<PendingWrite>(from.front().request).is_abandoned()) {
      Waiter waiter = std::move(from.front());
      from.pop_front();
      Refuse(waiter, CallerHasGone());
      continue;
    }
    waiters_.splice(waiters_.end(), from, from.begin());
    ++admitted;
    is_due_ = true;
  }
  if (is_due_) context_.request_turn();
}

std::optional<Error> TxnLockWaiters::AuthorizeAgain(const Waiter& waiter) const {
  if (!waiter.waits_since.has_value()) return std::nullopt;
  return std::visit(
      [this](const auto& one) { return RefuseUnauthorized(context_.env.authorizer, one.request); },
      waiter.request);
}

// They go first, so that they precede the next lock in the log.
void TxnLockWaiters::ContinuePlain() {
  const auto is_free = [this](Waiter& waiter) {
    return waiter.kind == Kind::kPlain && FindHolder(waiter) == kv::kNoLockHolder;
  };
  for (Waiter& waiter : TakeWaiting(waiters_, is_free)) {
    if (const std::optional<Error> denial = AuthorizeAgain(waiter)) {
      Refuse(waiter, *denial);
    } else if (auto* const write = std::get_if<PendingWrite>(&waiter.request)) {
      context_.propose(std::move(*write));
    } else {
      context_.read_again(std::get<PendingRead>(std::move(waiter.request)));
    }
  }
}

std::vector<std::pair<TxnLockWaiters::Waiter, Error>> TxnLockWaiters::ContinueTransactions() {
  std::vector<std::pair<Waiter, Error>> refused;
  const auto refuse = [&](Place waiter, Error error) {
    refused.emplace_back(std::move(*waiter), std::move(error));
    waiters_.erase(waiter);
  };
  auto left = std::ranges::count_if(
      waiters_, [](const Waiter& one) { return one.kind != Kind::kPlain && !one.is_proposed; });
  // What the requests before the present one use.
  Footprint waiting;
  Footprint proposed;
  bool is_shard_blocked = false;
  size_t in_line = 0;
  size_t parts = context_.applied.txns.parts.size();
  size_t work = 0;
  has_too_many_parts_ = false;
  for (auto next = waiters_.begin(); left > 0 && work < kMaxKeysPerPass;) {
    const auto waiter = next++;
    if (waiter->kind != Kind::kPlain && !waiter->is_proposed) {
      --left;
      const bool is_free = FindHolder(*waiter) == kv::kNoLockHolder;
      // The hold waits for this transaction in other shards, so it must not wait here.
      const bool must_vote = waiter->kind == Kind::kPrepare && context_.applied.txns.hold;
      // While it waited for a stuck transaction, its keys in healthy shards would stay locked too.
      if ((must_vote && !is_free) ||
          (waiter->kind == Kind::kPrepare && ages_.IsStuck(waiter->holder))) {
        refuse(waiter, ages_.IsStuck(waiter->holder) ? LockIsStuck() : TxnConflict());
        continue;
      }
      const bool has_room = waiter->kind == Kind::kPrepare || parts < kMaxPartsToBegin;
      has_too_many_parts_ |= !has_room;
      const bool is_next = is_free && !is_shard_blocked && !waiting.Conflicts(waiter->keys) &&
                           (in_line < kMaxProposedInLine || !proposed.Conflicts(waiter->keys)) &&
                           has_room;
      if (const std::optional<Error> denial = is_next ? AuthorizeAgain(*waiter) : std::nullopt) {
        refuse(waiter, *denial);
        continue;
      }
      if (is_next || must_vote) Propose(waiter);
    }
    if (waiter->is_proposed) {
      ++parts;
      work += WorkFor(waiter->keys);
      if (proposed.Conflicts(waiter->keys)) ++in_line;
      proposed.Add(waiter->keys);
      continue;
    }
    NoteWaiting(*waiter);
    // A stuck transaction must not spread to the other keys of those that wait for it.
    if (ages_.IsStuck(waiter->holder)) continue;
    work += WorkFor(waiter->keys);
    waiting.Add(waiter->keys);
    is_shard_blocked |= waiter->blocks_shard;
  }
  return refused;
}

void TxnLockWaiters::Propose(Place waiter) {
  // A second copy of a prepare could lock its keys again after the transaction has ended.
  FLOTILLA_CHECK(waiter->kind != Kind::kPlain && !waiter->is_proposed);
  waiter->is_proposed = true;
  PendingWrite attempt =
      AttemptOf(std::get<PendingWrite>(waiter->request),
                lifetime_.Guard([this, waiter, proposed_at = context_.Now()](WriteReply reply) {
                  slowest_step_.Add(context_.Now() - proposed_at, context_.Now());
                  OnAnswer(waiter, std::move(reply));
                }));
  attempt.handles_locks = true;
  context_.propose(std::move(attempt));
}

void TxnLockWaiters::OnAnswer(Place waiter, WriteReply reply) {
  FLOTILLA_CHECK(waiter->is_proposed);
  is_due_ = true;
  context_.request_turn();
  if (reply.error.ok() && reply.result.code == kv::ResultCode::kLocked) {
    waiter->is_proposed = false;
    waiter->holder = kv::LockHolderOf(reply.result);
    waiter->met_at = context_.applied.index;
    earliest_ = std::min(earliest_.value_or(waiter->until), waiter->until);
    return;
  }
  NoteEndOfWait(*waiter);
  PendingWrite write = std::get<PendingWrite>(std::move(waiter->request));
  waiters_.erase(waiter);
  write.milestones = reply.milestones;
  write.Answer(std::move(reply));
}

template <typename Predicate>
std::list<TxnLockWaiters::Waiter> TxnLockWaiters::TakeWaiting(std::list<Waiter>& from,
                                                              Predicate matches) {
  std::list<Waiter> taken;
  for (auto next = from.begin(); next != from.end();) {
    const auto waiter = next++;
    if (waiter->is_proposed || !matches(*waiter)) continue;
    NoteEndOfWait(*waiter);
    taken.splice(taken.end(), from, waiter);
  }
  return taken;
}

void TxnLockWaiters::Refuse(Waiter& waiter, const Error& error) {
  std::visit([&error](auto& request) { request.Answer({.error = error}); }, waiter.request);
}

void TxnLockWaiters::Expire(MonoTime now) {
  if (!earliest_.has_value() || now < *earliest_) return;
  earliest_.reset();
  const auto has_expired = [&](const Waiter& one) {
    if (one.until > now) earliest_ = std::min(earliest_.value_or(one.until), one.until);
    return one.until <= now;
  };
  std::list<Waiter> expired = TakeWaiting(waiters_, has_expired);
  std::list<Waiter> unadmitted = TakeWaiting(backlog_, has_expired);
  unadmitted.splice(unadmitted.end(), TakeWaiting(late_, has_expired));
  is_due_ = true;
  for (Waiter& waiter : unadmitted)
    Refuse(waiter, Overloaded("the shard is behind with other transactions"));
  for (Waiter& waiter : expired) {
    Error error = waiter.kind == Kind::kPrepare ? TxnConflict() : LockedUntilDeadline();
    if (ages_.IsStuck(waiter.holder)) error.message = LockIsStuck().message;
    Refuse(waiter, error);
  }
}

void TxnLockWaiters::Fail(const Error& error) {
  waiters_.splice(waiters_.end(), backlog_);
  waiters_.splice(waiters_.end(), late_);
  for (Waiter& waiter : TakeWaiting(waiters_, [](const Waiter&) { return true; }))
    Refuse(waiter, error);
}

}  // namespace flotilla::node
