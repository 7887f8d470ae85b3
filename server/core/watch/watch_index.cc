#include "server/core/watch/watch_index.h"

#include <string_view>

#include "base/check.h"
#include "sharding/slot_cover.h"

namespace flotilla::server {

void WatchIndex::Add(FeedReader& reader) {
  const WatchedRange& range = reader.range();
  const auto [entry, is_new] = by_prefix_.try_emplace(std::string(range.Prefix()));
  if (is_new) ++prefix_lengths_[entry->first.size()];
  entry->second.push_back(&reader);
  if (!range.slots().HasAllSlots()) single_slots_.insert(range.slots().first);
  progress_intervals_.insert(reader.progress_interval());
}

void WatchIndex::Remove(FeedReader& reader) {
  const WatchedRange& range = reader.range();
  const auto entry = by_prefix_.find(range.Prefix());
  FLOTILLA_CHECK(entry != by_prefix_.end());
  const size_t removed = std::erase(entry->second, &reader);
  FLOTILLA_CHECK_EQ(removed, size_t{1});
  if (entry->second.empty()) {
    if (--prefix_lengths_[entry->first.size()] == 0) prefix_lengths_.erase(entry->first.size());
    by_prefix_.erase(entry);
  }
  if (!range.slots().HasAllSlots()) single_slots_.erase(single_slots_.find(range.slots().first));
  progress_intervals_.erase(progress_intervals_.find(reader.progress_interval()));
}

bool WatchIndex::HasReadersOf(const sharding::SlotRange& slots) const {
  if (size() > single_slots_.size()) return true;
  const auto next = single_slots_.lower_bound(slots.first);
  return next != single_slots_.end() && slots.Contains(*next);
}

std::vector<FeedReader*> WatchIndex::ReadersOf(const sharding::SlotRange& slots) const {
  std::vector<FeedReader*> found;
  for (const auto& [prefix, readers] : by_prefix_) {
    for (FeedReader* const reader : readers) {
      if (sharding::Overlap(reader->range().slots(), slots).has_value()) found.push_back(reader);
    }
  }
  return found;
}

void WatchIndex::WakeReadersOf(const kv::Change& change) const {
  const std::string_view key = change.row.key;
  const bool is_lapse = change.type == kv::Change::Type::kLapse;
  if (is_lapse && key.empty() && change.row.value.empty()) {
    for (FeedReader* const reader : ReadersOf(sharding::SlotRange())) reader->Wake();
    return;
  }
  // The key of another lapse is the start of its range, and so begins with that range's prefix.
  for (const auto& [length, count] : prefix_lengths_) {
    if (length > key.size()) return;
    const auto entry = by_prefix_.find(key.substr(0, length));
    if (entry == by_prefix_.end()) continue;
    for (FeedReader* const reader : entry->second) {
      const WatchedRange& range = reader->range();
      if (is_lapse ? range.IsEndedBy(change) : range.Contains(key)) reader->Wake();
    }
  }
}

}  // namespace flotilla::server
