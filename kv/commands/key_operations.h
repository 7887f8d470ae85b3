// The operations on the keys of one slot, each with its arguments and its facts (definition.h).
#ifndef FLOTILLA_KV_COMMANDS_KEY_OPERATIONS_H_
#define FLOTILLA_KV_COMMANDS_KEY_OPERATIONS_H_

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "kv/commands/condition.h"
#include "kv/commands/definition.h"
#include "kv/commands/validator.h"
#include "sharding/slot.h"

namespace flotilla::kv {

struct Put {
  std::string key;
  std::string value;
  uint64_t ttl_ms = 0;  // 0: the key does not expire, whatever deadline it had

  static constexpr std::string_view kName = "put";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{.may_be_applied_late = true};
  static constexpr Tag kPlain{.number = 1, .since = 1};
  static constexpr Tag kExpiring{.number = 16, .since = 2};
  static constexpr Tag kTags[] = {kPlain, kExpiring};
  Tag tag() const { return ttl_ms == 0 ? kPlain : kExpiring; }
  static void Fields(auto& self, auto& codec) {
    codec(self.key, self.value);
    if (codec.Has(kExpiring)) codec(self.ttl_ms);
  }
  void ListKeys(KeyVisitor use) const { use({Access::kWrite, key}); }
  bool Grows() const { return true; }
  void Validate(Validator& check) const {
    check.TimeToLive(ttl_ms);
    check.Value(value);
  }
};

struct Delete {
  std::string key;

  static constexpr std::string_view kName = "delete";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 2, .since = 1}};
  static void Fields(auto& self, auto& codec) { codec(self.key); }
  void ListKeys(KeyVisitor use) const { use({Access::kWrite, key}); }
  bool Grows() const { return false; }
  void Validate(Validator&) const {}
};

struct CompareAndSwap {
  Condition condition;
  std::string value;
  uint64_t ttl_ms = 0;  // as in Put

  static constexpr std::string_view kName = "compare_and_swap";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{};
  static constexpr Tag kPlain{.number = 3, .since = 1};
  static constexpr Tag kExpiring{.number = 17, .since = 2};
  static constexpr Tag kTags[] = {kPlain, kExpiring};
  Tag tag() const { return ttl_ms == 0 ? kPlain : kExpiring; }
  static constexpr uint32_t kNewestVersion = Condition::kNewestVersion;
  uint32_t VersionNeeded() const { return condition.VersionNeeded(); }
  static void Fields(auto& self, auto& codec) {
    codec(self.condition, self.value);
    if (codec.Has(kExpiring)) codec(self.ttl_ms);
  }
  void ListKeys(KeyVisitor use) const { use({Access::kReadWrite, condition.key}); }
  bool Grows() const { return true; }
  void Validate(Validator& check) const {
    check.Value(condition.value);
    check.TimeToLive(ttl_ms);
    check.Value(value);
  }
};

struct CompareAndDelete {
  Condition condition;

  static constexpr std::string_view kName = "compare_and_delete";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 22, .since = 3}};
  static void Fields(auto& self, auto& codec) { codec(self.condition); }
  void ListKeys(KeyVisitor use) const { use({Access::kReadWrite, condition.key}); }
  // If the condition fails, the session stores the current value.
  bool Grows() const { return true; }
  void Validate(Validator& check) const { check.Value(condition.value); }
};

// Sets the TTL of an existing key, which keeps its value or its fields and gets a new version.
struct Expire {
  std::string key;
  uint64_t ttl_ms = 0;  // as in Put

  static constexpr std::string_view kName = "expire";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 23, .since = 3}};
  static void Fields(auto& self, auto& codec) { codec(self.key, self.ttl_ms); }
  void ListKeys(KeyVisitor use) const { use({Access::kWrite, key}); }
  // The engine writes the whole row again.
  bool Grows() const { return true; }
  void Validate(Validator& check) const { check.TimeToLive(ttl_ms); }
};

// A put that keeps the key's TTL. It exists only within a Batch or Txn.
struct SetValue {
  std::string key;
  std::string value;

  static constexpr std::string_view kName = "set_value";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 24, .since = 3}};
  static void Fields(auto& self, auto& codec) { codec(self.key, self.value); }
  void ListKeys(KeyVisitor use) const { use({Access::kWrite, key}); }
  bool Grows() const { return true; }
  void Validate(Validator& check) const { check.Value(value); }
};

// A read within a Batch or Txn. The rows that one command reads may have Limits::max_command_bytes
// together, because its session stores them.
struct ReadKey {
  std::string key;

