// The operations and the read that concern leases (decision 37). A lease belongs to one slot, and
// so do its keys, so no split can divide a step.
#ifndef FLOTILLA_KV_COMMANDS_LEASE_OPERATIONS_H_
#define FLOTILLA_KV_COMMANDS_LEASE_OPERATIONS_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "kv/commands/condition.h"
#include "kv/commands/definition.h"
#include "kv/commands/validator.h"
#include "sharding/slot.h"

namespace flotilla::kv {

// These limits are part of the log's meaning.
inline constexpr uint64_t kMinLeaseTtlMs = 1000;
inline constexpr uint64_t kMaxLeaseTtlMs = uint64_t{24} * 60 * 60 * 1000;
inline constexpr size_t kMaxKeysPerLease = 256;
// Users share these two (base/fair_share.h).
inline constexpr uint64_t kMaxLeasesPerShard = 100'000;
inline constexpr uint64_t kMaxLeasedKeyBytesPerShard = 64 << 20;

// Answers and listings show this much of the value of a lock's key.
inline constexpr size_t kShownLockValueBytes = 128;

struct LeaseId {
  sharding::Slot slot;
  uint64_t number = 0;  // the revision that the grant took, so it never repeats within the slot

  static void Fields(auto& self, auto& codec) { codec(self.slot, self.number); }
  friend bool operator==(const LeaseId&, const LeaseId&) = default;
};

// Creates a lease in the slot of `key`.
struct GrantLease {
  std::string key;
  uint64_t ttl_ms = 0;

  static constexpr std::string_view kName = "grant_lease";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{.names_user = true};
  static constexpr Tag kTags[] = {{.number = 29, .since = 3}};
  static void Fields(auto& self, auto& codec) { codec(self.key, self.ttl_ms); }
  void ListKeys(KeyVisitor use) const { use({Access::kWrite, key}); }
  bool Grows() const { return true; }
  void Validate(Validator& check) const {
    check.Require(ttl_ms >= kMinLeaseTtlMs, "a lease's TTL must be at least one second");
    check.Limit("a lease's TTL, in milliseconds,", ttl_ms, kMaxLeaseTtlMs);
  }
};

// Restarts the lease's TTL. A failed condition gives kCompareFailed.
struct RenewLease {
  LeaseId lease;
  std::optional<Condition> condition{};

  static constexpr std::string_view kName = "renew_lease";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{
      .passes_overload = true, .may_be_applied_late = true, .maintains_lease = true};
  // A replayed answer would promise time that was never added.
  static constexpr bool kRunsOutsideSessions = true;
  static constexpr Tag kTags[] = {{.number = 30, .since = 3}};
  static void Fields(auto& self, auto& codec) {
    codec(self.lease);
    codec.Flags(self.condition);
    if (self.condition.has_value()) codec(*self.condition);
  }
  sharding::Slot AddressedSlot() const { return lease.slot; }
  void ListKeys(KeyVisitor use) const {
    if (condition.has_value()) use({Access::kRead, condition->key});
  }
  bool Grows() const { return false; }
  void Validate(Validator& check) const {
    check.LeaseSlot(lease.slot);
    if (condition.has_value()) check.Value(condition->value);
  }
};

// Writes a key and attaches it to the lease. A failed condition gives kCompareFailed.
struct LeasePut {
  LeaseId lease;
  std::string key;
  std::string value;
  std::optional<Condition> condition{};

  static constexpr std::string_view kName = "lease_put";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{};
  static constexpr Tag kTags[] = {{.number = 31, .since = 3}};
  static void Fields(auto& self, auto& codec) {
    codec(self.lease, self.key, self.value);
    codec.Flags(self.condition);
    if (self.condition.has_value()) codec(*self.condition);
  }
  void ListKeys(KeyVisitor use) const {
    use({Access::kWrite, key});
    if (condition.has_value()) use({Access::kRead, condition->key});
  }
  bool Grows() const { return true; }
  void Validate(Validator& check) const {
    check.LeaseSlot(lease.slot);
    check.Value(value);
    if (condition.has_value()) check.Value(condition->value);
  }
};

// Ends the lease and deletes its keys, which the result counts. kNotFound: it had ended already.
struct RevokeLease {
  LeaseId lease;

  static constexpr std::string_view kName = "revoke_lease";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{.passes_overload = true, .maintains_lease = true};
  static constexpr Tag kTags[] = {{.number = 32, .since = 3}};
  static void Fields(auto& self, auto& codec) { codec(self.lease); }
  sharding::Slot AddressedSlot() const { return lease.slot; }
  // The id is the permission, and the lease's keys would also go by themselves.
  void ListKeys(KeyVisitor) const {}
  bool Grows() const { return false; }
  void Validate(Validator& check) const { check.LeaseSlot(lease.slot); }
};

// Creates the key under the lease if the key is absent. The result is kOk if the lease then holds
// the key, and else kCompareFailed.
struct Lock {
  LeaseId lease;
  std::string key;
  std::string value;
  // How long the leader may keep the request waiting (node/requests/lease_lock_queues.h).
  uint32_t wait_ms = 0;
  // The leader sets this while others wait ahead of the request: an absent key then stays absent.
  bool yields = false;

  static constexpr std::string_view kName = "lock";
  static constexpr Role kRole = Role::kData;
  static constexpr Handling kHandling{.queue = LeaderQueue::kLeaseLocks};
  // A repeat under the same lease has the same effect, and a waiter must get a new answer.
  static constexpr bool kRunsOutsideSessions = true;
  static constexpr Tag kTags[] = {{.number = 33, .since = 3}};
  static void Fields(auto& self, auto& codec) {
    codec(self.lease, self.key, self.value, self.wait_ms, self.yields);
  }
  void ListKeys(KeyVisitor use) const { use({Access::kReadWrite, key}); }
  bool Grows() const { return true; }
  void Validate(Validator& check) const {
    check.LeaseSlot(lease.slot);
    check.Value(value);
  }
};

// Reads a lease's TTL, its remaining time and its keys.
struct GetLease {
  LeaseId lease;
  // The wall clock of the node that took the request. It refines the remaining time.
  uint64_t unix_ms = 0;

  static constexpr std::string_view kName = "get_lease";
  static constexpr Tag kTags[] = {{.number = 5, .since = 3}};
  static void Fields(auto& self, auto& codec) { codec(self.lease, self.unix_ms); }
  sharding::Slot AddressedSlot() const { return lease.slot; }
  void ListKeys(KeyVisitor) const {}
  size_t ByteSize() const { return sizeof(lease); }
  void Validate(Validator& check) const { check.LeaseSlot(lease.slot); }
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMANDS_LEASE_OPERATIONS_H_
