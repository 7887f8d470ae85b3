// Maps keys to the 16,384 slots of the hash ring. The function is Redis Cluster's, so that its
// clients route correctly (Redis Cluster specification, "Key distribution model").
#ifndef FLOTILLA_SHARDING_SLOT_H_
#define FLOTILLA_SHARDING_SLOT_H_

#include <compare>
#include <cstdint>
#include <optional>
#include <string_view>

namespace flotilla::sharding {

inline constexpr uint32_t kSlotCount = 16384;

// A position on the ring, in [0, kSlotCount).
struct Slot {
  uint16_t value = 0;
  static void Fields(auto& self, auto& codec) { codec(self.value); }
  friend auto operator<=>(Slot, Slot) = default;
};

// CRC16-XMODEM. The checksum of "123456789" is 0x31c3.
uint16_t Crc16(std::string_view data);

// Returns the part of a key that is hashed: the text between its first '{' and the next '}'. If
// that text is missing or empty, returns the whole key. So "{{a}}" has the tag "{a", and "{}{a}"
// has none. Keys with the same tag share a slot, so one command can change them atomically.
std::string_view HashTag(std::string_view key);

// Crc16 of the hash tag, modulo 16,384.
Slot SlotOf(std::string_view key);

// Returns the slot of all keys in [from, to) if their common prefix contains a hash tag. An empty
// `to` means no upper bound.
std::optional<Slot> SlotOfRange(std::string_view from, std::string_view to);

// A contiguous range of slots, both ends included; never empty.
struct SlotRange {
  Slot first{0};
  Slot last{kSlotCount - 1};

  uint32_t size() const { return last.value - first.value + 1U; }
  bool HasAllSlots() const { return first.value == 0 && last.value == kSlotCount - 1; }
  bool Contains(Slot slot) const { return first <= slot && slot <= last; }
  // Whether a split just before `slot` leaves two non-empty slot ranges.
  bool IsCutBy(Slot slot) const { return first < slot && slot <= last; }
  static void Fields(auto& self, auto& codec) {
    codec(self.first, self.last);
    codec.Require(self.first <= self.last && self.last.value < kSlotCount);
  }
  friend bool operator==(const SlotRange&, const SlotRange&) = default;
};

}  // namespace flotilla::sharding

#endif  // FLOTILLA_SHARDING_SLOT_H_
