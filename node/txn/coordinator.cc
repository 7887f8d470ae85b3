#include "node/txn/coordinator.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/limit.h"
#include "kv/cluster_version.h"
#include "kv/sessions/fingerprint.h"
#include "kv/typed_results.h"
#include "node/api/errors.h"
#include "sharding/slot_cover.h"

namespace flotilla::node {

namespace {

// A transaction is aborted unless all shards have voted this long after it began. Shards that are
// known to be slow get longer.
FLOTILLA_LIMIT(Duration, kVotingLimit, 1s, 500ms);
// The other shards hear of an abort only if it is logged in this time. Otherwise they must ask.
FLOTILLA_LIMIT(Duration, kAbortLimit, 10s, 100ms);
// A prepare stops waiting for locks this long before the voting ends, so that its vote arrives in
// time.
FLOTILLA_LIMIT(Duration, kTimeToVote, 200ms, 20ms);
// A prepare that may be part of a deadlock waits this long for its locks.
FLOTILLA_LIMIT(Duration, kShortLockWait, 20ms, 1ms);

// Whatever has become of a prepare, the transaction is aborted. The error must not send its caller
// to that other shard.
Error FailureOfPrepare(Error error) {
  switch (error.reason) {
    case Reason::kTxnConflict:
    case Reason::kOverloaded:
    case Reason::kDiskFull:
    case Reason::kInvalidRequest:
      break;
    default:
      error = NoVote(error);
  }
  error.outcome = Outcome::kNotApplied;
  error.route.reset();
  return error;
}

// Encodes the answers to one commit as sessions store them.
struct AnswerEncoder {
  uint32_t cluster_version = 0;
  uint32_t keyspace = 0;

  std::string Encode(kv::CommandResult answer, const kv::TxnBody& body) const {
    if (cluster_version >= kv::kVersionWithCommandChecks) {
      answer.fingerprint = kv::FingerprintOf(keyspace, body);
    }
    return kv::EncodeResult(answer);
  }

