#include "kv/apply/txn_steps.h"

#include <algorithm>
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
  std::vector<sharding::Arc> slots = begin.body.Slots();
  const sharding::Slot home = slots.front().first;
  if (scope.arc.Contains(slots.back().last)) return CommitAtOnce(begin.body, scope);
  if (applied_.StandsAtSplit()) return Refusal(ResultCode::kShardChanging);
  if (applied_.txns.records.size() >= kMaxRecords &&
      !HasRoomAmong(applied_.txns.records, scope.user, {kMaxRecords, Usage::kUnlimited})) {
    return Refusal(ResultCode::kTooManyLocks);
  }
  const sharding::Arc own{home, scope.arc.last};
  FLOTILLA_ASSIGN_OR_RETURN(CommandResult result, Prepare({.home = home}, begin.body, own, scope));
  if (result.code != ResultCode::kPrepared) return result;
  TxnRecord record{.id = result.votes.front().id, .slots = std::move(slots)};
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
  const sharding::Arc own{prepare.slots.first, std::min(prepare.slots.last, scope.arc.last)};
  return Prepare(prepare.id, prepare.body, own, scope);
}

void TxnSteps::EndReservation(const TxnBody& body, PendingRows& rows) {
  if (!body.reservation.has_value()) return;
  if (const auto part = applied_.txns.FindPart(*body.reservation)) rows_.RemovePart(*part, rows);
}

absl::StatusOr<CommandResult> TxnSteps::Prepare(TxnId id, const TxnBody& body,
                                                const sharding::Arc& slots,
                                                const CommandScope& scope) {
  if (!HasRoomAmong(applied_.txns.parts, scope.user, {kMaxParts, kMaxBytes})) {
    return Refusal(ResultCode::kTooManyLocks);
  }
  FLOTILLA_ASSIGN_OR_RETURN(PreparedPart prepared, PreparePart(body.PartIn(slots), slots, scope));
  if (prepared.result.code != ResultCode::kPrepared) return std::move(prepared.result);
  TxnPart& part = prepared.part;
  part.number = ++scope.revision;
  part.user = scope.user;
  if (id.number == 0) id.number = part.number;
  part.id = id;
  part.prepared = {slots, Here()};
  rows_.AddPart(std::move(part), prepared.intents, scope.rows);
  prepared.result.votes.front().id = id;
  prepared.result.votes.front().position = Here();
  return std::move(prepared.result);
}

absl::StatusOr<CommandResult> TxnSteps::Run(const DecideTxn& decide, const CommandScope& scope) {
  const std::shared_ptr<const TxnRecord> found = applied_.txns.FindRecord(decide.id);
  CommandResult result{.arc = scope.arc};
  if (found == nullptr) {
    result.code = ResultCode::kNotFound;
    return result;
  }
  if (found->is_committed()) {
    result.votes = {{.id = decide.id, .position = found->decision}};
    return result;
  }
  if (!decide.answer.empty()) {
    FLOTILLA_ASSIGN_OR_RETURN(result.conditions_held, StoreAnswer(*found, decide.answer, scope));
  }
  if (!result.conditions_held || decide.prepares.empty()) {
    FLOTILLA_RETURN_IF_ERROR(Settle(decide.id, LogPosition(), scope));
    rows_.RemoveRecord(decide.id, scope.rows);
    return result;
  }
  TxnRecord record = *found;
  record.decision = Here();
  record.prepares = decide.prepares;
  FLOTILLA_RETURN_IF_ERROR(Settle(decide.id, record.PrepareOf(decide.id.home), scope));
  rows_.PutRecord(std::move(record), scope.rows);
  result.votes = {{.id = decide.id, .position = Here()}};
  return result;
}

