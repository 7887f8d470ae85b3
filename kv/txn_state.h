// What a shard knows about open transactions and snapshot reads (decisions 38 and 39).
//
// All of it lives in rows (kv/rows/txn_rows.h), and is part of AppliedState. So a read finds the
// locks of exactly the state that it reads. The pieces are immutable and shared, because that state
// is copied with every batch.
//
// Both halves of a split inherit everything, and each acts only for its own slots.
#ifndef FLOTILLA_KV_TXN_STATE_H_
#define FLOTILLA_KV_TXN_STATE_H_

#include <cstdint>
#include <limits>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "kv/commands/snapshot_read_operations.h"
#include "kv/commands/txn_ids.h"
#include "sharding/slot.h"

namespace flotilla::kv {

// Why a key is unavailable: TxnPart::number, or one of these.
using LockHolder = uint64_t;
inline constexpr LockHolder kNoLockHolder = 0;
inline constexpr LockHolder kHeldForSnapshot = std::numeric_limits<uint64_t>::max();
// The key's lease is overdue, and new locks would keep it from ending.
inline constexpr LockHolder kLeaseIsEnding = kHeldForSnapshot - 1;
// Added to TxnPart::number if a write waits only until that part's changes are in the history.
inline constexpr LockHolder kUntilRecorded = uint64_t{1} << 62;

// A shared lock counts as exclusive once the shard's clock has passed its deadline. Otherwise a
// reader could see that the key has expired, and then miss a write that depended on its existence.
struct KeyLock {
  std::string key;
  sharding::Slot slot;
  bool has_intent = false;   // the lock is then exclusive
  uint64_t deadline_ms = 0;  // of the key; 0: it has none

  static void Fields(auto& self, auto& codec) {
    codec(self.key, self.slot, self.has_intent, self.deadline_ms);
  }
  friend bool operator==(const KeyLock&, const KeyLock&) = default;
};

struct RangeLock {
  KeySpan range;
  uint64_t deadline_ms = 0;  // the earliest of its keys; 0: none has one

  static void Fields(auto& self, auto& codec) { codec(self.range, self.deadline_ms); }
  friend bool operator==(const RangeLock&, const RangeLock&) = default;
};

// The locks that one transaction has in a shard. Its intents stay in their row.
struct TxnPart {
  uint64_t number = 0;  // the revision that it took, which names its rows
  TxnId id;
  PreparedSlots prepared;
  uint64_t bytes = 0;           // of its keys and intents
  std::vector<KeyLock> keys{};  // ascending
  std::vector<RangeLock> ranges{};
  // Has the bit FilterBit of each key, so that most parts need no search. It is not stored.
  uint64_t filter = 0;
  // RecordIntents has given its changes the revisions in (recorded_after, recorded_through].
  uint64_t recorded_after = 0;
  uint64_t recorded_through = 0;
  std::string user{};     // Command::user
  uint32_t keyspace = 0;  // of all its keys and ranges

  bool is_recorded() const { return recorded_through != 0; }
  // Watches see only database 0.
  bool MayBeRecorded() const { return keyspace == 0 && !is_recorded(); }
  bool HasIntents() const;
  static uint64_t FilterBit(std::string_view key);
  void ComputeFilter();
  static void Fields(auto& self, auto& codec) {
    codec(self.number, self.id, self.prepared, self.bytes, self.keys, self.ranges);
  }
  friend bool operator==(const TxnPart&, const TxnPart&) = default;
};

// Lives in the transaction's home shard, until it is aborted or all its slots have finished.
struct TxnRecord {
  TxnId id;
  std::string session_token{};  // encoded; empty: the call has no session
  uint64_t sequence = 0;
  std::vector<sharding::SlotRange> slots{};  // TxnBody::Slots
  // These are set by the commit.
  LogPosition decision{};
  std::vector<PreparedSlots> prepares{};

  std::string user{};  // Command::user

  bool is_committed() const { return !decision.is_none(); }
  // Returns the entry whose intents for this slot the commit applies, or none.
  LogPosition PrepareOf(sharding::Slot slot) const;
  static void Fields(auto& self, auto& codec) {
    codec(self.id, self.session_token, self.sequence, self.slots, self.decision, self.prepares);
  }
  friend bool operator==(const TxnRecord&, const TxnRecord&) = default;
};

// A shared lock for a snapshot read, in all databases. It counts as exclusive while the shard has
// expired rows.
struct Hold {
  // These describe the entry that took it.
  uint64_t index = 0;
  uint64_t term = 0;
  uint64_t shard_version = 0;
  uint64_t clock_ms = 0;
  std::vector<KeySpan> ranges{};

  static void Fields(auto& self, auto& codec) {
    codec(self.index, self.term, self.shard_version, self.clock_ms, self.ranges);
  }
  friend bool operator==(const Hold&, const Hold&) = default;
};

struct TxnState {
  // Both are ascending by number. A transaction has at most one part in a shard.
  std::vector<std::shared_ptr<const TxnPart>> parts{};
  std::vector<std::shared_ptr<const TxnRecord>> records{};
  std::shared_ptr<const Hold> hold{};

  bool HasLocks() const { return !parts.empty() || hold != nullptr; }
  bool empty() const { return !HasLocks() && records.empty(); }
  // These return null if there is none.
  std::shared_ptr<const TxnPart> FindPart(const TxnId& id) const;
  std::shared_ptr<const TxnRecord> FindRecord(const TxnId& id) const;
  // Whether that transaction or the hold still has its locks.
  bool Has(LockHolder holder) const;

  // Compares the contents.
  bool operator==(const TxnState& other) const;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_TXN_STATE_H_
