// The results of the operations and reads whose answer is not a row, a version or a count.
//
// CommandResult and ReadResult are what sessions store and nodes send, and their formats are fixed.
// These results travel in fields that are named for something else. Only this file knows in which:
// ToResult or AddTo fills them in, and From reads them. For a request that has failed, From gives
// nullopt or the defaults.
#ifndef FLOTILLA_KV_TYPED_RESULTS_H_
#define FLOTILLA_KV_TYPED_RESULTS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/ids.h"
#include "kv/commands/lease_operations.h"
#include "kv/commands/txn_ids.h"
#include "kv/read.h"
#include "kv/result.h"
#include "kv/row.h"
#include "kv/txn_state.h"
#include "sharding/slot.h"

namespace flotilla::kv {

// The result of any command that has met a lock.
inline CommandResult LockedBy(LockHolder holder) {
  return {.code = ResultCode::kLocked, .version = holder};
}
inline LockHolder LockHolderOf(const CommandResult& result) {
  FLOTILLA_CHECK(result.code == ResultCode::kLocked && result.version != kNoLockHolder);
  return result.version;
}

struct GrantLeaseResult {
  LeaseId lease;

  static std::optional<GrantLeaseResult> From(const CommandResult& result) {
    if (result.code != ResultCode::kOk || !result.slot_range.has_value()) return std::nullopt;
    return GrantLeaseResult{{result.slot_range->first, result.version}};
  }
  CommandResult ToResult() const {
    return {.version = lease.number, .slot_range = sharding::SlotRange{lease.slot, lease.slot}};
  }
};

struct RenewLeaseResult {
  uint64_t ttl_ms = 0;

  static RenewLeaseResult From(const CommandResult& result) { return {result.version}; }
  CommandResult ToResult() const { return {.version = ttl_ms}; }
};

struct LockResult {
  ResultCode code = ResultCode::kOk;
  uint64_t fencing_token = 0;  // the key's created_version; 0: the key is absent
  // A refusal has the row that is in the way, and the user of that row's lease.
  std::optional<Row> holder{};
  std::optional<std::string> holder_user{};
  uint64_t queued_us = 0;  // the request's wait at the leader; 0: it is not known

  static LockResult From(const CommandResult& result) {
    LockResult lock{result.code, result.version, std::nullopt, result.value, result.deleted};
    if (!result.rows.empty()) lock.holder = result.rows.front();
    return lock;
  }
  CommandResult ToResult() const {
    CommandResult result{
        .code = code, .version = fencing_token, .value = holder_user, .deleted = queued_us};
    if (holder.has_value()) result.rows = {*holder};
    return result;
  }
};

struct GetLeaseResult {
  uint64_t ttl_ms = 0;  // 0: there is no such lease
  uint64_t remaining_ms = 0;

  static GetLeaseResult From(const ReadResult& result) {
    return {result.lease_ttl_ms, result.count};
  }
  void AddTo(ReadResult& result) const {
    result.lease_ttl_ms = ttl_ms;
    result.count = remaining_ms;
  }
};

struct KeepHistoryResult {
  uint64_t recorded_after = 0;  // every change after this revision is recorded
  std::optional<sharding::SlotRange> shard_slots;
  bool delays_new_watch = false;  // see LockTable::DelaysNewWatch

  static KeepHistoryResult From(const CommandResult& result) {
    return {result.version, result.slot_range, result.conditions_held};
  }
  CommandResult ToResult() const {
    return {
        .version = recorded_after, .conditions_held = delays_new_watch, .slot_range = shard_slots};
  }
};

struct TrimHistoryResult {
  bool is_done = false;  // nothing more is due

  static TrimHistoryResult From(const CommandResult& result) { return {result.conditions_held}; }
  CommandResult ToResult() const { return {.conditions_held = is_done}; }
};

struct DigestPageResult {
  LogIndex index;  // of the command's entry

  static DigestPageResult From(const CommandResult& result) { return {LogIndex(result.version)}; }
  CommandResult ToResult() const { return {.version = index.value()}; }
};

// Of SplitShard and CallOffSplit.
struct SplitResult {
  uint64_t shard_version = 0;

  CommandResult ToResult() const { return {.version = shard_version}; }
};

// Returns the vote of a BeginTxn or PrepareTxn that has locked the result's slot range.
inline const Vote& VoteOf(const CommandResult& result) {
  FLOTILLA_CHECK(result.code == ResultCode::kPrepared);
  FLOTILLA_CHECK(result.votes.size() == 1 && result.slot_range.has_value());
  return result.votes.front();
}

struct DecideTxnResult {
  // The client may have this command's answer. Its session, if it has one, has stored it.
  bool is_answer_accepted = false;
  LogPosition commit{};  // the entry that has committed the record, perhaps an earlier one
  std::optional<sharding::SlotRange> finished_slots{};  // those of the home shard

  bool is_committed() const { return !commit.is_none(); }
  static DecideTxnResult From(const CommandResult& result) {
    return {result.conditions_held,
            result.votes.empty() ? LogPosition() : result.votes.front().position,
            result.slot_range};
  }
  CommandResult ToResult(const TxnId& id) const {
    CommandResult result{.conditions_held = is_answer_accepted, .slot_range = finished_slots};
    if (is_committed()) result.votes = {{.id = id, .position = commit}};
    return result;
  }
};

struct FinishTxnResult {
  TxnId id;
  LogPosition position;  // of the command's entry
  sharding::SlotRange finished_slots;

  static std::optional<FinishTxnResult> From(const CommandResult& result) {
    if (result.votes.empty() || !result.slot_range.has_value()) return std::nullopt;
    return FinishTxnResult{result.votes.front().id, result.votes.front().position,
                           *result.slot_range};
  }
  CommandResult ToResult() const {
    return {.slot_range = finished_slots, .votes = {{.id = id, .position = position}}};
  }
};

struct GetTxnResult {
  bool has_record = false;

  static GetTxnResult From(const ReadResult& result) { return {result.count != 0}; }
  void AddTo(ReadResult& result) const { result.count = has_record ? 1 : 0; }
};

struct OpenSnapshotResult {
  uint64_t view = 0;
  std::vector<sharding::SlotRange> shards{};  // that have pinned it, ascending

  static OpenSnapshotResult From(ReadResult result) {
    return {result.count, std::move(result.covered_slots)};
  }
  ReadResult ToResult() const { return {.count = view, .covered_slots = shards}; }
};

struct HoldRangesResult {
  uint64_t hold_index = 0;  // of the command's entry
  std::optional<sharding::SlotRange> held_slots;

  static HoldRangesResult From(const CommandResult& result) {
    return {result.version, result.slot_range};
  }
  CommandResult ToResult() const { return {.version = hold_index, .slot_range = held_slots}; }
};

struct ReleaseHoldResult {
  bool has_lasted = false;  // the hold was in force until this command

  static ReleaseHoldResult From(const CommandResult& result) { return {result.conditions_held}; }
  CommandResult ToResult() const { return {.conditions_held = has_lasted}; }
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_TYPED_RESULTS_H_
