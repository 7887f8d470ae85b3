// One call to the store and its answer, as they go through the client's core: the operation is what
// the caller asked for, the result is the public result type of that operation.
#ifndef FLOTILLA_CLIENT_CALLS_OPERATION_H_
#define FLOTILLA_CLIENT_CALLS_OPERATION_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "absl/functional/any_invocable.h"
#include "base/clock.h"
#include "base/ids.h"
#include "flotilla/lease.h"
#include "flotilla/redis.h"
#include "flotilla/status.h"
#include "flotilla/types.h"
#include "sharding/slot.h"

namespace flotilla::client {

struct Get {
  std::string key;
};
struct BatchGet {
  std::vector<std::string> keys;
  bool snapshot = false;
};
struct Scan {
  KeyRange range;
  bool reverse = false;
  bool keys_only = false;
  bool count_only = false;
  uint64_t limit = 0;
  uint32_t page_size = 0;
  std::string page_token;
  // These fields describe one shard's part of a scan (fan_out_scan.h). A part has a range and no
  // page token.
  std::optional<sharding::SlotRange> slots;
  uint64_t page_bytes = 0;
  std::vector<sharding::SlotRange> merge_slots;  // as in the ScanRequest message
  // A node merges the pages of a snapshot, so such a scan has no parts.
  bool snapshot = false;
  bool keeps_snapshot = false;
  bool closes_snapshot = false;  // ends the snapshot of the token, and gives an empty page
};
struct Put {
  std::string key;
  std::string value;
  std::chrono::milliseconds ttl{0};
};
struct Delete {
  std::string key;
};
struct CompareAndSwap {
  Condition condition;
  std::string value;
  std::chrono::milliseconds ttl{0};
};
struct Increment {
  std::string key;
  int64_t delta = 1;
};
struct Append {
  std::string key;
  std::string value;
};
struct DeleteRange {
  KeyRange range;
  uint32_t page_size = 0;
  std::string page_token;
};
struct Batch {
  std::vector<Mutation> mutations;
};
struct Txn {
  Transaction transaction;
};
struct Redis {
  RedisCall call;
  std::string snapshot_token{};
};
struct GrantLease {
  std::string key;
  std::chrono::milliseconds ttl{0};
};
struct RenewLease {
  std::string lease_id;
  std::optional<Condition> condition{};
};
struct LeasePut {
  std::string lease_id;
  std::string key;
  std::string value;
  std::optional<Condition> condition{};
};
struct RevokeLease {
  std::string lease_id;
};
struct GetLease {
  std::string lease_id;
};
struct AcquireLock {
  std::string lease_id;
  std::string key;
  std::string value{};
  // The core keeps asking until then. The call's deadline should leave time for the last answer.
  MonoTime wait_until{};
};
// An internal operation of the core: opens the session that makes a shard's writes exactly-once.
struct OpenSession {
  ShardId shard;
};
struct OpenSessionResult {
  std::string token;
};

// What one shard answers to its part of a scan.
struct ShardPage {
  std::vector<Entry> entries;
  uint64_t count = 0;
  std::string resume_key;  // where the next page begins; empty: nothing is left in the range
  // The slots that the shard owned when it read the page; nullopt if the reply omits them.
  std::optional<sharding::SlotRange> slot_range;
  std::chrono::milliseconds lag{0};
  std::vector<sharding::SlotRange> merged_slots;  // in their place, if the node has merged shards
};
// What one shard answers to its part of a delete-range.
struct ShardDeletion {
  uint64_t deleted = 0;
  std::string resume_key;
  // The slots that the shard owned when it deleted; nullopt if the reply omits them.
  std::optional<sharding::SlotRange> slot_range;
};

using Operation = std::variant<Get, BatchGet, Scan, Put, Delete, CompareAndSwap, Increment, Append,
                               DeleteRange, Batch, Txn, OpenSession, Redis, GrantLease, RenewLease,
                               LeasePut, RevokeLease, GetLease, AcquireLock>;
// A Get of an absent key gives a GetResult of version 0.
using Result =
    std::variant<GetResult, BatchGetResult, ScanPage, PutResult, DeleteResult, CasResult,
                 IncrementResult, AppendResult, DeleteRangeResult, BatchResult, TxnResult,
                 OpenSessionResult, ShardPage, ShardDeletion, RedisResult, GrantResult, RenewResult,
                 LeasePutResult, RevokeResult, LeaseInfo, LockResult>;

// Whether the operation changes user data, so that a failure has an outcome.
bool IsWrite(const Operation& operation);
// Whether it is a write that is unsafe to repeat. A renewal must do without a session, because a
// replayed answer would promise time that was never added.
bool NeedsSession(const Operation& operation);
// Whether it reads all shards at one moment. Any node takes such a read, and it names no shard.
bool IsSnapshotRead(const Operation& operation);
// A key whose slot decides where the operation goes; null when it has none.
const std::string* RoutingKey(const Operation& operation);
// The slot whose leader should get the operation: that of its routing key or lease, or the lowest
// slot of a transaction. nullopt if there is none.
std::optional<sharding::Slot> RoutingSlot(const Operation& operation);
// Estimates the operation's size in memory and on the wire. It counts framing for each key and
// value, so the estimate holds for tiny ones too.
size_t PayloadBytes(const Operation& operation);

struct Call {
  Operation operation;
  ReadLevel level = ReadLevel::kLinearizable;
  MonoTime deadline;  // covers all tries together
  std::string traceparent;
  // Set for a part of a multi-shard call (fan_out.h): the part goes to this slot's owner.
  std::optional<sharding::Slot> slot;
  // Set for a part whose keys may span slots. If they now span shards, the part fails with
  // WRONG_SHARD and its caller must divide it.
  bool ends_at_wrong_shard = false;
  // What the call counts in the caller's budget (ClientCore::ReleaseCostsTo).
  size_t cost = 0;
  // Called exactly once, on the core's executor.
  absl::AnyInvocable<void(StatusOr<Result>)> done;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CALLS_OPERATION_H_
