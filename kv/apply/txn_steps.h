// Applies the steps of transactions across shards and of snapshot reads. Their definitions say what
// each does (kv/commands/txn_operations.h, snapshot_read_operations.h). The state machine owns this
// object. An error means a damaged engine.
#ifndef FLOTILLA_KV_APPLY_TXN_STEPS_H_
#define FLOTILLA_KV_APPLY_TXN_STEPS_H_

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "absl/status/status.h"
#include "absl/status/statusor.h"
#include "base/limit.h"
#include "kv/applied_state.h"
#include "kv/command.h"
#include "kv/result.h"
#include "kv/rows/command_scope.h"
#include "kv/rows/txn_rows.h"
#include "kv/sessions/sessions.h"
#include "kv/state_machine.h"

namespace flotilla::kv {

template <typename T>
concept TxnStep =
    std::same_as<T, PrepareTxn> || std::same_as<T, DecideTxn> || std::same_as<T, FinishTxn> ||
    std::same_as<T, ForgetTxns> || std::same_as<T, HoldRanges> || std::same_as<T, ReleaseHold> ||
    std::same_as<T, RecordIntents>;

class TxnSteps {
 public:
  // What a shard may hold. The numbers are part of the log's meaning.
  FLOTILLA_LIMIT(size_t, kMaxParts, 1024, 4);
  FLOTILLA_LIMIT(size_t, kMaxRecords, 4096, 4);
  FLOTILLA_LIMIT(uint64_t, kMaxBytes, 16 << 20, 4 << 10);

  TxnSteps(AppliedState& applied, Sessions& sessions)
      : applied_(applied), sessions_(sessions), rows_(applied.txns) {}

  // The caller has checked the session, and that the shard owns the home slot.
  absl::StatusOr<CommandResult> Begin(const BeginTxn& begin, const WriteIdentity& identity,
                                      const CommandScope& scope);

  // `position` is that of the command in its entry.
  template <TxnStep T>
  absl::StatusOr<CommandResult> Apply(const T& step, const CommandScope& scope, uint32_t position) {
    if constexpr (AddressesSlot<T>) {
      if (!scope.slot_range.Contains(step.AddressedSlot())) return Refusal(ResultCode::kWrongShard);
    }
    // The child is copied at the end of this entry, and must get what the split has left it.
    if (applied_.StandsAtSplit()) return Refusal(ResultCode::kShardChanging);
    position_ = position;
    return Run(step, scope);
  }

  // Ends a hold that the entry has released. Returns the view that is to be pinned, or null.
  std::shared_ptr<const ViewToPin> EndEntry(PendingRows& rows);
  void EndBatch(PendingRows& rows) { rows_.EndBatch(rows); }

 private:
  static CommandResult Refusal(ResultCode code) { return {.code = code}; }

  absl::StatusOr<CommandResult> Run(const PrepareTxn& prepare, const CommandScope& scope);
  absl::StatusOr<CommandResult> Run(const DecideTxn& decide, const CommandScope& scope);
  absl::StatusOr<CommandResult> Run(const FinishTxn& finish, const CommandScope& scope);
  absl::StatusOr<CommandResult> Run(const RecordIntents& record, const CommandScope& scope);
  CommandResult Run(const ForgetTxns& forget, const CommandScope& scope);
  CommandResult Run(const HoldRanges& hold, const CommandScope& scope);
  CommandResult Run(const ReleaseHold& release, const CommandScope& scope);

  // The reservation ends even if the command is then refused, so that it never waits while it keeps
  // others waiting.
  void EndReservation(const TxnBody& body, PendingRows& rows);
  // Prepares the body's keys in `slots`. An id without a number gets that of the new part.
  absl::StatusOr<CommandResult> Prepare(TxnId id, const TxnBody& body,
                                        const sharding::SlotRange& slots,
                                        const CommandScope& scope);
  // Unlocks the transaction's part, and applies its intents if they come from `prepare`.
  absl::Status Settle(const TxnId& id, const LogPosition& prepare, const CommandScope& scope);
  // Stores all or none. Returns whether their sessions have accepted them.
  absl::StatusOr<bool> StoreAnswers(std::span<const SessionAnswer> answers, std::string_view user,
                                    const CommandScope& scope);
  LogPosition Here() const { return {applied_.descriptor.shard, applied_.index.value()}; }

  AppliedState& applied_;
  Sessions& sessions_;
  TxnRows rows_;
  uint32_t position_ = 0;  // of the step that is being applied
  // These describe the entry that is being applied.
  bool has_released_ = false;
  std::shared_ptr<const ViewToPin> view_to_pin_;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_APPLY_TXN_STEPS_H_