  static constexpr std::string_view kName = "read_key";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 25, .since = 3}};
  static void Fields(auto& self, auto& codec) { codec(self.key); }
  void ListKeys(KeyVisitor use) const { use({Access::kRead, key}); }
  // A node with a nearly full disk measures the rows that the session would store.
  bool Grows() const { return false; }
  void Validate(Validator&) const {}
};

// Adds to a signed 64-bit number in decimal text, as Redis INCR does. A missing key counts as 0.
struct Increment {
  std::string key;
  int64_t delta = 1;

  static constexpr std::string_view kName = "increment";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 4, .since = 1}};
  static void Fields(auto& self, auto& codec) { codec(self.key, self.delta); }
  void ListKeys(KeyVisitor use) const { use({Access::kReadWrite, key}); }
  bool Grows() const { return true; }
  void Validate(Validator&) const {}
};

// Concatenates. A missing key counts as empty.
struct Append {
  std::string key;
  std::string value;

  static constexpr std::string_view kName = "append";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 5, .since = 1}};
  static void Fields(auto& self, auto& codec) { codec(self.key, self.value); }
  void ListKeys(KeyVisitor use) const { use({Access::kWrite, key}); }
  bool Grows() const { return true; }
  void Validate(Validator& check) const { check.Value(value); }
};

// Deletes one page of the keys in [from, to) that the shard owns. The result says where the next
// page begins.
struct DeleteRange {
  std::string from;
  std::string to;      // empty: no end
  uint32_t limit = 0;  // of keys in the page
  // The descriptor's version by which the caller divided its range; 0: any. At another version the
  // shard answers kWrongShard, or the caller would believe that a neighbour's keys are gone.
  uint64_t shard_version = 0;
  // Addresses the command to the owner of this slot; any other shard answers kWrongShard. The
  // result's slot range tells which slots the page has covered.
  std::optional<sharding::Slot> slot;

  static constexpr std::string_view kName = "delete_range";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{};
  static constexpr Tag kPlain{.number = 6, .since = 1};
  static constexpr Tag kWithSlot{.number = 26, .since = 3};
  static constexpr Tag kTags[] = {kPlain, kWithSlot};
  Tag tag() const { return slot.has_value() ? kWithSlot : kPlain; }
  static void Fields(auto& self, auto& codec) {
    codec(self.from, self.to, self.limit, self.shard_version);
    if (codec.Has(kWithSlot)) codec.Flags(self.slot);
    if (self.slot.has_value()) codec(*self.slot);
    codec.Require(codec.Has(kWithSlot) == self.slot.has_value());
  }
  // It reads, because its result names a key.
  void ListKeys(KeyVisitor use) const { use({Access::kReadWrite, from, &to}); }
  bool Grows() const { return false; }
  void Validate(Validator& check) const {
    check.Require(limit > 0, "a delete-range of no keys; the limit must be 1 at least");
    check.Limit("a delete-range's page", limit, check.limits().max_delete_range);
  }
};

// What a Batch or a Txn can contain.
using SimpleOperation = OperationVariant<Put, Delete, Increment, Append, Expire, SetValue, ReadKey>;

// Returns the one key of the operation.
const std::string& KeyOf(const SimpleOperation& operation);

// Runs its operations in order, all or none.
struct Batch {
  std::vector<SimpleOperation> operations;

  static constexpr std::string_view kName = "batch";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 7, .since = 1}};
  static constexpr uint32_t kNewestVersion = TagTable<SimpleOperation>().newest_version();
  uint32_t VersionNeeded() const;
  static void Fields(auto& self, auto& codec) { codec(self.operations); }
  void ListKeys(KeyVisitor use) const;
  bool Grows() const;
  void Validate(Validator& check) const;
};

// Runs `then` as a batch if all conditions hold, and else `otherwise`.
struct Txn {
  std::vector<Condition> conditions;
  std::vector<SimpleOperation> then;
  std::vector<SimpleOperation> otherwise;

  static constexpr std::string_view kName = "txn";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 8, .since = 1}};
  static constexpr uint32_t kNewestVersion = Batch::kNewestVersion;
  uint32_t VersionNeeded() const;
  static void Fields(auto& self, auto& codec) { codec(self.conditions, self.then, self.otherwise); }
  void ListKeys(KeyVisitor use) const;
  bool Grows() const;
  void Validate(Validator& check) const;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMANDS_KEY_OPERATIONS_H_
