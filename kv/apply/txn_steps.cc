#include "kv/apply/txn_steps.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/fair_share.h"
#include "base/status_macros.h"
#include "kv/apply/intents.h"
#include "kv/apply/txn_parts.h"
#include "kv/lock_table.h"
#include "kv/rows/change_log.h"
#include "kv/rows/kept_ranges.h"
#include "kv/rows/rows.h"
#include "kv/typed_results.h"

namespace flotilla::kv {

namespace {

// `held` has the parts or the records of a shard.
bool HasRoomAmong(const auto& held, std::string_view user, const Usage& limit) {
  Usage own;
  Usage total;
  for (const auto& one : held) {
    Usage usage{.count = 1};
    if constexpr (requires { one->bytes; }) usage.bytes = one->bytes;
    total += usage;
    if (one->user == user) own += usage;
  }
  return HasRoomFor(own, total, limit);
}

}  // namespace

absl::StatusOr<CommandResult> TxnSteps::Begin(const BeginTxn& begin, const WriteIdentity& identity,
                                              const CommandScope& scope) {
  if (begin.body.reservation.has_value() && applied_.StandsAtSplit()) {
    return Refusal(ResultCode::kShardChanging);
  }
  EndReservation(begin.body, scope.rows);
  std::vector<sharding::SlotRange> slots = begin.body.Slots();
  FLOTILLA_CHECK(!slots.empty() && scope.slot_range.Contains(slots.front().first));
  const sharding::Slot home = slots.front().first;
  if (scope.slot_range.Contains(slots.back().last)) return CommitAtOnce(begin.body, scope);
  if (applied_.StandsAtSplit()) return Refusal(ResultCode::kShardChanging);
  if (applied_.txns.records.size() >= kMaxRecords &&
      !HasRoomAmong(applied_.txns.records, scope.user, {kMaxRecords, Usage::kUnlimited})) {
    return Refusal(ResultCode::kTooManyLocks);
  }
  const sharding::SlotRange own{home, scope.slot_range.last};
  FLOTILLA_ASSIGN_OR_RETURN(CommandResult result, Prepare({.home = home}, begin.body, own, scope));
  if (result.code != ResultCode::kPrepared) return result;
  TxnRecord record{.id = VoteOf(result).id, .slots = std::move(slots)};
  const auto& records = applied_.txns.records;
  FLOTILLA_CHECK_MSG(records.empty() || records.back()->id.number < record.id.number,
                     "the number of a transaction is used again");
  record.user = scope.user;
  if (identity.session.has_value()) {
    record.session_token = EncodeSessionToken(*identity.session);
    record.sequence = identity.sequence;
  }
  rows_.PutRecord(std::move(record), scope.rows);
  return result;
}

absl::StatusOr<CommandResult> TxnSteps::Run(const PrepareTxn& prepare, const CommandScope& scope) {
  if (scope.budget.IsSpent()) return Refusal(ResultCode::kEntryFull);
  // A second copy of the command must not prepare or count a slot again.
  if (applied_.restore.running || applied_.txns.FindPart(prepare.id) != nullptr) {
    return Refusal(ResultCode::kShardChanging);
  }
  EndReservation(prepare.body, scope.rows);
  const sharding::SlotRange own{prepare.slots.first,
                                std::min(prepare.slots.last, scope.slot_range.last)};
  return Prepare(prepare.id, prepare.body, own, scope);
}

void TxnSteps::EndReservation(const TxnBody& body, PendingRows& rows) {
  if (!body.reservation.has_value()) return;
  if (const auto part = applied_.txns.FindPart(*body.reservation)) rows_.RemovePart(*part, rows);
}

absl::StatusOr<CommandResult> TxnSteps::Prepare(TxnId id, const TxnBody& body,
                                                const sharding::SlotRange& slots,
                                                const CommandScope& scope) {
  FLOTILLA_CHECK(scope.slot_range.Contains(slots.first) && slots.last <= scope.slot_range.last);
  FLOTILLA_CHECK(!applied_.StandsAtSplit());
  if (!HasRoomAmong(applied_.txns.parts, scope.user, {kMaxParts, kMaxBytes})) {
    return Refusal(ResultCode::kTooManyLocks);
  }
  FLOTILLA_ASSIGN_OR_RETURN(PreparedPart prepared, PreparePart(body.PartIn(slots), slots, scope));
  if (prepared.result.code != ResultCode::kPrepared) return std::move(prepared.result);
  TxnPart& part = prepared.part;
  part.number = ++scope.revision;
  part.user = scope.user;
  part.keyspace = scope.keyspace;
  if (id.number == 0) id.number = part.number;
  part.id = id;
  part.prepared = {slots, Here()};
  rows_.AddPart(std::move(part), std::move(prepared.intents));
  prepared.result.votes.front().id = id;
  prepared.result.votes.front().position = Here();
  return std::move(prepared.result);
}

absl::StatusOr<CommandResult> TxnSteps::Run(const DecideTxn& decide, const CommandScope& scope) {
  const std::shared_ptr<const TxnRecord> found = applied_.txns.FindRecord(decide.id);
  if (found == nullptr)
    return CommandResult{.code = ResultCode::kNotFound, .slot_range = scope.slot_range};
  DecideTxnResult result{.commit = found->decision, .finished_slots = scope.slot_range};
  if (found->is_committed()) return result.ToResult(decide.id);
  if (!decide.answer.empty()) {
    const SessionAnswer own{found->session_token, found->sequence, 0, decide.answer};
    const std::span<const SessionAnswer> answers =
        own.session_token.empty() ? std::span(decide.shared_answers) : std::span(&own, 1);
    FLOTILLA_ASSIGN_OR_RETURN(result.is_answer_accepted, StoreAnswers(answers, found->user, scope));
  }
  if (!result.is_answer_accepted || decide.prepares.empty()) {
    FLOTILLA_RETURN_IF_ERROR(Settle(decide.id, LogPosition(), scope));
    rows_.RemoveRecord(decide.id, scope.rows);
    return result.ToResult(decide.id);
  }
  TxnRecord record = *found;
  record.decision = Here();
  record.prepares = decide.prepares;
  FLOTILLA_RETURN_IF_ERROR(Settle(decide.id, record.PrepareOf(decide.id.home), scope));
  rows_.PutRecord(std::move(record), scope.rows);
  result.commit = Here();
  return result.ToResult(decide.id);
}

absl::StatusOr<bool> TxnSteps::StoreAnswers(std::span<const SessionAnswer> answers,
                                            std::string_view user, const CommandScope& scope) {
  struct Call {
    WriteIdentity identity;
    CommandResult result;
    Session* session = nullptr;
  };
  // A restarted replica takes the sessions of one command to be used in the order of their rows.
  std::map<std::pair<std::string, uint64_t>, Call> calls;
  for (const SessionAnswer& answer : answers) {
    const absl::StatusOr<SessionToken> token = DecodeSessionToken(answer.session_token);
    if (!token.ok()) return absl::DataLossError("the session of a transaction is malformed");
    absl::StatusOr<CommandResult> result = DecodeResult(answer.result);
    if (!result.ok()) return false;
    calls[{SessionRowKey(*token, LogIndex()), answer.sequence}] = {
        {*token, answer.sequence, answer.acknowledged_below}, *std::move(result)};
  }
  // A call and its retry may both be pending, and only one of them may take effect.
  if (calls.size() < answers.size()) return false;
  // A shared commit may be a session's first write here. Registering it may evict another, so the
  // pointers are taken afterwards.
  for (const auto& [place, call] : calls) {
    sessions_.UseOrOpen(*call.identity.session, position_, /*acknowledged_below=*/0, scope.rows,
                        user);
  }
  for (auto& [place, call] : calls) {
    call.session = sessions_.Use(*call.identity.session, position_,
                                 call.identity.acknowledged_below, scope.rows);
  }
  size_t earlier = 0;  // calls of the same session
  for (const Session* last = nullptr; const auto& [place, call] : calls) {
    if (call.session == nullptr || sessions_.HoldsAnswer(call.identity)) return false;
    if (call.identity.sequence < call.session->acknowledged_below()) return false;
    earlier = std::exchange(last, call.session) == call.session ? earlier + 1 : 0;
    const bool is_oldest = call.identity.sequence == call.session->acknowledged_below();
    if (!sessions_.HasRoom(*call.session, /*ignores_bytes=*/is_oldest, earlier)) return false;
  }
  for (auto& [place, call] : calls)
    sessions_.Record(call.session, call.identity.sequence, call.result);
  return true;
}

absl::StatusOr<CommandResult> TxnSteps::Run(const FinishTxn& finish, const CommandScope& scope) {
  FLOTILLA_RETURN_IF_ERROR(Settle(finish.id, finish.prepare, scope));
  return FinishTxnResult{finish.id, Here(), scope.slot_range}.ToResult();
}

absl::StatusOr<CommandResult> TxnSteps::Run(const RecordIntents& record,
                                            const CommandScope& scope) {
  const std::shared_ptr<const TxnPart> found = applied_.txns.FindPart(record.id);
  if (found == nullptr || !found->MayBeRecorded()) return CommandResult();
  TxnPart part = *found;
  part.recorded_after = scope.revision;
  FLOTILLA_RETURN_IF_ERROR(RecordChangesOf(part, rows_, scope));
  part.recorded_through = scope.revision;
  FLOTILLA_RETURN_IF_ERROR(SetOutcomeOfChanges(scope, part, Change::Outcome::kUndecided));
  rows_.ReplacePart(std::move(part), scope.rows);
  return CommandResult();
}

absl::Status TxnSteps::Settle(const TxnId& id, const LogPosition& prepare,
                              const CommandScope& scope) {
  const std::shared_ptr<const TxnPart> part = applied_.txns.FindPart(id);
  if (part == nullptr) return absl::OkStatus();
  FLOTILLA_CHECK_MSG(!part->prepared.position.is_none(), "an abort would apply the intents");
  if (part->prepared.position == prepare)
    FLOTILLA_RETURN_IF_ERROR(ApplyIntents(*part, rows_, scope.InKeyspace(part->keyspace)));
  const Change::Outcome outcome =
      prepare == part->prepared.position ? Change::Outcome::kCommitted : Change::Outcome::kAborted;
  FLOTILLA_RETURN_IF_ERROR(SetOutcomeOfChanges(scope, *part, outcome));
  if (const KeptRanges* const ranges = scope.recording.ranges; ranges != nullptr) {
    FLOTILLA_RETURN_IF_ERROR(ranges->SetOutcomeOfSaved(scope, *part, outcome));
  }
  rows_.RemovePart(*part, scope.rows);
  FLOTILLA_DCHECK(applied_.txns.FindPart(id) == nullptr);
  return absl::OkStatus();
}

CommandResult TxnSteps::Run(const ForgetTxns& forget, const CommandScope& scope) {
  for (const TxnId& id : forget.ids) {
    const std::shared_ptr<const TxnRecord> record = applied_.txns.FindRecord(id);
    if (record != nullptr && (record->is_committed() || !scope.slot_range.Contains(id.home))) {
      rows_.RemoveRecord(id, scope.rows);
    }
  }
  return {};
}

CommandResult TxnSteps::Run(const HoldRanges& hold, const CommandScope& scope) {
  // Its index identifies a hold, and a released one must last until the end of the entry.
  const bool has_held = applied_.txns.hold && applied_.txns.hold->index == applied_.index.value();
  if (has_held || has_released_ || applied_.restore.running) {
    return Refusal(ResultCode::kShardChanging);
  }
  rows_.PutHold({.index = applied_.index.value(),
                 .term = applied_.term.value(),
                 .shard_version = applied_.descriptor.version,
                 .clock_ms = applied_.expiry.clock_ms,
                 .ranges = hold.ranges},
                scope.rows);
  return HoldRangesResult{applied_.index.value(), scope.slot_range}.ToResult();
}

CommandResult TxnSteps::Run(const ReleaseHold& release, const CommandScope&) {
  const std::shared_ptr<const Hold> hold = applied_.txns.hold;
  if (hold == nullptr || hold->index != release.hold_index || has_released_) return {};
  has_released_ = true;
  const bool has_lasted = hold->shard_version == applied_.descriptor.version &&
                          LockTable(applied_).FindOlderThan(*hold) == kNoLockHolder;
  if (has_lasted && !release.views.empty()) {
    FLOTILLA_CHECK_MSG(view_to_pin_ == nullptr, "one entry releases two holds");
    ViewToPin view{.views = release.views, .as_of = applied_};
    view.as_of.txns = {};
    // Nobody has seen the keys expire whose deadlines have passed under the hold.
    view.as_of.expiry.clock_ms = hold->clock_ms;
    view_to_pin_ = std::make_shared<const ViewToPin>(std::move(view));
  }
  return ReleaseHoldResult{has_lasted}.ToResult();
}

std::shared_ptr<const ViewToPin> TxnSteps::EndEntry(PendingRows& rows) {
  if (std::exchange(has_released_, false)) rows_.RemoveHold(rows);
  return std::exchange(view_to_pin_, nullptr);
}

}  // namespace flotilla::kv
