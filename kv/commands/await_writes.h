// The read with which a node learns that its blocked Redis clients may have something to pop
// (decision 51). Clients never send it.
#ifndef FLOTILLA_KV_COMMANDS_AWAIT_WRITES_H_
#define FLOTILLA_KV_COMMANDS_AWAIT_WRITES_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/crc32c.h"
#include "base/ids.h"
#include "kv/commands/definition.h"
#include "kv/commands/validator.h"
#include "sharding/slot.h"

namespace flotilla::kv {

// Stands for a key. A collision costs only a needless read.
struct KeyDigest {
  sharding::Slot slot;
  uint32_t checksum = 0;

  static KeyDigest Of(uint32_t keyspace, std::string_view key) {
    return {sharding::SlotOf(key), Crc32c(key) ^ keyspace};
  }
  static void Fields(auto& self, auto& codec) { codec(self.slot, self.checksum); }
  friend auto operator<=>(const KeyDigest&, const KeyDigest&) = default;
};

// Asks the leader of the first of `slots` which lists, sorted sets and streams, in any keyspace,
// were written after the entry `after` and up to ReadResult::applied. ReadResult::slot_range tells
// which slots the answer covers.
//
// The value of the result's only row is a list of KeyDigest. There is no row if the leader does not
// remember that far back.
struct AwaitWrites {
  sharding::SlotRange slots;
  LogIndex after;
  // How long the leader may keep the read waiting for a write (node/requests/parked_reads.h).
  uint32_t wait_ms = 0;

  static constexpr std::string_view kName = "await_writes";
  static constexpr bool kIsInternal = true;
  static constexpr Tag kTags[] = {{.number = 14, .since = 4}};
  static void Fields(auto& self, auto& codec) { codec(self.slots, self.after, self.wait_ms); }
  sharding::Slot AddressedSlot() const { return slots.first; }
  void ListKeys(KeyVisitor use) const {
    static const std::string kUnbounded;
    use({Access::kRead, kUnbounded, &kUnbounded});
  }
  size_t ByteSize() const { return 0; }
  void Validate(Validator&) const {}
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_COMMANDS_AWAIT_WRITES_H_
