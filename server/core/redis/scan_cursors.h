// Remembers where scans stand. A position is a key, and clients take a cursor for a number.
//
// A cursor holds on the node that gave it out, until newer ones have filled the memory.
#ifndef FLOTILLA_SERVER_CORE_REDIS_SCAN_CURSORS_H_
#define FLOTILLA_SERVER_CORE_REDIS_SCAN_CURSORS_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <utility>

#include "base/limit.h"
#include "server/core/gateway/key_walk.h"

namespace flotilla::server::redis {

class ScanCursors {
 public:
  // A random start keeps the cursors of other nodes and earlier runs from being taken for ours.
  // They stay below 2^53, for clients that keep numbers as doubles.
  explicit ScanCursors(uint64_t random) : first_(1 + (random >> 12)) {}

  uint64_t Add(WalkPosition position) {
    bytes_ += BytesOf(positions_.emplace_back(std::move(position)));
    for (; bytes_ > kBytesMax; positions_.pop_front(), ++first_)
      bytes_ -= BytesOf(positions_.front());
    return first_ + positions_.size() - 1;
  }

  std::optional<WalkPosition> Find(uint64_t cursor) const {
    if (cursor < first_ || cursor - first_ >= positions_.size()) return std::nullopt;
    return positions_[cursor - first_];
  }

 private:
  FLOTILLA_LIMIT(size_t, kBytesMax, 32 << 20, 64 << 10);

  static size_t BytesOf(const WalkPosition& position) {
    size_t bytes = sizeof(WalkPosition);
    for (const SlotSpan& span : position) bytes += sizeof(span) + span.from.size();
    return bytes;
  }

  uint64_t first_;
  std::deque<WalkPosition> positions_;
  size_t bytes_ = 0;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_SCAN_CURSORS_H_
