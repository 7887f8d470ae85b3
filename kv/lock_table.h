// Finds the lock that stands in the way of a read or a write, in one state of a shard. It reads
// only memory. A write meets every lock, and a read only the exclusive ones (kv/txn_state.h).
#ifndef FLOTILLA_KV_LOCK_TABLE_H_
#define FLOTILLA_KV_LOCK_TABLE_H_

#include <optional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "kv/applied_state.h"
#include "kv/commands/definition.h"
#include "kv/commands/reads.h"
#include "kv/txn_state.h"

namespace flotilla::kv {

// Whether the range has the key, or shares a key with the range, that is used.
bool Overlaps(const KeySpan& range, const KeyUse& use);

class LockTable {
 public:
  // The state outlives the table, and may change between two calls.
  explicit LockTable(const AppliedState& state) : state_(state) {}

  // Locks on keys that the shard has lost in a split do not count.
  LockHolder Find(uint32_t keyspace, const KeyUse& use) const;
  // Returns a transaction with an unrecorded intent on a key of database 0 that `matches` accepts.
  LockHolder FindIntent(absl::FunctionRef<bool(const KeyLock&)> matches) const;
  // Whether a watch of [from, to) that began now could miss or reorder the changes of open
  // transactions. It would miss those that RecordIntents has recorded. Two transactions that wrote
  // to one slot before it was watched have not waited for each other, and may finish in any order.
  bool DelaysNewWatch(const std::string& from, const std::string& to) const;
  // Returns a transaction that must finish before the hold's ranges can be read.
  LockHolder FindOlderThan(const Hold& hold) const;

  // Where a page must end, so that it has no key under an exclusive lock.
  struct Boundary {
    LockHolder holder = kNoLockHolder;
    std::string key;           // as ReadResult::resume_key
    std::string locked_key;    // the first key beyond it
    bool is_at_start = false;  // the page would cover nothing
  };
  std::optional<Boundary> FindBoundary(uint32_t keyspace, const ScanPage& page) const;

 private:
  // Gets the locked keys as [from, *to), or as one key. Returns whether to go on.
  using LockVisitor =
      absl::FunctionRef<bool(LockHolder holder, const std::string& from, const std::string* to)>;
  // Visits the locks of transactions that the use meets in these slots, at that time. Without a
  // keyspace, it visits those of all.
  void VisitParts(std::optional<uint32_t> keyspace, const KeyUse& use,
                  const sharding::SlotRange& slots, uint64_t clock_ms, LockVisitor visit) const;
  void VisitHold(const KeyUse& use, LockVisitor visit) const;

  const AppliedState& state_;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_LOCK_TABLE_H_
