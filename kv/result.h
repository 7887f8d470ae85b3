// A shard's answer to one command. It has an encoding, because sessions store it and it travels
// between nodes.
#ifndef FLOTILLA_KV_RESULT_H_
#define FLOTILLA_KV_RESULT_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "kv/commands/txn_ids.h"
#include "kv/row.h"
#include "sharding/slot.h"

namespace flotilla::kv {

// Every code but kOk means that this attempt changed nothing.
enum class ResultCode : uint8_t {
  kOk = 0,
  // Answers. The session records them, so a retry gets the same one.
  kNotFound = 1,       // the key is absent
  kCompareFailed = 2,  // the condition did not hold; `value`/`version` are the row's own
  kNotANumber = 3,     // increment of a value that is not a number
  kOverflow = 4,       // the sum exceeds 64 bits
  kTooLarge = 5,       // a value, or the work of the command, would exceed its limit
  // Refusals. They are not recorded, so a retry may succeed. A refusal proves that the write did
  // not happen only if this was its first attempt.
  kSessionUnknown = 6,     // expired, closed, or never registered here
  kSequenceForgotten = 7,  // the client has acknowledged this sequence number
  kWindowFull = 8,         // too many unacknowledged results in the session
  kWrongShard = 9,         // the slot is not in this shard's slot range
  kInvalid = 10,           // refused by validation
  kEntryFull = 11,         // the commands before it used up their entry's budget; try again
  // The session was opened in a parent of this shard after the split. None of its writes can have
  // been applied here, so the client may repeat them in another session.
  kSessionOfParent = 12,
  kShardChanging = 13,  // the shard's members are changing; try again
  kWrongType = 14,      // an answer: append to a hash
  // The session is unknown because it was opened in a shard that never had this key. It stays
  // within the node, which reports it as an error.
  kSessionOfOtherShard = 15,
  // Answers of the operations on leases.
  kLeaseNotFound = 16,
  kTooManyLeases = 17,
  kTooManyLeasedKeys = 18,
  // The command has met a lock. The leader keeps such a write waiting, so the code never reaches a
  // client.
  kLocked = 19,
  kTooManyLocks = 20,  // the shard holds as many locks and intents as it may; try again
  // For a coordinator: the shard has locked its part of a transaction, and has voted.
  kPrepared = 21,
  // The session has the answer to a different write under this sequence number.
  kSequenceReused = 22,
};
std::string_view ToString(ResultCode code);
// Whether a session records a result with this code.
bool IsRecorded(ResultCode code);

// What a shard tells the coordinator about a transaction (kv/commands/txn_operations.h).
struct Vote {
  TxnId id;
  LogPosition position;  // of the entry that ran the command
  // kOk, or why the operation at CommandResult::failed_operation has failed.
  ResultCode code = ResultCode::kOk;
  std::vector<uint64_t> counts{};  // the shard's keys in each of the transaction's ranges
  uint64_t intent_bytes = 0;

  static void Fields(auto& self, auto& codec) {
    codec(self.id, self.position, self.code, self.counts, self.intent_bytes);
  }
  friend bool operator==(const Vote&, const Vote&) = default;
};

// The comments describe operations on keys. Read other results through kv/typed_results.h.
struct CommandResult {
  ResultCode code = ResultCode::kOk;
  // The version of the row that was written or found. 0: absent.
  uint64_t version = 0;
  // Increment: the new number. A failed condition on one key: the current value.
  std::optional<std::string> value;
  // ReadKey: the row, if the key exists. A vector keeps the results of plain writes small.
  std::vector<Row> rows;
  // Batch, Txn: one per executed operation, in order; empty when one failed. redis::Call: one per
  // reply, as its value.
  std::vector<CommandResult> nested;
  // Batch, Txn: the position of the operation that failed with `code`, which undid all before it.
  std::optional<uint32_t> failed_operation;
  // Txn: which side ran. redis::Call: whether the watched keys were unchanged.
  bool conditions_held = false;
  // DeleteRange: the number of deleted keys, and where the next page begins (empty: done).
  uint64_t deleted = 0;
  std::string next_key;
  // DeleteRange: the slots that the shard owned when the page ran. A retry after a split must get
  // the same slot range, or the client would delete the other half's page a second time.
  std::optional<sharding::SlotRange> slot_range;
  // OpenSession: the encoded token.
  std::string session_token;
  // This is the recorded answer to an earlier attempt; the write did not run again.
  bool replayed = false;
  // The write's fingerprint, while a session stores this answer (kv/sessions/fingerprint.h). If it
  // is 0, any write with the same sequence number gets the answer.
  uint32_t fingerprint = 0;
  // The steps of a transaction across shards have one. A vector keeps other results small.
  std::vector<Vote> votes{};

  // Whether a Batch or Txn has read a row.
  bool HoldsRows() const;

  friend bool operator==(const CommandResult&, const CommandResult&) = default;
};

std::string EncodeResult(const CommandResult& result);
absl::StatusOr<CommandResult> DecodeResult(std::string_view bytes);

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_RESULT_H_
