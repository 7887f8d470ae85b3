// The keys of a watch, and its cursor: a position in the history of each of their slots
// (docs/formats.md, "Watch cursor").
#ifndef FLOTILLA_SERVER_CORE_WATCH_WATCHED_RANGE_H_
#define FLOTILLA_SERVER_CORE_WATCH_WATCHED_RANGE_H_

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "base/ids.h"
#include "kv/history.h"
#include "sharding/slot.h"

namespace flotilla::server {

// The watch has reported the changes to these slots up to this revision. Both halves of a split
// continue the revisions and inherit the history, so the position fits whichever shard owns a slot.
struct CursorPosition {
  sharding::SlotRange slots;
  uint64_t revision = 0;
  // The rest of that revision's command must be reported before any other change.
  bool is_inside_command = false;

  friend bool operator==(const CursorPosition&, const CursorPosition&) = default;
};

struct WatchCursor {
  ClusterId cluster;
  std::vector<CursorPosition> positions;  // ascending; they cover exactly the range's slots

  friend bool operator==(const WatchCursor&, const WatchCursor&) = default;
};

class WatchedRange {
 public:
  // An empty `to` means no upper bound.
  WatchedRange(std::string from, std::string to);

  const std::string& from() const { return from_; }
  const std::string& to() const { return to_; }
  uint32_t fingerprint() const { return fingerprint_; }
  // One slot if all keys of the range share it, and else all slots.
  const sharding::SlotRange& slots() const { return slots_; }
  // Every key of the range begins with this.
  std::string_view Prefix() const;

  bool Contains(std::string_view key) const { return kv::IsInRange(key, from_, to_); }
  // Whether a change of the type kLapse may have ended the recording of this range.
  bool IsEndedBy(const kv::Change& lapse) const;

  std::string EncodeCursor(const WatchCursor& cursor) const;
  // kInvalidArgument: the cursor is malformed, or belongs to another range.
  absl::StatusOr<WatchCursor> DecodeCursor(std::string_view bytes) const;

 private:
  bool IsOneKey() const;

  std::string from_;
  std::string to_;
  sharding::SlotRange slots_;
  uint32_t fingerprint_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_WATCH_WATCHED_RANGE_H_
