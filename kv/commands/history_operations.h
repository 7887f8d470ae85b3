// The operations and the read with which nodes serve watches (kv/history.h). Clients never send
// them.
#ifndef FLOTILLA_KV_COMMANDS_HISTORY_OPERATIONS_H_
#define FLOTILLA_KV_COMMANDS_HISTORY_OPERATIONS_H_

#include <cstddef>
#include <cstdint>
#include <limits>
#include <string>
#include <string_view>

#include "kv/commands/definition.h"
#include "kv/commands/validator.h"
#include "sharding/slot.h"

namespace flotilla::kv {

// Has the owner of `slot` record the changes of [from, to), or keeps that range from lapsing.
struct KeepHistory {
  std::string from;
  std::string to;  // empty: no end
  sharding::Slot slot;

  static constexpr std::string_view kName = "keep_history";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 34, .since = 3}};
  static void Fields(auto& self, auto& codec) { codec(self.from, self.to, self.slot); }
  sharding::Slot AddressedSlot() const { return slot; }
  // A shard has a bounded number of ranges, and a nearly full disk must not end its watches.
  bool Grows() const { return false; }
  void Validate(Validator& check) const { check.Range(from, to); }
};

// Deletes a page of the changes beyond either limit, and of the ranges that were not renewed for
// `keep_ms`.
struct TrimHistory {
  uint64_t keep_ms = 0;
  uint64_t keep_bytes = 0;
  uint32_t rows = 0;  // the size of the page

  static constexpr std::string_view kName = "trim_history";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 35, .since = 3}};
  static void Fields(auto& self, auto& codec) { codec(self.keep_ms, self.keep_bytes, self.rows); }
  void Validate(Validator&) const {}
};

// Raises the revision of the shard that owns `slot` to `revision`, and makes all earlier cursors of
// watches invalid. It does nothing in a shard that has got that far. The result has the slot range.
struct SkipRevisions {
  uint64_t revision = 0;
  sharding::Slot slot;

  static constexpr std::string_view kName = "skip_revisions";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{.passes_overload = true};
  static constexpr Tag kTags[] = {{.number = 48, .since = 5}};
  static void Fields(auto& self, auto& codec) { codec(self.revision, self.slot); }
  sharding::Slot AddressedSlot() const { return slot; }
  bool Grows() const { return false; }
  void Validate(Validator& check) const {
    check.Require(revision < uint64_t{1} << 63, "the revision leaves too few for later writes");
  }
};

// Reads a page of the changes that follow the revision `after`. The owner of the first of `slots`
// answers, and ReadResult::slot_range tells which of the others the page covers.
//
// A transaction across shards is acknowledged before all shards have applied it. So the result's
// rows name the keys that open transactions may yet change, oldest first. Each row is a range
// [key, value) with TxnPart::number as its version. A last row of all keys stands for the rest.
struct ReadChanges {
  // As `after` of a shared read, this asks only for the present revision.
  static constexpr uint64_t kFromNow = std::numeric_limits<uint64_t>::max();

  std::string from;
  std::string to;  // empty: no end
  sharding::SlotRange slots;
  uint64_t after = 0;
  uint64_t max_bytes = 256 << 10;
  // The read serves many watches. It ignores [from, to), returns whatever was recorded, and reports
  // the ranges that have lapsed. Only such a read may be stale.
  bool is_shared = false;
  // How long the replica may keep the read waiting for a change (node/requests/parked_reads.h).
  uint32_t wait_ms = 0;

  static constexpr std::string_view kName = "read_changes";
  static constexpr bool kIsInternal = true;
  static constexpr Tag kTags[] = {{.number = 6, .since = 3}};
  static void Fields(auto& self, auto& codec) {
    codec(self.from, self.to, self.slots, self.after, self.max_bytes, self.is_shared, self.wait_ms);
  }
  sharding::Slot AddressedSlot() const { return slots.first; }
  void ListKeys(KeyVisitor use) const { use({Access::kRead, from, &to}); }
  size_t ByteSize() const { return from.size() + to.size(); }
  void Validate(Validator& check) const {
    check.Require(max_bytes > 0, "a page of no bytes; max_bytes must be 1 at least");
  }
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMANDS_HISTORY_OPERATIONS_H_
