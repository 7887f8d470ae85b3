// The history of a shard: the recent changes to watched keys (decision 37).
//
// The log holds commands, whose effects are unknown without the state. So a shard writes a row for
// each change to a key in a *kept range*, under the revision that the change took.
#ifndef FLOTILLA_KV_HISTORY_H_
#define FLOTILLA_KV_HISTORY_H_

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/coding.h"
#include "base/limit.h"
#include "kv/row.h"

namespace flotilla::kv {

struct HistoryState {
  uint64_t floor = 0;   // changes up to this revision may have been trimmed
  uint64_t newest = 0;  // the revision of the last change that was recorded
  uint64_t bytes = 0;   // of the rows of all changes
  uint64_t ranges = 0;  // that are kept

  bool empty() const { return bytes == 0 && ranges == 0; }
  friend bool operator==(const HistoryState&, const HistoryState&) = default;
};

// An empty `to` means no upper bound.
inline bool IsInRange(std::string_view key, std::string_view from, std::string_view to) {
  return from <= key && (to.empty() || key < to);
}

struct Change {
  enum class Type : uint8_t {
    kPut = 1,
    kDelete = 2,
    kExpire = 3,
    // No key has changed: the shard may have stopped recording [row.key, row.value).
    kLapse = 4,
  };
  Type type = Type::kPut;
  // The shard's revision before the command that made the change. It identifies that command.
  uint64_t command = 0;
  // Only a put has more than the key and a version.
  Row row{};
  // A transaction across shards gives a row its version when it prepares, and the change its
  // revision when it finishes. This is 0 for all other changes, whose revision is the version.
  uint64_t later_revision = 0;
  // A watch waits at an undecided change (RecordIntents), and skips an aborted one.
  enum class Outcome : uint8_t { kCommitted = 0, kUndecided = 1, kAborted = 2 };
  Outcome outcome = Outcome::kCommitted;

  uint64_t revision() const { return later_revision != 0 ? later_revision : row.version; }
  // An upper bound on its size in a message.
  size_t ByteSize() const { return 64 + row.key.size() + row.value.size(); }
  friend bool operator==(const Change&, const Change&) = default;
};
void PutChange(std::string& out, const Change& change);
Change TakeChange(Decoder& in);

struct ChangePage {
  std::vector<Change> changes{};
  uint64_t through = 0;       // the next page follows this revision
  bool has_more = false;      // the source has further changes
  bool is_partial = false;    // the page ends inside a command
  bool is_compacted = false;  // the wanted changes are gone, and the page is empty

  size_t ByteSize() const;
  friend bool operator==(const ChangePage&, const ChangePage&) = default;
};

// Collects changes into a page, which ends between two commands whenever that is possible.
class ChangePager {
 public:
  // A response with such a page still fits gRPC's default limit of 4 MiB.
  FLOTILLA_LIMIT(size_t, kMaxBytes, (4 << 20) - (64 << 10), 256);

  // The page ends at the first command that follows `max_bytes` of changes. It exceeds
  // `hard_limit` only if it has a single change.
  ChangePager(uint64_t after, size_t max_bytes, size_t hard_limit = kMaxBytes)
      : page_{.through = after}, max_bytes_(max_bytes), hard_limit_(hard_limit) {}

  // Call Visit for every change in order, and then Take if the change is wanted. Both return false
  // when the page has ended before that change.
  bool Visit(const Change& change);
  bool Take(Change change);
  // Ends the page before the change that would be visited next.
  void Stop() { EndAt(page_.through); }
  // The source has no changes beyond the visited ones up to `newest`, unless the page has ended.
  ChangePage Finish(uint64_t newest) &&;

 private:
  bool EndAt(uint64_t through);

  ChangePage page_;
  const size_t max_bytes_;
  const size_t hard_limit_;
  size_t bytes_ = 0;
  size_t visited_bytes_ = 0;
  uint64_t before_change_ = 0;  // page_.through before the last Visit
  // The command that is being visited, and where the page stood before it.
  uint64_t command_ = UINT64_MAX;
  uint64_t before_command_ = 0;
  size_t changes_before_command_ = 0;
};

}  // namespace flotilla::kv

#endif  // FLOTILLA_KV_HISTORY_H_
