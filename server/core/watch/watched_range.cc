#include "server/core/watch/watched_range.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/coding.h"
#include "base/crc32c.h"
#include "sharding/page_token.h"

namespace flotilla::server {

namespace {

constexpr uint8_t kCursorVersion = 1;

}  // namespace

WatchedRange::WatchedRange(std::string from, std::string to)
    : from_(std::move(from)),
      to_(std::move(to)),
      fingerprint_(sharding::RangeFingerprint(from_, to_, /*reverse=*/false)) {
  const std::optional<sharding::Slot> slot =
      IsOneKey() ? sharding::SlotOf(from_) : sharding::SlotOfRange(from_, to_);
  if (slot.has_value()) slots_ = {*slot, *slot};
}

bool WatchedRange::IsOneKey() const {
  return to_.size() == from_.size() + 1 && to_.back() == '\0' && to_.starts_with(from_);
}

std::string_view WatchedRange::Prefix() const {
  const auto [in_from, in_to] = std::ranges::mismatch(from_, to_);
  auto size = static_cast<size_t>(in_from - from_.begin());
  // The keys of ["a/1", "a/2") all begin with "a/1".
  const bool ends_at_next = in_from != from_.end() && size + 1 == to_.size() &&
                            static_cast<uint8_t>(*in_from) + 1 == static_cast<uint8_t>(*in_to);
  if (ends_at_next) ++size;
  return std::string_view(from_).substr(0, size);
}

// A shard records the range as such, or as a part of all keys.
bool WatchedRange::IsEndedBy(const kv::Change& lapse) const {
  const kv::Row& range = lapse.row;
  return (range.key.empty() && range.value.empty()) || (range.key == from_ && range.value == to_);
}

std::string WatchedRange::EncodeCursor(const WatchCursor& cursor) const {
  std::string out(1, kCursorVersion);
  PutFixed64(out, cursor.cluster.value());
  PutFixed32(out, fingerprint_);
  for (const auto& [slots, revision, is_inside_command] : cursor.positions) {
    PutVarint(out, 2 * (slots.last.value - slots.first.value) + (is_inside_command ? 1 : 0));
    PutVarint(out, revision);
  }
  return WithCrc32c(std::move(out));
}

absl::StatusOr<WatchCursor> WatchedRange::DecodeCursor(std::string_view bytes) const {
  Decoder in(WithoutCrc32c(bytes).value_or(""));
  if (in.Fixed8() != kCursorVersion) in.Fail();
  WatchCursor cursor{.cluster = ClusterId(in.Fixed64())};
  if (in.Fixed32() != fingerprint_ && in.ok()) {
    return absl::InvalidArgumentError("the cursor belongs to a watch of other keys");
  }
  for (uint64_t first = slots_.first.value; in.ok() && first <= slots_.last.value;) {
    const uint64_t head = in.Varint();
    const uint64_t further = head / 2;
    if (further > slots_.last.value - first) in.Fail();
    const sharding::SlotRange slots{{static_cast<uint16_t>(first)},
                                    {static_cast<uint16_t>(first + further)}};
    cursor.positions.push_back({slots, in.Varint(), head % 2 == 1});
    first += further + 1;
  }
  if (in.ok() && in.done()) return cursor;
  return absl::InvalidArgumentError("the cursor is malformed; use one that a watch has returned");
}

}  // namespace flotilla::server
