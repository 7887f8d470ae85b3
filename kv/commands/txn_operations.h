// The steps of a transaction across shards, a two-phase commit (decision 38). Clients send only
// BeginTxn. The leader of its home slot sends the others (node/txn/coordinator.h).
//
//   home:          BeginTxn ---------------> DecideTxn --------------> ForgetTxns
//   other shards:           \-> PrepareTxn -/          \-> FinishTxn -/
//
// The home has a record before any shard has a lock, so a missing record means that the transaction
// was aborted. Each step names the entries that it depends on, which lets a restore keep it whole.
#ifndef FLOTILLA_KV_COMMANDS_TXN_OPERATIONS_H_
#define FLOTILLA_KV_COMMANDS_TXN_OPERATIONS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "kv/commands/condition.h"
#include "kv/commands/definition.h"
#include "kv/commands/key_operations.h"
#include "kv/commands/limits.h"
#include "kv/commands/redis_call.h"
#include "kv/commands/txn_ids.h"
#include "kv/commands/validator.h"
#include "sharding/slot.h"

namespace flotilla::kv {

inline constexpr size_t kMaxTxnRanges = 16;
// Counting a transaction's ranges may visit this many rows in one shard.
inline constexpr size_t kMaxRowsCounted = 10'000;

// What one transaction may have. The numbers are part of the log's meaning.
struct TxnLimits {
  TxnLimits(const Limits& limits, bool may_be_large);

  size_t keys;             // operations, and as many conditions
  size_t commands;         // Redis commands, in place of operations
  size_t bytes;            // each of the request, the written rows and the answer
  uint64_t handled_bytes;  // what it reads and writes in one shard
};

// How much longer than usual the steps of a transaction of this encoded size may take.
inline Duration ExtraTimeForTxn(size_t bytes) { return std::chrono::seconds(bytes >> 20); }

// The condition that [from, to) has exactly `count` keys, in all shards together.
struct RangeCount {
  std::string from;
  std::string to;  // empty: no end
  uint64_t count = 0;

  static void Fields(auto& self, auto& codec) { codec(self.from, self.to, self.count); }
};

// Runs its operations in order, all or none, if all conditions hold.
struct TxnBody {
  std::vector<Condition> conditions{};
  std::vector<RangeCount> ranges{};
  std::vector<SimpleOperation> operations{};
  // Redis commands in place of operations, each within one slot. An error reply undoes nothing.
  redis::Call call{};
  // A PrepareTxn with only these keys is a reservation (decision 40). It keeps writers and other
  // reservations out while a script runs. It has no record, so it ends like an aborted transaction.
  std::vector<std::string> reserved_keys{};
  // Each shard ends this reservation before it looks at the rest of the body.
  std::optional<TxnId> reservation{};
  // Set if several callers share the commit (decision 46): the number of operations or commands
  // that each has, in their order. Each caller's writes then have their own events.
  std::optional<std::vector<uint32_t>> shares{};
  // Raises its limits, for the scripts and MULTIs of job queues (decision 40). A node sets it only
  // once all nodes can decode it. VersionNeeded ignores it, so that a leader that learns of the
  // upgrade late does not refuse the transaction.
  bool may_be_large = false;

  static void Fields(auto& self, auto& codec) {
    codec(self.conditions, self.ranges, self.operations, self.call, self.reserved_keys);
    codec.Flags(self.reservation, self.shares, self.may_be_large);
    if (self.reservation.has_value()) codec(*self.reservation);
    if (self.shares.has_value()) codec(*self.shares);
  }
  void ListKeys(KeyVisitor use) const;
  bool Grows() const;
  void Validate(Validator& check) const;
  uint32_t VersionNeeded() const { return shares.has_value() ? 4 : call.VersionNeeded(); }
  TxnLimits LimitsUnder(const Limits& limits) const { return {limits, may_be_large}; }

  // The slots of its keys and ranges, as ascending and disjoint slot ranges. A range has all slots,
  // unless its keys share a hash tag.
  std::vector<sharding::SlotRange> Slots() const;
  // The lowest of those slots. Locks that are taken in the order of slots cannot deadlock.
  sharding::Slot Home() const;
  size_t size() const { return operations.size() + call.commands.size(); }
  // The operations or commands from `first` on, and nothing else.
  TxnBody Slice(size_t first, size_t count) const;
  // What concerns these slots, in the same order. It has all the ranges.
  TxnBody PartIn(const sharding::SlotRange& slots) const;
  void ListKeysIn(const sharding::SlotRange& slots, KeyVisitor use) const;
};

// Commits at once if the shard owns all slots; the result is then that of a Txn. Otherwise it
// writes a pending record and prepares the shard's own part, with the result of a PrepareTxn.
struct BeginTxn {
  TxnBody body;

