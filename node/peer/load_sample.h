// A random sample of a shard's recent requests, counted by slot.
#ifndef FLOTILLA_NODE_PEER_LOAD_SAMPLE_H_
#define FLOTILLA_NODE_PEER_LOAD_SAMPLE_H_

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/limit.h"
#include "sharding/slot.h"

namespace flotilla::node {

struct LoadSample {
  FLOTILLA_LIMIT(size_t, kMaxPicked, 32, 4);

  struct At {
    sharding::Slot slot;
    uint64_t requests = 0;
    static void Fields(auto& self, auto& codec) { codec(self.slot, self.requests); }
    friend bool operator==(const At&, const At&) = default;
  };

  // At most kMaxPicked. Requests without a single slot, such as scans, are counted only here.
  uint64_t picked = 0;
  // Ascending by slot. Invariant: their requests are `picked` in sum, or fewer.
  std::vector<At> slots;

  static void Fields(auto& self, auto& codec) {
    codec(self.picked);
    codec.Require(self.picked <= kMaxPicked);
    codec.AtMost(self.picked, self.slots);
    uint64_t left = self.picked;
    uint32_t lowest = 0;
    for (const At& at : self.slots) {
      codec.Require(at.slot.value >= lowest && at.slot.value < sharding::kSlotCount);
      codec.Require(at.requests <= left);
      lowest = at.slot.value + 1U;
      left -= at.requests;
    }
  }
  friend bool operator==(const LoadSample&, const LoadSample&) = default;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_PEER_LOAD_SAMPLE_H_
