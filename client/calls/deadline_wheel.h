// A timer wheel for many calls: a ring of buckets of a few milliseconds each. Setting, moving or
// cancelling a deadline costs a few stores, with one call or a hundred thousand. A timer per call
// would cost more than the call itself, and nearly all deadlines are cancelled before they expire.
#ifndef FLOTILLA_CLIENT_CALLS_DEADLINE_WHEEL_H_
#define FLOTILLA_CLIENT_CALLS_DEADLINE_WHEEL_H_

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "base/clock.h"
#include "client/calls/linked_list.h"

namespace flotilla::client {

// The base class of the wheel's entries. An entry leaves the wheel when it is destroyed.
class TimerEntry : public Linked<class TimerTag> {
 private:
  friend class DeadlineWheel;
  int64_t tick_ = 0;
};

class DeadlineWheel {
 public:
  // The wheel reports an entry on time or at most `granularity` late.
  DeadlineWheel(MonoTime now, Duration granularity);

  // Sets or moves the time of `entry`.
  void Schedule(TimerEntry& entry, MonoTime due);

  // Takes out one entry that is due; null when there is none (left). `now` must not go back.
  TimerEntry* PopDue(MonoTime now);

  // Takes out this entry if it is due, ahead of those that were due earlier.
  bool PopIfDue(TimerEntry& entry, MonoTime now);

  // When PopDue can next have something to report; nullopt when nothing is scheduled.
  std::optional<MonoTime> NextCheckTime() const;

 private:
  static constexpr size_t kBuckets = 1024;
  using Bucket = LinkedList<TimerEntry, TimerTag>;

  static constexpr size_t BucketOf(int64_t tick) { return static_cast<size_t>(tick) % kBuckets; }
  TimerEntry* FindDue(Bucket& bucket, int64_t tick) const;

  const Duration granularity_;
  // Each entry lies in the bucket of its tick. That is above cursor_, unless some are left due.
  int64_t cursor_;
  bool may_have_due_ = false;
  std::vector<Bucket> buckets_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CALLS_DEADLINE_WHEEL_H_