  std::vector<kv::SessionAnswer> EncodeShares(const kv::CommandResult& answer,
                                              const kv::TxnBody& body,
                                              const std::vector<kv::WriteIdentity>& callers) const {
    const std::vector<uint32_t>& shares = *body.shares;
    std::vector<kv::CommandResult> results = DivideAnswer(answer, shares);
    std::vector<kv::SessionAnswer> answers;
    for (size_t i = 0, first = 0; i < results.size(); first += shares[i++]) {
      const auto& [session, sequence, acknowledged_below] = callers[i];
      if (!session.has_value()) continue;
      answers.push_back({kv::EncodeSessionToken(*session), sequence, acknowledged_below,
                         Encode(std::move(results[i]), body.Slice(first, shares[i]))});
    }
    return answers;
  }
};

}  // namespace

std::vector<kv::CommandResult> DivideAnswer(kv::CommandResult answer,
                                            const std::vector<uint32_t>& shares) {
  std::vector<kv::CommandResult> answers;
  if (answer.code != kv::ResultCode::kOk || !answer.conditions_held) return answers;
  auto next = std::make_move_iterator(answer.nested.begin());
  for (const uint32_t count : shares) {
    answers.push_back({.nested = std::vector(next, next + count), .conditions_held = true});
    next += count;
  }
  return answers;
}

void Coordinator::Run(PendingWrite write, kv::TxnBody body, bool has_session,
                      std::vector<kv::WriteIdentity> callers) {
  Begin(std::make_unique<Call>(
      Call{std::move(write), std::move(body), has_session, std::move(callers)}));
}

void Coordinator::Begin(std::unique_ptr<Call> call) {
  const Call& begun = *call;
  const sharding::SlotRange& slot_range = context_.applied.descriptor.slot_range;
  const std::vector<sharding::SlotRange> slots = begun.body.Slots();
  PendingWrite attempt = AttemptOf(
      begun.write, lifetime_.Guard([this, call = std::move(call)](WriteReply reply) mutable {
        OnBegun(std::move(call), std::move(reply));
      }));
  // Unless the shard splits first, such a transaction commits at once and takes no locks.
  if (slot_range.Contains(slots.back().last)) {
    FLOTILLA_CHECK_MSG(begun.callers.empty(), "a commit would bypass the sessions of its callers");
    attempt.priority = WritePriority::kPlain;
    return context_.propose(std::move(attempt));
  }
  waiters_.AddBegin(std::move(attempt), begun.body);
}

void Coordinator::OnBegun(std::unique_ptr<Call> call, WriteReply reply) {
  call->write.milestones = reply.milestones;
  if (!reply.error.ok() || reply.result.code != kv::ResultCode::kPrepared) {
    return call->write.Answer(std::move(reply));
  }
  call->write.milestones.locked = context_.Now();
  const kv::TxnId id = kv::VoteOf(reply.result).id;
  FLOTILLA_CHECK(id.home == reply.result.slot_range->first && !preparing_.contains(id));
  const kv::TxnBody& body = call->body;
  const MonoTime deadline = call->write.request.context.deadline;
  const Duration extra_time = kv::ExtraTimeForTxn(View(call->write.request.command).size());
  Attempt attempt{
      .call = std::move(call),
      .tally = kv::TxnTally(body, context_.applied.limits),
      .extra_time = extra_time,
      .give_up_at =
          std::min(deadline, context_.Now() + std::min(kVotingLimit + extra_time, kLongestVoting)),
      .unvoted = body.Slots(),
      .maybe_locked = {*reply.result.slot_range}};
  RemoveSlots(attempt.unvoted, *reply.result.slot_range);
  attempt.tally.Add(std::move(reply.result));
  const int64_t shards = std::ssize(context_.router.DivideByShard(attempt.unvoted));
  attempt.is_in_order = attempt.call->is_retry || shards == 1;
  const MonoTime now = context_.Now();
  const Duration needed = (attempt.is_in_order ? shards : 1) * finisher_.times().LockLimit(now);
  const Duration least = kVotingLimit + attempt.extra_time;
  attempt.voting_ends_at =
      std::min(deadline, now + std::min(std::max(needed, least), kLongestVoting));
  Prepare(id, preparing_.emplace(id, std::move(attempt)).first->second);
}

// A shard that has split votes for its first slots only, and the next round asks for the rest.
void Coordinator::Prepare(const kv::TxnId& id, Attempt& attempt) {
  std::vector<sharding::SlotRange> shards = context_.router.DivideByShard(attempt.unvoted);
  // If a large transaction is part of a deadlock, a small one loses less by giving way.
  Duration wait = kShortLockWait + attempt.extra_time / 8;
  FLOTILLA_CHECK(attempt.awaited == 0 && !shards.empty());
  if (attempt.is_in_order) {
    shards.resize(1);
    wait = std::max(wait, attempt.give_up_at - kTimeToVote - context_.Now());
  }
  attempt.awaited = shards.size();
  SendPrepares(id, std::move(shards), wait);
}

// Picking a shard's part out of a large transaction takes a while, so other work runs in between.
void Coordinator::SendPrepares(const kv::TxnId& id, std::vector<sharding::SlotRange> shards,
                               Duration wait) {
  // The last reply may end the attempt before its call returns.
  while (!shards.empty() && preparing_.contains(id)) {
    const Attempt& attempt = preparing_.at(id);
    const bool pauses = attempt.extra_time > Duration::zero();
    const sharding::SlotRange shard = shards.front();
    shards.erase(shards.begin());
    context_.SendPrepare(
        kv::PrepareTxn{.id = id,
                       .slots = shard,
                       .body = attempt.call->body.PartIn(shard),
                       .wait_ms = static_cast<uint32_t>(wait / std::chrono::milliseconds(1))},
        attempt.voting_ends_at, lifetime_.Guard([this, id, shard](WriteReply reply) {
          OnVote(id, shard, std::move(reply));
        }),
        attempt.call->write.request);
    if (!pauses) continue;
    return context_.env.executor.Post(lifetime_.Guard(
        [this, id, rest = std::move(shards), wait] { SendPrepares(id, rest, wait); }));
  }
}

void Coordinator::OnVote(const kv::TxnId& id, const sharding::SlotRange& asked, WriteReply reply) {
  const auto found = preparing_.find(id);
  if (found == preparing_.end()) return;
  Attempt& attempt = found->second;
  FLOTILLA_CHECK_GT(attempt.awaited, size_t{0});
  const bool is_prepared = reply.error.ok() && reply.result.code == kv::ResultCode::kPrepared;
  if (is_prepared) {
    FLOTILLA_CHECK(kv::VoteOf(reply.result).id == id);
    FLOTILLA_CHECK(reply.result.slot_range->first == asked.first);
    attempt.maybe_locked.push_back(*reply.result.slot_range);
    RemoveSlots(attempt.unvoted, *reply.result.slot_range);
  } else if (reply.error.ok() && !kv::IsRecorded(reply.result.code)) {
    reply.error = InvalidRequest(absl::InvalidArgumentError("a shard has refused its part"));
  }
  if (reply.error.ok()) {
    attempt.tally.Add(std::move(reply.result));
  } else {
    // Only the owner of its first slot can have prepared it.
    if (reply.error.reason != Reason::kTxnConflict) {
      attempt.maybe_locked.push_back({asked.first, asked.first});
    }
    attempt.failure = FailureOfPrepare(std::move(reply.error));
  }
  if (--attempt.awaited > 0) return;
  if (!attempt.unvoted.empty() && !attempt.failure.has_value() && !attempt.tally.is_settled()) {
    return Prepare(id, attempt);
  }
  Decide(id, std::move(preparing_.extract(found).mapped()));
}

void Coordinator::Decide(const kv::TxnId& id, Attempt attempt) {
  std::vector<sharding::SlotRange>& locked = attempt.maybe_locked;
  std::ranges::sort(locked, {}, &sharding::SlotRange::first);
  const auto give_up = [&](Error why) {
    finisher_.Decide({.id = id}, std::move(locked), context_.Now() + kAbortLimit, nullptr);
    RetryOrFail(std::move(attempt.call), std::move(why));
  };
  if (attempt.failure.has_value() && !attempt.tally.is_settled()) return give_up(*attempt.failure);
  auto [answer, prepares] = std::move(attempt.tally).Decide();
  const bool is_unanimous = attempt.unvoted.empty() && !attempt.failure.has_value();
  FLOTILLA_CHECK_MSG(prepares.empty() || is_unanimous, "a commit lacks the vote of a shard");
  FLOTILLA_CHECK(prepares.empty() ||
                 (answer.code == kv::ResultCode::kOk && answer.conditions_held));
  // Only a session needs the answer in the log, where the values of a read would fill the disk.
  const Call& asked = *attempt.call;
  const AnswerEncoder encoder{context_.cluster_version,
                              kv::KeyspaceOf(View(asked.write.request.command))};
  kv::DecideTxn decide{
      id, asked.has_session ? encoder.Encode(answer, asked.body) : kv::EncodeResult({}),
      std::move(prepares)};
  size_t bytes = decide.answer.size();
  if (!asked.callers.empty()) {
    decide.shared_answers = encoder.EncodeShares(answer, asked.body, asked.callers);
    for (const kv::SessionAnswer& one : decide.shared_answers) bytes += one.result.size();
  }
  // A batch of deletes has a few bytes of answer for each key, and must always pass.
  constexpr size_t kBytesPerSmallResult = 32;
  if (bytes > kBytesPerSmallResult * answer.nested.size()) {
    if (const auto refusal = context_.take_room(bytes)) return give_up(*refusal);
  }
  attempt.call->write.milestones.voted = context_.Now();
  const MonoTime deadline = attempt.call->write.request.context.deadline;
  finisher_.Decide(std::move(decide), std::move(locked), deadline,
                   lifetime_.Guard([this, call = std::move(attempt.call),
                                    stored = std::move(answer)](WriteReply reply) mutable {
                     OnDecided(std::move(call), std::move(stored), std::move(reply));
                   }));
}

void Coordinator::OnDecided(std::unique_ptr<Call> call, kv::CommandResult answer,
                            WriteReply reply) {
  if (!reply.error.ok()) return call->write.Answer(std::move(reply));
  const auto decided = kv::DecideTxnResult::From(reply.result);
  // The session has refused the answer, or the record was aborted. Another BeginTxn tells which.
  if (!decided.is_answer_accepted) return RetryOrFail(std::move(call), TxnConflict());
  if (decided.is_committed())
    context_.metrics.txns_committed.Add(call->body.shares ? call->body.shares->size() : 1);
  call->write.Answer({.error = {}, .result = std::move(answer)});
}

void Coordinator::RetryOrFail(std::unique_ptr<Call> call, Error error) {
  const bool is_conflict = error.reason == Reason::kTxnConflict;
  (is_conflict ? context_.metrics.txn_conflicts : context_.metrics.txns_aborted).Add();
  const bool is_lasting = error.retry_after > Duration::zero();
  if (!is_conflict || is_lasting || call->is_retry || !context_.IsLeader()) {
    return call->write.Answer({.error = std::move(error), .result = {}});
  }
  call->is_retry = true;
  Begin(std::move(call));
}

void Coordinator::Fail(const Error& error) {
  for (auto& [id, attempt] : std::exchange(preparing_, {})) {
    context_.metrics.txns_aborted.Add();
    attempt.call->write.Answer({.error = error, .result = {}});
  }
}

}  // namespace flotilla::node
