#include "node/txn/hold_keeper.h"

#include <algorithm>
#include <chrono>
#include <memory>
#include <utility>

#include "base/limit.h"
#include "kv/lock_table.h"
#include "kv/typed_results.h"
#include "node/api/errors.h"

namespace flotilla::node {

namespace {

// Only the leader that took a hold knew its limit. It may have handed over because its disk is
// slow.
FLOTILLA_LIMIT(Duration, kInheritedHoldLimit, 2s, 50ms);

Error HoldHasEnded() {
  return Overloaded("the transactions in its range did not finish within the time of a hold");
}

}  // namespace

void HoldKeeper::Take(PendingWrite write, kv::HoldRanges hold) {
  const kv::Hold wanted{.clock_ms = context_.applied.expiry.clock_ms,
                        .ranges = std::move(hold.ranges)};
  const Duration time_left = write.request.context.deadline - context_.Now();
  limit_ = std::max(kUsualHoldLimit, time_left / kStepLimitPerHoldLimit);
  if (ages_.IsStuck(kv::LockTable(context_.applied).FindOlderThan(wanted), limit_)) {
    return write.Answer({.error = LockIsStuck()});
  }
  PendingWrite attempt = AttemptOf(write, nullptr);
  attempt.done = lifetime_.Guard([this, held = std::move(write)](WriteReply reply) mutable {
    if (!reply.error.ok()) return held.Answer(std::move(reply));
    Fail(HoldHasEnded());
    draining_ = {std::move(held), std::move(reply)};
  });
  context_.propose(std::move(attempt));
}

void HoldKeeper::Check() {
  if (draining_.has_value()) AnswerWhenDrained();
  if (context_.applied.txns.hold != nullptr) EndLapsedHold();
}

void HoldKeeper::AnswerWhenDrained() {
  const std::shared_ptr<const kv::Hold>& hold = context_.applied.txns.hold;
  const uint64_t taken = kv::HoldRangesResult::From(draining_->reply.result).hold_index;
  if (hold == nullptr || hold->index != taken) return Fail(HoldHasEnded());
  if (kv::LockTable(context_.applied).FindOlderThan(*hold) == kv::kNoLockHolder) {
    Draining drained = *std::exchange(draining_, std::nullopt);
    drained.write.Answer(std::move(drained.reply));
  } else if (draining_->write.request.context.deadline <= context_.Now()) {
    Fail(HoldHasEnded());
  }
}

void HoldKeeper::EndLapsedHold() {
  const kv::Hold& hold = *context_.applied.txns.hold;
  const sharding::ShardDescriptor& shard = context_.applied.descriptor;
  const MonoTime now = context_.Now();
  if (std::exchange(seen_index_, hold.index) != hold.index) seen_at_ = now;
  const Duration limit = hold.term == context_.leader_term().value() ? limit_ : kInheritedHoldLimit;
  const bool has_lapsed = hold.shard_version != shard.version || now >= seen_at_ + limit;
  if (!has_lapsed || std::exchange(is_ending_, true)) return;
  context_.ProposeStep(kv::ReleaseHold{.slot = shard.slot_range.first, .hold_index = hold.index},
                       now + std::chrono::seconds(1),
                       lifetime_.Guard([this](const WriteReply&) { is_ending_ = false; }));
}

void HoldKeeper::Fail(const Error& error) {
  if (!draining_.has_value()) return;
  std::exchange(draining_, std::nullopt)->write.Answer({.error = error, .result = {}});
}

}  // namespace flotilla::node
