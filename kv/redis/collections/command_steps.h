// Steps that the commands of several types share.
#ifndef FLOTILLA_KV_REDIS_COLLECTIONS_COMMAND_STEPS_H_
#define FLOTILLA_KV_REDIS_COLLECTIONS_COMMAND_STEPS_H_

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "kv/redis/arguments.h"
#include "kv/redis/collections/collection.h"
#include "kv/redis/collections/ranks.h"
#include "kv/redis/commands.h"
#include "kv/redis/scan_filter.h"
#include "kv/redis/size_errors.h"

namespace flotilla::kv::redis {

// Makes a command of a function that takes the collection at the first key.
template <ValueType kType, Reply (*kRun)(const Request&, Collection&)>
Reply OnCollection(const Request& request) {
  Collection collection(request.store, request.key(), kType);
  return collection.has_wrong_type() ? kWrongType : kRun(request, collection);
}

inline Reply CountElements(const Request& /*request*/, Collection& collection) {
  return Count(collection.size());
}

// Likewise for SSCAN and ZSCAN. Redis checks their options only if the key exists.
template <ValueType kType, Reply (*kRun)(const Collection&, const ScanOptions&, const ScanFilter&)>
Reply OnScannedCollection(const Request& request) {
  ScanOptions options;
  const std::optional<Reply> error = ParseScanOptions(std::span(request.words).subspan(2), options);
  if (error == kInvalidCursor) return kInvalidCursor;
  const Collection collection(request.store, request.key(), kType);
  if (collection.has_wrong_type()) return kWrongType;
  if (collection.empty()) return ScanReply(0, 0, "");
  if (options.type.has_value()) return kSyntaxError;
  if (error.has_value()) return *error;
  return kRun(collection, options, ScanFilter(options.pattern, request.store));
}

inline Direction BackwardIf(bool condition) {
  return condition ? Direction::kBackward : Direction::kForward;
}

// Skips `offset` ranks in the given direction, and keeps at most `count` of the rest.
inline Ranks LimitRanks(Ranks ranks, Direction direction, uint64_t offset, uint64_t count) {
  if (offset >= ranks.count) return {};
  count = std::min(count, ranks.count - offset);
  const bool is_forward = direction == Direction::kForward;
  return {ranks.first + (is_forward ? offset : ranks.count - offset - count), count};
}

inline void WalkRanks(const Tree& tree, Ranks ranks, Direction direction, Tree::Visitor visit) {
  if (ranks.count == 0) return;
  tree.Walk(ranks.first + (direction == Direction::kForward ? 0 : ranks.count - 1), direction,
            [&](std::string_view element) { return visit(element) && --ranks.count > 0; });
}

// Bounds the time and memory of a command whose reply does not, such as a union or a sort.
class WorkLimit {
 public:
  static constexpr const char* kError = kTooManyElements;

  // Counts one element. Returns whether the command may go on.
  bool Admit(size_t bytes) {
    bytes_ += bytes + kElementOverhead;
    return !is_exceeded();
  }
  bool is_exceeded() const { return bytes_ > kProcessedBytesMax; }

 private:
  static constexpr size_t kElementOverhead = 32;
  static constexpr size_t kProcessedBytesMax = 32 << 20;

  size_t bytes_ = 0;
};

// Replaces whatever the key holds, or deletes it if there are no elements. Returns their number.
inline Reply StoreElements(Store& store, std::string_view key, ValueType type,
                           std::span<const std::string> elements) {
  Collection result(store, key, type, std::nullopt);
  if (!elements.empty())
    result.Insert(0, std::vector<std::string_view>(elements.begin(), elements.end()));
  result.Save();
  return Count(elements.size());
}

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_COLLECTIONS_COMMAND_STEPS_H_
