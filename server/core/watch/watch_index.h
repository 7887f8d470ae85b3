// Finds the watches that a change concerns, without looking at the others.
#ifndef FLOTILLA_SERVER_CORE_WATCH_WATCH_INDEX_H_
#define FLOTILLA_SERVER_CORE_WATCH_WATCH_INDEX_H_

#include <cstddef>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "base/clock.h"
#include "kv/history.h"
#include "node/api/request.h"
#include "server/core/watch/watched_range.h"
#include "sharding/slot.h"

namespace flotilla::server {

// A watch, as the feeds see it.
class FeedReader {
 public:
  virtual const WatchedRange& range() const = 0;
  virtual Duration progress_interval() const = 0;
  // A feed is about to advance over something that concerns the watch.
  virtual void Wake() = 0;
  // Ends the watch, which leaves the index.
  virtual void Fail(const node::Error& error) = 0;

 protected:
  ~FeedReader() = default;
};

class WatchIndex {
 public:
  void Add(FeedReader& reader);
  void Remove(FeedReader& reader);

  size_t size() const { return progress_intervals_.size(); }
  // Precondition: there is a reader.
  Duration shortest_progress_interval() const { return *progress_intervals_.begin(); }
  bool HasReadersOf(const sharding::SlotRange& slots) const;
  std::vector<FeedReader*> ReadersOf(const sharding::SlotRange& slots) const;
  void WakeReadersOf(const kv::Change& change) const;

 private:
  // A key is looked up once for each length that the prefixes have.
  std::map<std::string, std::vector<FeedReader*>, std::less<>> by_prefix_;
  std::map<size_t, size_t> prefix_lengths_;     // with the number of prefixes of that length
  std::multiset<sharding::Slot> single_slots_;  // of the readers that have only one
  std::multiset<Duration> progress_intervals_;  // of all readers
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_WATCH_WATCH_INDEX_H_
