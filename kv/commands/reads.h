// The kinds of reads, each with its arguments and its facts (definition.h). kv/apply/read.cc runs
// them, and their layout is described in docs/formats.md, "Read request".
#ifndef FLOTILLA_KV_COMMANDS_READS_H_
#define FLOTILLA_KV_COMMANDS_READS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/limit.h"
#include "kv/commands/await_writes.h"
#include "kv/commands/definition.h"
#include "kv/commands/history_operations.h"
#include "kv/commands/lease_listings.h"
#include "kv/commands/lease_operations.h"
#include "kv/commands/redis_call.h"
#include "kv/commands/snapshot_read_operations.h"
#include "kv/commands/txn_operations.h"
#include "kv/commands/validator.h"
#include "sharding/slot.h"

namespace flotilla::kv {

struct Get {
  std::string key;

  static constexpr std::string_view kName = "get";
  static constexpr Tag kTags[] = {{.number = 1, .since = 1}};
  static void Fields(auto& self, auto& codec) { codec(self.key); }
  void ListKeys(KeyVisitor use) const { use({Access::kRead, key}); }
  size_t ByteSize() const { return key.size(); }
  void Validate(Validator&) const {}
};

// Reads keys of one shard from one state. It fails with kInvalidArgument if the rows together
// exceed Limits::max_command_bytes.
struct BatchGet {
  std::vector<std::string> keys;

  static constexpr std::string_view kName = "batch_get";
  static constexpr Tag kTags[] = {{.number = 2, .since = 1}};
  static void Fields(auto& self, auto& codec) { codec(self.keys); }
  void ListKeys(KeyVisitor use) const {
    for (const std::string& key : keys) use({Access::kRead, key});
  }
  size_t ByteSize() const {
    size_t bytes = 0;
    for (const std::string& key : keys) bytes += key.size();
    return bytes;
  }
  void Validate(Validator& check) const {
    check.Limit("a batch of gets, in keys,", keys.size(), check.limits().max_batch_get);
  }
};

FLOTILLA_LIMIT(uint32_t, kMaxRowsVisited, 100'000, 2);

// Reads one page of [from, to) in key order, or from the top down with `reverse`.
//
// The page ends once it has max_rows rows or max_bytes of keys and values, and at least one row.
// Limits caps both, and `count_only` ignores them. The page also ends, perhaps empty, after
// kMaxRowsVisited rows, including those that it skipped.
struct ScanPage {
  std::string from;
  std::string to;  // empty: no end
  uint32_t max_rows = 1000;
  uint64_t max_bytes = 1 << 20;
  bool reverse = false;
  bool keys_only = false;
  bool count_only = false;
  // The descriptor's version by which the caller divided its range; 0: any. A state of another
  // version answers `wrong_shard`.
  uint64_t shard_version = 0;
  // Keys of other slots are left out. A shard that lacks the first slot answers `wrong_shard`, and
  // ReadResult::slot_range tells which of the others it has.
  std::optional<sharding::SlotRange> slots;
  // With count_only, the count is of the bytes in keys, values and fields.
  bool counts_bytes = false;
  // The node that has the caller may merge its shards within these (node/merged_scans.h). They are
  // ascending and disjoint, and are not encoded.
  std::vector<sharding::SlotRange> merge_slots{};

  static constexpr std::string_view kName = "scan";
  static constexpr Tag kTags[] = {{.number = 3, .since = 1}};
  static constexpr uint32_t kNewestVersion = 2;
  uint32_t VersionNeeded() const { return counts_bytes ? 2 : 1; }
  static void Fields(auto& self, auto& codec) {
    codec(self.from, self.to, self.max_rows, self.max_bytes);
    codec.Flags(self.reverse, self.keys_only, self.count_only, self.slots, self.counts_bytes);
    codec(self.shard_version);
    if (self.slots.has_value()) codec(*self.slots);
  }
  void ListKeys(KeyVisitor use) const { use({Access::kRead, from, &to}); }
  size_t ByteSize() const { return from.size() + to.size(); }
  void Validate(Validator& check) const {
    check.Require(max_rows > 0, "a page of no rows; max_rows must be 1 at least");
  }
};

// Reads a page from a view that an OpenSnapshot has pinned. `page.slots` must begin where one of
// that result's slot ranges begins, even if the shard has split since. Any replica that has the
// view answers, so the read needs no read index.
struct ScanView {
  uint64_t view = 0;
  ScanPage page;
  // Runs on the view in place of the page, of which only `slots` is then used.
  std::optional<redis::ReadCall> call{};

  static constexpr std::string_view kName = "scan_view";
  static constexpr bool kIsInternal = true;
  static constexpr Tag kTags[] = {{.number = 9, .since = 3}};
  static void Fields(auto& self, auto& codec) {
    codec.Fixed64(self.view);
    codec(self.page);
    codec.Flags(self.call);
    if (self.call.has_value()) codec(*self.call);
  }
  sharding::Slot AddressedSlot() const { return page.slots.value_or(sharding::SlotRange()).first; }
  void ListKeys(KeyVisitor use) const { call ? call->ListKeys(use) : page.ListKeys(use); }
  size_t ByteSize() const { return page.ByteSize() + (call ? call->ByteSize() : 0); }
  void Validate(Validator& check) const { call ? call->Validate(check) : page.Validate(check); }
};

using ReadOperation =
    ReadVariant<Get, BatchGet, ScanPage, redis::ReadCall, GetLease, ReadChanges, GetTxn,
                OpenSnapshot, ScanView, redis::CopyKeys, ListLeases, ListLockQueues, AwaitWrites>;

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMANDS_READS_H_
