// Short forms of slots and slot ranges.

#ifndef FLOTILLA_TESTS_SHARDING_SHORTHAND_H_
#define FLOTILLA_TESTS_SHARDING_SHORTHAND_H_

#include <cstdint>

#include "sharding/slot.h"

namespace flotilla::sharding {

inline constexpr uint16_t kLast = kSlotCount - 1;

inline SlotRange Of(uint64_t first, uint64_t last) {
  return {Slot{static_cast<uint16_t>(first)}, Slot{static_cast<uint16_t>(last)}};
}

}  // namespace flotilla::sharding

#endif  // FLOTILLA_TESTS_SHARDING_SHORTHAND_H_
