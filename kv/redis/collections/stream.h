// A stream and its ids.
//
// An element of the tree is an id, as two big-endian numbers of 8 bytes, and then the fields and
// values, each after its length. The metadata is the members of StreamState, as varints.
#ifndef FLOTILLA_KV_REDIS_COLLECTIONS_STREAM_H_
#define FLOTILLA_KV_REDIS_COLLECTIONS_STREAM_H_

#include <compare>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "kv/commands/redis_call.h"
#include "kv/redis/collections/collection.h"
#include "kv/redis/collections/ranks.h"
#include "kv/redis/reply.h"

namespace flotilla::kv::redis {

struct StreamId {
  uint64_t ms = 0;
  uint64_t sequence = 0;

  auto operator<=>(const StreamId&) const = default;
  std::string ToString() const { return std::to_string(ms) + "-" + std::to_string(sequence); }
  // Both wrap around.
  StreamId Next() const { return {ms + (sequence == UINT64_MAX ? 1 : 0), sequence + 1}; }
  StreamId Previous() const { return {ms - (sequence == 0 ? 1 : 0), sequence - 1}; }
};

inline constexpr StreamId kGreatestStreamId{UINT64_MAX, UINT64_MAX};

// Parses `ms-sequence` or `ms`.
std::optional<StreamId> ParseStreamId(std::string_view text, uint64_t default_sequence = 0);

std::string StreamElement(StreamId id, std::span<const std::string> fields_and_values = {});
StreamId IdOfElement(std::string_view element);
// Appends the element's id, fields and values.
void AppendEntryWords(std::string_view element, Words& words);
Reply EntryReply(std::string_view element);

struct StreamState {
  StreamId last;
  StreamId greatest_deleted;  // by XDEL
  int64_t entries_added = 0;
};

class Stream : public Collection {
 public:
  // An export cannot divide an entry, and import limits the strings in one record.
  static constexpr size_t kEntryFieldsMax = 32'768;

  Stream(Store& store, std::string_view key) : Collection(store, key, ValueType::kStream) {}
  Stream(Store& store, std::string_view key, const Item& item)
      : Collection(store, key, ValueType::kStream, item) {}

  StreamState state() const;
  void SetState(const StreamState& state);

  uint64_t CountBefore(StreamId id) const { return LowerBound(StreamElement(id)); }
  uint64_t CountThrough(StreamId id) const {
    return id >= state().last ? size() : CountBefore(id.Next());
  }
  // Lists at most `count` of these entries, or all if it is 0.
  Reply List(Ranks ranks, Direction direction, uint64_t count) const;
};

}  // namespace flotilla::kv::redis

#endif  // FLOTILLA_KV_REDIS_COLLECTIONS_STREAM_H_
