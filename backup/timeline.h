// Orders the points of a backup by their times, which a clock that jumps has left in any order.
#ifndef FLOTILLA_BACKUP_TIMELINE_H_
#define FLOTILLA_BACKUP_TIMELINE_H_

#include <vector>

#include "backup/point.h"

namespace flotilla::backup {

// A point, and what is known about the times just before its own.
struct TimelineEntry {
  const Point* point = nullptr;
  // Set if the times back to the previous entry lie between that point and this one.
  const Point* previous = nullptr;
  // The backup began with this point, and its checkpoints may reach earlier times.
  bool is_start = false;
};

// `points` are in the order in which they were taken. Two of them enclose a time only if they are
// neighbours in both orders. Otherwise the clocks have skipped that time, or have shown it twice.
std::vector<TimelineEntry> OrderByTime(const std::vector<const Point*>& points);

}  // namespace flotilla::backup

#endif  // FLOTILLA_BACKUP_TIMELINE_H_
