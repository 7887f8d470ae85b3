// All thresholds of free disk space. As a disk fills, work stops in the order of the fields, so
// that what frees space stops last. The reserve counts as free
// (docs/reference/storage.md#full-disks).
#ifndef FLOTILLA_NODE_API_SPACE_LIMITS_H_
#define FLOTILLA_NODE_API_SPACE_LIMITS_H_

#include <algorithm>
#include <cstdint>

#include "base/check.h"

namespace flotilla::node {

// The part of `bytes` that exceeds `limit`.
constexpr uint64_t Beyond(uint64_t bytes, uint64_t limit) { return bytes - std::min(bytes, limit); }

struct SpaceLimits {
  // The log reports a full disk at half a segment. Deletes need it, so other writes stop earlier.
  explicit SpaceLimits(uint64_t min_free_bytes, uint64_t log_segment_bytes = 0)
      : writes(std::max(min_free_bytes, log_segment_bytes / 4 * 3)),
        compactions(min_free_bytes - min_free_bytes / 4),
        copies(writes / 2),
        reserve(min_free_bytes / 2),
        rewrites(writes / 4 + writes / 8),
        engines(min_free_bytes / 4),
        full_log(engines - engines / 4),
        tables(min_free_bytes / 8) {
    // A node must be able to compact a disk that it has filled itself.
    FLOTILLA_CHECK(writes >= compactions && compactions >= reserve);
    FLOTILLA_CHECK(writes >= copies && copies >= rewrites && rewrites >= engines);
    // Otherwise the engines could stop the log, or the log the flushes that free it.
    FLOTILLA_CHECK(reserve >= engines && engines >= full_log && full_log >= tables);
  }

  // Writes that need space stop here, and the balancer moves the node's leaderships away.
  uint64_t writes;
  // The engines compact only if a caller waits for it.
  uint64_t compactions;
  // New replicas, snapshots and splits must leave this much.
  uint64_t copies;
  // The usual size of the reserve, which is all that is free once other programs fill the disk.
  uint64_t reserve;
  // Requests that write a stored value again, such as a change of its expiry time, stop here.
  uint64_t rewrites;
  // The engines take only what fits into their memtables, and the log reports a full disk.
  uint64_t engines;
  // A log that has done so goes on down to here.
  uint64_t full_log;
  // Flushes and compactions leave this much for the files that a shard needs to open.
  uint64_t tables;

  // Writes resume this far above their limit. Leaderships move each time, and must not follow every
  // compacted file.
  uint64_t ResumeMargin() const { return writes / 8; }
  // Pending flushes and compactions of this size fit into the usual reserve.
  uint64_t CoveredByReserve() const { return reserve / 2; }
  // Unflushed writes beyond this count as used space.
  uint64_t UncountedMemtables() const { return writes / 4; }
  // So much of the log is not worth a flush of every shard.
  uint64_t NegligibleLog() const { return writes / 8; }
  // What the disk could take if all shards had to flush.
  uint64_t RoomForMemtables(uint64_t free_bytes) const { return Beyond(free_bytes, writes) / 4; }
};

}  // namespace flotilla::node

#endif  // FLOTILLA_NODE_API_SPACE_LIMITS_H_