absl::StatusOr<bool> TxnSteps::StoreAnswer(const TxnRecord& record, const std::string& answer,
                                           const CommandScope& scope) {
  if (record.session_token.empty()) return true;
  const absl::StatusOr<SessionToken> token = DecodeSessionToken(record.session_token);
  if (!token.ok()) return absl::DataLossError("the record of a transaction is malformed");
  Session* const session = sessions_.Use(*token, position_, /*acknowledged_below=*/0, scope.rows);
  // A call and its retry may both be pending, and only one of them may take effect.
  if (session == nullptr || sessions_.HoldsAnswer({*token, record.sequence}) ||
      record.sequence < session->acknowledged_below()) {
    return false;
  }
  const bool is_oldest = record.sequence == session->acknowledged_below();
  const absl::StatusOr<CommandResult> decoded = DecodeResult(answer);
  if (!decoded.ok() || !sessions_.HasRoom(*session, /*ignores_bytes=*/is_oldest)) return false;
  sessions_.Record(session, record.sequence, *decoded);
  return true;
}

absl::StatusOr<CommandResult> TxnSteps::Run(const FinishTxn& finish, const CommandScope& scope) {
  FLOTILLA_RETURN_IF_ERROR(Settle(finish.id, finish.prepare, scope));
  return CommandResult{.arc = scope.arc, .votes = {{.id = finish.id, .position = Here()}}};
}

absl::StatusOr<CommandResult> TxnSteps::Run(const RecordIntents& record,
                                            const CommandScope& scope) {
  const std::shared_ptr<const TxnPart> found = applied_.txns.FindPart(record.id);
  if (found == nullptr || found->is_recorded()) return CommandResult();
  TxnPart part = *found;
  part.recorded_after = scope.revision;
  FLOTILLA_RETURN_IF_ERROR(RecordChangesOf(part, scope));
  part.recorded_through = scope.revision;
  FLOTILLA_RETURN_IF_ERROR(SetOutcomeOfChanges(scope, part, Change::Outcome::kUndecided));
  rows_.ReplacePart(std::move(part), scope.rows);
  return CommandResult();
}

absl::Status TxnSteps::Settle(const TxnId& id, const LogPosition& prepare,
                              const CommandScope& scope) {
  const std::shared_ptr<const TxnPart> part = applied_.txns.FindPart(id);
  if (part == nullptr) return absl::OkStatus();
  if (part->prepared.position == prepare) FLOTILLA_RETURN_IF_ERROR(ApplyIntents(*part, scope));
  const Change::Outcome outcome =
      prepare == part->prepared.position ? Change::Outcome::kCommitted : Change::Outcome::kAborted;
  FLOTILLA_RETURN_IF_ERROR(SetOutcomeOfChanges(scope, *part, outcome));
  if (const KeptRanges* const ranges = scope.recording.ranges; ranges != nullptr) {
    FLOTILLA_RETURN_IF_ERROR(ranges->SetOutcomeOfSaved(scope, *part, outcome));
  }
  rows_.RemovePart(*part, scope.rows);
  return absl::OkStatus();
}

CommandResult TxnSteps::Run(const ForgetTxns& forget, const CommandScope& scope) {
  for (const TxnId& id : forget.ids) {
    const std::shared_ptr<const TxnRecord> record = applied_.txns.FindRecord(id);
    if (record != nullptr && (record->is_committed() || !scope.arc.Contains(id.home))) {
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
  return {.version = applied_.index.value(), .arc = scope.arc};
}

CommandResult TxnSteps::Run(const ReleaseHold& release, const CommandScope&) {
  const std::shared_ptr<const Hold> hold = applied_.txns.hold;
  if (hold == nullptr || hold->index != release.hold_index || has_released_) return {};
  has_released_ = true;
  const bool has_lasted = hold->shard_version == applied_.descriptor.version &&
                          LockTable(applied_).FindOlderThan(*hold) == kNoLockHolder;
  if (has_lasted && !release.views.empty()) {
    ViewToPin view{.views = release.views, .as_of = applied_};
    view.as_of.txns = {};
    // Nobody has seen the keys expire whose deadlines have passed under the hold.
    view.as_of.expiry.clock_ms = hold->clock_ms;
    view_to_pin_ = std::make_shared<const ViewToPin>(std::move(view));
  }
  return {.conditions_held = has_lasted};
}

std::shared_ptr<const ViewToPin> TxnSteps::EndEntry(PendingRows& rows) {
  if (std::exchange(has_released_, false)) rows_.RemoveHold(rows);
  return std::exchange(view_to_pin_, nullptr);
}

}  // namespace flotilla::kv
