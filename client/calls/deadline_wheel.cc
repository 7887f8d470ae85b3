#include "client/calls/deadline_wheel.h"

#include <algorithm>
#include <utility>

namespace flotilla::client {

DeadlineWheel::DeadlineWheel(MonoTime now, Duration granularity)
    : granularity_(granularity),
      cursor_(now.time_since_epoch() / granularity),
      buckets_(kBuckets) {}

void DeadlineWheel::Schedule(TimerEntry& entry, MonoTime due) {
  const int64_t rounded_up = (due.time_since_epoch() + granularity_ - Duration(1)) / granularity_;
  entry.tick_ = std::max(rounded_up, cursor_ + 1);
  buckets_[BucketOf(entry.tick_)].PushBack(entry);
}

TimerEntry* DeadlineWheel::FindDue(Bucket& bucket, int64_t tick) const {
  for (TimerEntry* entry = bucket.front(); entry != nullptr; entry = bucket.Next(*entry)) {
    if (entry->tick_ <= tick) return entry;
  }
  return nullptr;
}

TimerEntry* DeadlineWheel::PopDue(MonoTime now) {
  const int64_t current = now.time_since_epoch() / granularity_;
  // After a long pause one turn of the wheel meets every entry.
  if (!std::exchange(may_have_due_, true))
    cursor_ = std::max(cursor_, current - static_cast<int64_t>(kBuckets));
  while (cursor_ < current) {
    if (TimerEntry* due = FindDue(buckets_[BucketOf(cursor_ + 1)], current)) {
      due->Unlink();
      return due;
    }
    ++cursor_;
  }
  may_have_due_ = false;
  return nullptr;
}

bool DeadlineWheel::PopIfDue(TimerEntry& entry, MonoTime now) {
  if (!entry.linked() || entry.tick_ > now.time_since_epoch() / granularity_) return false;
  entry.Unlink();
  return true;
}

std::optional<MonoTime> DeadlineWheel::NextCheckTime() const {
  if (may_have_due_) return MonoTime((cursor_ + 1) * granularity_);
  bool any = false;
  for (int64_t tick = cursor_ + 1; tick <= cursor_ + static_cast<int64_t>(kBuckets); ++tick) {
    const Bucket& bucket = buckets_[BucketOf(tick)];
    for (TimerEntry* entry = bucket.front(); entry != nullptr; entry = bucket.Next(*entry)) {
      any = true;
      if (entry->tick_ == tick) return MonoTime(tick * granularity_);
    }
  }
  // All are more than a turn away.
  if (any) return MonoTime((cursor_ + static_cast<int64_t>(kBuckets)) * granularity_);
  return std::nullopt;
}

}  // namespace flotilla::client