  static constexpr std::string_view kName = "begin_txn";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{
      .queue = LeaderQueue::kTransactions, .may_be_applied_late = true, .names_user = true};
  static constexpr Tag kTags[] = {{.number = 36, .since = 3}};
  static constexpr uint32_t kNewestVersion = 4;
  uint32_t VersionNeeded() const { return body.VersionNeeded(); }
  static void Fields(auto& self, auto& codec) { codec(self.body); }
  sharding::Slot AddressedSlot() const { return body.Home(); }
  void ListKeys(KeyVisitor use) const { body.ListKeys(use); }
  bool Grows() const { return body.Grows(); }
  void Validate(Validator& check) const { body.Validate(check); }
};

// Prepares those of `slots` that the owner of the first one has; the result's slot range names
// them. It checks the conditions, counts the ranges, computes the rows, and stores those as intents
// under locks. The result is then kPrepared, with one nested result for each operation in the slot
// range.
//
// A condition that fails gives kOk without `conditions_held`, and locks nothing. A coordinator must
// not send the command again after an unknown outcome.
struct PrepareTxn {
  TxnId id;
  sharding::SlotRange slots;
  TxnBody body;
  // How long the leader may keep it waiting for locks (node/txn/txn_lock_waiters.h).
  uint32_t wait_ms = 0;

  static constexpr std::string_view kName = "prepare_txn";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{.queue = LeaderQueue::kTransactions,
                                      .may_be_applied_late = true};
  static constexpr Tag kTags[] = {{.number = 37, .since = 3}};
  static constexpr uint32_t kNewestVersion = 4;
  uint32_t VersionNeeded() const { return body.VersionNeeded(); }
  static void Fields(auto& self, auto& codec) {
    codec(self.id, self.slots, self.body, self.wait_ms);
  }
  sharding::Slot AddressedSlot() const { return slots.first; }
  bool Grows() const { return body.Grows(); }
  void Validate(Validator& check) const { body.Validate(check); }
};

// The result of one call, and its place in a session.
struct SessionAnswer {
  std::string session_token;  // encoded
  uint64_t sequence = 0;
  uint64_t acknowledged_below = 0;
  std::string result{};  // encoded

  static void Fields(auto& self, auto& codec) {
    codec(self.session_token, self.sequence, self.acknowledged_below, self.result);
  }
};

// Ends a pending record, and finishes the home's own part. kNotFound: there is no record.
struct DecideTxn {
  TxnId id;
  // The encoded result for the session. Empty: the transaction is aborted without an answer.
  std::string answer{};
  // All parts, if the transaction commits writes. Otherwise the record is deleted.
  std::vector<PreparedSlots> prepares{};
  // The record of a shared commit names no session. It commits only if all these are accepted.
  std::vector<SessionAnswer> shared_answers{};

  static constexpr std::string_view kName = "decide_txn";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{.may_be_applied_late = true};
  static constexpr Tag kPlain{.number = 38, .since = 3};
  static constexpr Tag kShared{.number = 46, .since = 4};
  static constexpr Tag kTags[] = {kPlain, kShared};
  Tag tag() const { return shared_answers.empty() ? kPlain : kShared; }
  static void Fields(auto& self, auto& codec) {
    codec(self.id, self.answer, self.prepares);
    if (codec.Has(kShared)) codec(self.shared_answers);
  }
  sharding::Slot AddressedSlot() const { return id.home; }
  bool Grows() const { return false; }
  void Validate(Validator& check) const {
    check.Require(!answer.empty() || prepares.empty(), "a commit without an answer");
  }
};

// Applies or drops the intents that the owner of `slot` has, and unlocks. It is safe to repeat.
struct FinishTxn {
  TxnId id;
  sharding::Slot slot;
  // Both are none for an abort. A commit applies only the intents that this entry has prepared.
  LogPosition prepare{};
  LogPosition decision{};

  static constexpr std::string_view kName = "finish_txn";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{.passes_overload = true, .may_be_applied_late = true};
  static constexpr Tag kTags[] = {{.number = 39, .since = 3}};
  static void Fields(auto& self, auto& codec) {
    codec(self.id, self.slot, self.prepare, self.decision);
  }
  sharding::Slot AddressedSlot() const { return slot; }
  bool Grows() const { return false; }
  void Validate(Validator&) const {}
};

// Writes the changes of a stuck transaction to the history as undecided, so that the other watched
// keys of their slots need not wait for it (decision 38). It is safe to repeat.
struct RecordIntents {
  TxnId id;
  sharding::Slot slot;

  static constexpr std::string_view kName = "record_intents";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 45, .since = 4}};
  static void Fields(auto& self, auto& codec) { codec(self.id, self.slot); }
  sharding::Slot AddressedSlot() const { return slot; }
  // FinishTxn would write the same rows.
  bool Grows() const { return false; }
  void Validate(Validator&) const {}
};

// Deletes committed records whose slots have all finished, and records that a split has left in the
// half without their home slot.
struct ForgetTxns {
  std::vector<TxnId> ids;
  std::vector<LogPosition> finishes;  // the last one in each shard

  static constexpr std::string_view kName = "forget_txns";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{.may_be_applied_late = true};
  static constexpr Tag kTags[] = {{.number = 40, .since = 3}};
  static void Fields(auto& self, auto& codec) { codec(self.ids, self.finishes); }
  bool Grows() const { return false; }
  void Validate(Validator&) const {}
};

// Asks the owner of the home slot whether it has the record. The result also has the shard's slot
// range.
struct GetTxn {
  TxnId id;

  static constexpr std::string_view kName = "get_txn";
  static constexpr bool kIsInternal = true;
  static constexpr Tag kTags[] = {{.number = 7, .since = 3}};
  static void Fields(auto& self, auto& codec) { codec(self.id); }
  sharding::Slot AddressedSlot() const { return id.home; }
  void ListKeys(KeyVisitor) const {}
  size_t ByteSize() const { return sizeof(id); }
  void Validate(Validator&) const {}
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMANDS_TXN_OPERATIONS_H_
