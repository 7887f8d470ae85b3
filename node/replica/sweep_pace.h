// Chooses how many rows a sweep examines. If earlier splits left many deleted rows uncompacted
// (space_reclaimer.h), the engine skips a hundred of them per live row, and other entries wait to
// be applied meanwhile. So pages are sized to take a few milliseconds.
#ifndef FLOTILLA_NODE_REPLICA_SWEEP_PACE_H_
#define FLOTILLA_NODE_REPLICA_SWEEP_PACE_H_

#include <algorithm>
#include <chrono>
#include <cstdint>

#include "base/clock.h"
#include "kv/command.h"

namespace flotilla::node {

class SweepPace {
 public:
  uint32_t rows() const { return rows_; }
  // What the last sweep took to be applied.
  void Took(Duration time) {
    constexpr Duration kLong = std::chrono::milliseconds(5);
    if (time > kLong) {
      rows_ = std::max(rows_ / 2, kFewest);
    } else if (time < kLong / 2) {
      rows_ = std::min(rows_ * 2, kv::SweepShard().rows);
    }
  }

 private:
  static constexpr uint32_t kFewest = 128;
  uint32_t rows_ = 256;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_REPLICA_SWEEP_PACE_H_
