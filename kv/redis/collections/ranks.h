// Ranges of positions in a collection.
#ifndef FLOTILLA_KV_REDIS_COLLECTIONS_RANKS_H_
#define FLOTILLA_KV_REDIS_COLLECTIONS_RANKS_H_

#include <algorithm>
#include <cstdint>

namespace flotilla::kv::redis {

struct Ranks {
  uint64_t first = 0;
  uint64_t count = 0;
};

// Both indexes are included, and negative ones count from the end.
inline Ranks RanksBetween(int64_t start, int64_t stop, uint64_t size) {
  const auto end = static_cast<int64_t>(size);
  start = start < 0 ? std::max<int64_t>(start + end, 0) : start;
  stop = stop < 0 ? stop + end : std::min(stop, end - 1);
  if (start > stop) return {};
  return {static_cast<uint64_t>(start), static_cast<uint64_t>(stop - start + 1)};
}

// `end` is excluded, and may be less than `first`.
inline Ranks RanksUpTo(uint64_t first, uint64_t end) { return {first, end - std::min(first, end)}; }

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_COLLECTIONS_RANKS_H_
