// Who has which watches open on this node, for their limits and for administrators.
#ifndef FLOTILLA_SERVER_CORE_WATCH_OPEN_WATCHES_H_
#define FLOTILLA_SERVER_CORE_WATCH_OPEN_WATCHES_H_

#include <cstdint>
#include <map>
#include <string>
#include <utility>

#include "base/clock.h"
#include "base/fair_share.h"
#include "server/core/watch/watched_range.h"

namespace flotilla::server {

// Lives on the node's executor.
class OpenWatches {
 public:
  // The limit on the bounds of all ranges together.
  static constexpr uint64_t kMaxBytes = 8 << 20;

  struct Entry {
    const WatchedRange& range;  // outlives the entry
    std::string user;
    std::string address;
    MonoTime opened;

    Usage usage() const { return {1, range.from().size() + range.to().size()}; }
  };

  // Returns the watch's number, which is higher than all before.
  uint64_t Add(Entry entry) {
    usage_.Add(entry.user, entry.usage());
    entries_.emplace(++last_number_, std::move(entry));
    return last_number_;
  }
  void Remove(uint64_t number) {
    const Entry& entry = entries_.at(number);
    usage_.Remove(entry.user, entry.usage());
    entries_.erase(number);
  }

  const UsageByUser& usage() const { return usage_; }
  const std::map<uint64_t, Entry>& by_number() const { return entries_; }

 private:
  std::map<uint64_t, Entry> entries_;
  UsageByUser usage_;
  uint64_t last_number_ = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_WATCH_OPEN_WATCHES_H_
