// Says when a shard's leader must trim the history of watched keys (kv/history.h).
#ifndef FLOTILLA_NODE_STATE_HISTORY_PACE_H_
#define FLOTILLA_NODE_STATE_HISTORY_PACE_H_

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <optional>

#include "base/clock.h"
#include "base/limit.h"
#include "kv/applied_state.h"
#include "kv/commands/history_operations.h"
#include "node/api/options.h"

namespace flotilla::node {

class HistoryPace {
 public:
  // Returns the command for the next page, if one is due. Call EndPage before the next call.
  std::optional<kv::TrimHistory> BeginPage(const kv::AppliedState& applied,
                                           const NodeOptions& options, MonoTime now,
                                           bool disk_low = false) {
    // Deleting keys would free no space while the history keeps their values.
    static constexpr uint64_t kBytesOnLowDisk = 1 << 20;
    FLOTILLA_LIMIT(uint32_t, kRowsPerPage, 4096, 1);
    FLOTILLA_LIMIT(Duration, kBetweenPages, 10ms, 1ms);
    if (applied.history.empty() || now < last_page_ + kBetweenPages) {
      return std::nullopt;
    }
    // History ages by session time, to which one entry adds a tenth of the idle expiry at most.
    const Duration interval =
        std::min(options.history_retention / 16, applied.session_limits.idle_expiry / 20);
    const bool is_due = has_backlog_ || applied.history.bytes > options.history_bytes ||
                        now >= last_page_ + interval;
    if (!is_due) return std::nullopt;
    last_page_ = now;
    // The margin keeps a busy shard from trimming a few rows at a time.
    const uint64_t keep_bytes = options.history_bytes - options.history_bytes / 32;
    return kv::TrimHistory{
        .keep_ms = static_cast<uint64_t>(options.history_retention / std::chrono::milliseconds(1)),
        .keep_bytes = disk_low ? std::min(keep_bytes, kBytesOnLowDisk) : keep_bytes,
        .rows = kRowsPerPage};
  }

  void EndPage(bool has_backlog) { has_backlog_ = has_backlog; }

 private:
  MonoTime last_page_{};
  bool has_backlog_ = false;
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_STATE_HISTORY_PACE_H_
