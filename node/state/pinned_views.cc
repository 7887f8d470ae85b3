#include "node/state/pinned_views.h"

#include <algorithm>
#include <tuple>
#include <vector>

#include "base/limit.h"

namespace flotilla::node {

void PinnedViews::Pin(const std::shared_ptr<const PinnedView>& view, MonoTime now) {
  const std::vector<uint64_t>& numbers = view->pinned_as->views;
  while (!views_.empty() && views_.size() + numbers.size() > kMaxViews) {
    std::map<uint64_t, int> by_reader;
    for (const auto& entry : views_) ++by_reader[entry.first >> kv::kViewReaderShift];
    const auto worth = [&by_reader](const auto& entry) {
      return std::tuple(-by_reader[entry.first >> kv::kViewReaderShift], entry.second.was_read,
                        entry.second.used_at);
    };
    views_.erase(std::ranges::min_element(views_, {}, worth));
  }
  for (const uint64_t number : numbers)
    views_[number] = {.view = view, .used_at = now, .renewed_at = now};
}

void PinnedViews::DropUnused(MonoTime now) {
  std::erase_if(views_,
                [now](const auto& entry) { return now - entry.second.used_at > kLongestUnused; });
}

void PinnedViews::DropUnsaved() {
  std::erase_if(views_, [](const auto& entry) { return !entry.second.view->is_saved(); });
}

std::vector<std::shared_ptr<const PinnedView>> PinnedViews::All() const {
  std::vector<std::shared_ptr<const PinnedView>> all;
  all.reserve(views_.size());
  for (const auto& [number, entry] : views_) all.push_back(entry.view);
  return all;
}

bool PinnedViews::TakeRenewal(uint64_t number, MonoTime now) {
  FLOTILLA_LIMIT(Duration, kBetweenRenewals, 5s, 100ms);
  MonoTime& renewed_at = views_.at(number).renewed_at;
  if (now < renewed_at + kBetweenRenewals) return false;
  renewed_at = now;
  return true;
}

bool PinnedViews::Touch(uint64_t number, MonoTime now) {
  const auto entry = views_.find(number);
  if (entry == views_.end()) return false;
  entry->second.was_read = true;
  entry->second.used_at = now;
  return true;
}

std::shared_ptr<const PinnedView> PinnedViews::Find(uint64_t number) const {
  const auto entry = views_.find(number);
  return entry == views_.end() ? nullptr : entry->second.view;
}

std::optional<uint64_t> PinnedViews::Oldest() const {
  std::optional<uint64_t> oldest;
  for (const auto& [number, entry] : views_) {
    if (entry.view->is_saved()) continue;
    oldest = std::min(oldest.value_or(UINT64_MAX), entry.view->pinned_as->as_of.index.value());
  }
  return oldest;
}

}  // namespace flotilla::node
