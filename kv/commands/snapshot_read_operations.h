// The steps of a snapshot read, which sees all shards at one moment (decision 39). Clients send
// none of them.
//
// The leader of slot 0 takes OpenSnapshot. It has every shard hold the ranges, which stops their
// writers. Once all shards are held, it releases them, and each replica pins a view of its rows.
#ifndef FLOTILLA_KV_COMMANDS_SNAPSHOT_READ_OPERATIONS_H_
#define FLOTILLA_KV_COMMANDS_SNAPSHOT_READ_OPERATIONS_H_

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/limit.h"
#include "kv/commands/definition.h"
#include "kv/commands/validator.h"
#include "sharding/slot.h"

namespace flotilla::kv {

inline constexpr size_t kMaxSnapshotRanges = 16;

// The number of a view is random below this bit. The bits from here on are a hash of its reader's
// name, so that every replica can tell whose views are too many.
inline constexpr int kViewReaderShift = 48;

struct KeySpan {
  std::string from;
  std::string to;  // empty: no end

  static void Fields(auto& self, auto& codec) { codec(self.from, self.to); }
  friend bool operator==(const KeySpan&, const KeySpan&) = default;
};

// Pins a view in every shard. Read it with ScanView, and end it with one DropView for each shard.
struct OpenSnapshot {
  std::vector<KeySpan> ranges;

  // A request waits for its turn at the leader up to this long if a disk is slow. A repeat would
  // lose its place.
  FLOTILLA_LIMIT(std::chrono::seconds, kLongestWait, 30s, 2s);

  static constexpr std::string_view kName = "open_snapshot";
  static constexpr bool kIsInternal = true;
  static constexpr Tag kTags[] = {{.number = 8, .since = 3}};
  static void Fields(auto& self, auto& codec) { codec(self.ranges); }
  sharding::Slot AddressedSlot() const { return {}; }
  void ListKeys(KeyVisitor use) const {
    for (const KeySpan& range : ranges) use({Access::kRead, range.from, &range.to});
  }
  size_t ByteSize() const {
    size_t bytes = 0;
    for (const KeySpan& range : ranges) bytes += range.from.size() + range.to.size();
    return bytes;
  }
  void Validate(Validator& check) const {
    check.Require(!ranges.empty(), "a snapshot of no range");
    check.Limit("a snapshot, in ranges,", ranges.size(), kMaxSnapshotRanges);
  }
};

// Takes a shared lock on the ranges, although older transactions may still have intents there. It
// replaces any earlier hold. The leader answers once those transactions have finished.
struct HoldRanges {
  sharding::Slot slot;
  std::vector<KeySpan> ranges;

  static constexpr std::string_view kName = "hold_ranges";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{.queue = LeaderQueue::kTransactions};
  static constexpr Tag kTags[] = {{.number = 41, .since = 3}};
  static void Fields(auto& self, auto& codec) { codec(self.slot, self.ranges); }
  sharding::Slot AddressedSlot() const { return slot; }
  bool Grows() const { return false; }
  void Validate(Validator&) const {}
};

// Ends the hold of that entry, at the end of this one. If the hold has lasted until now, every
// replica pins its rows under each number in `views`.
struct ReleaseHold {
  sharding::Slot slot;
  uint64_t hold_index = 0;
  std::vector<uint64_t> views{};

  static constexpr std::string_view kName = "release_hold";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{.passes_overload = true};
  static constexpr Tag kTags[] = {{.number = 42, .since = 3}};
  static void Fields(auto& self, auto& codec) { codec(self.slot, self.hold_index, self.views); }
  sharding::Slot AddressedSlot() const { return slot; }
  bool Grows() const { return false; }
  void Validate(Validator&) const {}
};

// Has every replica of the owner of `slot` give up a view. It changes no row.
struct DropView {
  sharding::Slot slot;
  uint64_t view = 0;

  static constexpr std::string_view kName = "drop_view";
  static constexpr Role kRole = Role::kInternal;
  static constexpr Handling kHandling{.passes_overload = true};
  static constexpr Tag kTags[] = {{.number = 43, .since = 3}};
  static void Fields(auto& self, auto& codec) { codec(self.slot, self.view); }
  sharding::Slot AddressedSlot() const { return slot; }
  bool Grows() const { return false; }
  void Validate(Validator&) const {}
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMANDS_SNAPSHOT_READ_OPERATIONS_H_
