// Remembers where scans stand. A position is a key, and clients take a cursor for a number.
//
// A cursor holds on the node that gave it out, until newer ones have filled the memory.
#ifndef FLOTILLA_SERVER_REDIS_SCAN_CURSORS_H_
#define FLOTILLA_SERVER_REDIS_SCAN_CURSORS_H_

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "sharding/slot.h"

namespace flotilla::server::redis {

// The keys of some slots, from one key on.
struct Stretch {
  sharding::Arc slots;
  std::string from;
};
// What a scan has yet to read, the next stretch last.
using ScanPosition = std::vector<Stretch>;

class ScanCursors {
 public:
  // A random start keeps the cursors of other nodes and earlier runs from being taken for ours.
  // They stay below 2^53, for clients that keep numbers as doubles.
  explicit ScanCursors(uint64_t random) : first_(1 + (random >> 12)) {}

  uint64_t Add(ScanPosition position) {
    bytes_ += BytesOf(positions_.emplace_back(std::move(position)));
    for (; bytes_ > kBytesMax; positions_.pop_front(), ++first_)
      bytes_ -= BytesOf(positions_.front());
    return first_ + positions_.size() - 1;
  }

  std::optional<ScanPosition> Find(uint64_t cursor) const {
    if (cursor < first_ || cursor - first_ >= positions_.size()) return std::nullopt;
    return positions_[cursor - first_];
  }

 private:
  static constexpr size_t kBytesMax = 32 << 20;

  static size_t BytesOf(const ScanPosition& position) {
    size_t bytes = sizeof(ScanPosition);
    for (const Stretch& stretch : position) bytes += sizeof(stretch) + stretch.from.size();
    return bytes;
  }

  uint64_t first_;
  std::deque<ScanPosition> positions_;
  size_t bytes_ = 0;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_REDIS_SCAN_CURSORS_H_
