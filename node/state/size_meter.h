// Estimates the size of a shard's live rows, for the balancer. The engine's own figure includes
// deleted and replaced rows, and after a split the whole other half. A split is permanent, so a
// size above the split limit is reported only once a measurement of the tables has confirmed it.
#ifndef FLOTILLA_NODE_STATE_SIZE_METER_H_
#define FLOTILLA_NODE_STATE_SIZE_METER_H_

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "kv/applied_state.h"
#include "storage/engine.h"

namespace flotilla::node {

class SizeMeter {
 public:
  // Both outlive this, and always describe the replica's current state.
  SizeMeter(const kv::AppliedState& applied, const storage::EngineStats& stats)
      : applied_(applied), stats_(stats) {}

  // The shard's version, or nullopt while it still has rows of the other half of a split.
  std::optional<uint64_t> SweptVersion() const {
    if (applied_.sweep_from.has_value() || applied_.IsNewborn()) return std::nullopt;
    return applied_.descriptor.version;
  }
  // `version` is what SweptVersion returned before the measurement began.
  void OnMeasured(std::optional<uint64_t> version, const storage::SpaceUse& use,
                  std::vector<sharding::Slot> slots = {}) {
    slots_ = std::move(slots);
    measured_version_ = version;
    live_bytes_ = Minus(use.bytes, use.garbage_bytes);
    garbage_bytes_ = use.garbage_bytes;
  }

  // Returns 0 while the size is unknown. `split_bytes` is 0 if shards are not split by size.
  uint64_t Bytes(uint64_t split_bytes) const {
    if (split_bytes == 0) return Estimate();
    return std::min(Estimate(), std::max(split_bytes, Confirmed()));
  }
  // Whether the shard may be above the limit, which a flush and a measurement would settle.
  bool AwaitsMeasurement(uint64_t split_bytes) const {
    return split_bytes > 0 && Estimate() > split_bytes && Confirmed() <= split_bytes;
  }
  // Where the bytes are, if the shard is large enough to be split.
  std::vector<sharding::Slot> Sample(uint64_t split_bytes) const {
    return split_bytes > 0 && Confirmed() > split_bytes ? slots_ : std::vector<sharding::Slot>();
  }
  bool MayBeFarAbove(uint64_t split_bytes) const { return Estimate() / 5 * 4 > split_bytes; }

 private:
  static uint64_t Minus(uint64_t a, uint64_t b) { return a - std::min(a, b); }
  bool IsMeasured() const { return measured_version_ == applied_.descriptor.version; }
  // The history does not count, because a split would only copy it.
  uint64_t Confirmed() const {
    return IsMeasured() ? Minus(live_bytes_, applied_.history.bytes) : 0;
  }
  uint64_t Estimate() const {
    if (!SweptVersion().has_value()) return 0;
    const uint64_t stored = Minus(stats_.bytes, applied_.history.bytes);
    // A compaction may have dropped the garbage since it was measured.
    const uint64_t bytes = IsMeasured()
                               ? std::max(Confirmed(), Minus(stored, garbage_bytes_))
                               : std::min(stored, applied_.owned_bytes_max.value_or(UINT64_MAX));
    return std::max<uint64_t>(bytes, 1);
  }

  const kv::AppliedState& applied_;
  const storage::EngineStats& stats_;
  // The last measurement. It covers the flushed rows only.
  std::optional<uint64_t> measured_version_;
  uint64_t live_bytes_ = 0;
  uint64_t garbage_bytes_ = 0;
  std::vector<sharding::Slot> slots_;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_SIZE_METER_H_
