#include "backup/timeline.h"

#include <algorithm>

namespace flotilla::backup {

namespace {

// When the clocks had gone back, release 0.2.0 gave a point its predecessor's time and a
// nanosecond. The clocks may have been ahead before, most likely since the longest interval.
void DoubtIntervalsBeforeMadeUpTimes(std::vector<TimelineEntry>& entries) {
  const auto length = [](const TimelineEntry& entry) {
    return entry.previous == nullptr ? Duration(0) : entry.point->time - entry.previous->time;
  };
  TimelineEntry* longest = nullptr;
  for (TimelineEntry& entry : entries) {
    if (length(entry) != Duration(1)) {
      if (longest == nullptr || length(entry) > length(*longest)) longest = &entry;
    } else if (longest != nullptr) {
      *longest = {.point = longest->point};
      longest = nullptr;
    }
  }
}

}  // namespace

std::vector<TimelineEntry> OrderByTime(const std::vector<const Point*>& points) {
  std::vector<TimelineEntry> entries;
  entries.reserve(points.size());
  const Point* before = nullptr;
  for (const Point* point : points) {
    entries.push_back({point, before, /*is_start=*/before == nullptr && point->number <= 1});
    before = point;
  }
  DoubtIntervalsBeforeMadeUpTimes(entries);
  std::ranges::stable_sort(entries, {}, [](const TimelineEntry& one) { return one.point->time; });
  before = nullptr;
  for (TimelineEntry& entry : entries) {
    if (entry.previous != before) entry = {.point = entry.point};
    before = entry.point;
  }
  return entries;
}

}  // namespace flotilla::backup
