// A scan as a range: the iterator fetches pages on demand.
//
//   for (auto& entry : client.Scan(KeyRange::Prefix("user/"))) {
//     if (!entry.ok()) return entry.status();
//     Show(entry->key, entry->value);
//   }
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_SCAN_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_SCAN_H_

#include <cstddef>
#include <iterator>
#include <memory>
#include <optional>
#include <string>

#include "flotilla/export.h"
#include "flotilla/status.h"
#include "flotilla/types.h"

namespace flotilla {
inline namespace client_v1 {

class KvClient;

// A scan reports each key at most once, as it was at some moment between the scan's start and end,
// and includes every key that exists throughout. Within a page, the keys of one hash slot are read
// atomically. The scan as a whole is a snapshot only with ScanOptions::snapshot.
//
// The range keeps that snapshot alive for as long as it advances at least every 45 seconds. It
// closes the snapshot after its last page (but see ScanOptions::keep_snapshot) or when it is
// destroyed, except after an error: the scan can then be resumed.
//
// Iterate once, from one thread. The client must outlive the range.
class FLOTILLA_EXPORT ScanRange {
 public:
  class Iterator {
   public:
    using iterator_category = std::input_iterator_tag;
    using value_type = StatusOr<Entry>;
    using difference_type = std::ptrdiff_t;
    using pointer = StatusOr<Entry>*;
    using reference = StatusOr<Entry>&;

    reference operator*() const { return *range_->current_; }
    pointer operator->() const { return &*range_->current_; }
    Iterator& operator++() {
      if (!range_->Advance()) range_ = nullptr;
      return *this;
    }
    void operator++(int) { ++*this; }
    friend bool operator==(const Iterator& a, const Iterator& b) { return a.range_ == b.range_; }
    friend bool operator!=(const Iterator& a, const Iterator& b) { return !(a == b); }

   private:
    friend class ScanRange;
    explicit Iterator(ScanRange* range) : range_(range) {}
    ScanRange* range_;  // null: the end
  };

  ScanRange(KvClient& client, KeyRange range, ScanOptions options);

  // Fetches the first page. An error is the last element.
  Iterator begin() { return Iterator(Advance() ? this : nullptr); }
  Iterator end() { return Iterator(nullptr); }

  // The token that resumes this scan (ScanOptions::page_token). It points at the current page, so
  // the resumed scan may repeat some entries but misses none.
  const std::string& page_token() const { return options_.page_token; }

  // Names the scan's snapshot, for RedisOptions. Empty before the first page and after an error.
  const std::string& snapshot_token() const { return page_.snapshot_token; }
  // Keeps the snapshot alive in all its shards while the range does not advance. Call it as often
  // as you like: it waits for one small read every ten seconds.
  void KeepSnapshotAlive();

 private:
  class Snapshot;

  // Brings the next element into current_; false at the end.
  bool Advance();
  // Returns false on failure, with the error in current_.
  bool FetchPage();
  void NoteFetched(size_t entries);

  KvClient* client_;
  KeyRange range_;
  ScanOptions options_;
  uint64_t left_;  // entries left until the limit
  ScanPage page_;
  size_t position_ = 0;  // in page_
  bool done_ = false;    // no page follows
  bool failed_ = false;
  std::optional<StatusOr<Entry>> current_;
  std::shared_ptr<Snapshot> snapshot_;  // shared with copies of the range
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_SCAN_H_
