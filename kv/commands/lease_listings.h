// The reads with which administrators list leases and the waiters for locks, and their results.
#ifndef FLOTILLA_KV_COMMANDS_LEASE_LISTINGS_H_
#define FLOTILLA_KV_COMMANDS_LEASE_LISTINGS_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/limit.h"
#include "kv/commands/definition.h"
#include "kv/commands/lease_operations.h"
#include "kv/commands/validator.h"
#include "sharding/slot.h"

namespace flotilla::kv {

// The owner of the first of `slots` answers, and ReadResult::slot_range tells which of the others
// the page covers. The value of each of the result's rows has the fields of one item.
struct ListingPage {
  sharding::SlotRange slots;
  std::string from{};  // the `resume_key` of the page before

  // A page ends once it has this many bytes.
  FLOTILLA_LIMIT(size_t, kMaxBytes, 256 << 10, 1);

  static constexpr bool kIsInternal = true;
  static void Fields(auto& self, auto& codec) { codec(self.slots, self.from); }
  sharding::Slot AddressedSlot() const { return slots.first; }
  void ListKeys(KeyVisitor) const {}
  size_t ByteSize() const { return from.size(); }
  void Validate(Validator&) const {}
};

// Its items are of the type ListedLease, in the order of their grants.
struct ListLeases : ListingPage {
  static constexpr std::string_view kName = "list_leases";
  static constexpr Tag kTags[] = {{.number = 11, .since = 4}};
};

struct ListedLease {
  struct Key {
    std::string key;
    uint64_t fencing_token = 0;  // 0 unless the key is a lock
    std::string value{};         // only of a lock

    static void Fields(auto& self, auto& codec) { codec(self.key, self.fencing_token, self.value); }
  };
  LeaseId id;
  std::string user{};
  uint64_t ttl_ms = 0;
  uint64_t remaining_ms = 0;
  std::vector<Key> keys{};

  static void Fields(auto& self, auto& codec) {
    codec(self.id, self.user, self.ttl_ms, self.remaining_ms, self.keys);
  }
};

// Its items are of the type ListedLockQueue, in the order of their keys. The leader answers from
// its memory.
struct ListLockQueues : ListingPage {
  static constexpr std::string_view kName = "list_lock_queues";
  static constexpr Tag kTags[] = {{.number = 12, .since = 4}};
};

struct ListedLockQueue {
  struct Waiter {
    LeaseId lease;
    std::string user{};
    std::string value{};
    uint64_t waited_ms = 0;

    static void Fields(auto& self, auto& codec) {
      codec(self.lease, self.user, self.value, self.waited_ms);
    }
  };
  static constexpr size_t kMaxWaiters = 1000;

  std::string key;
  uint64_t length = 0;
  std::vector<Waiter> waiters{};  // the first ones

  static void Fields(auto& self, auto& codec) { codec(self.key, self.length, self.waiters); }
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMANDS_LEASE_LISTINGS_H_
