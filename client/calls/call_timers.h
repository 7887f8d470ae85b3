// The due times of all calls, behind one timer of the core's executor.
#ifndef FLOTILLA_CLIENT_CALLS_CALL_TIMERS_H_
#define FLOTILLA_CLIENT_CALLS_CALL_TIMERS_H_

#include <algorithm>
#include <chrono>
#include <utility>

#include "base/clock.h"
#include "base/executor.h"
#include "base/limit.h"
#include "client/calls/deadline_wheel.h"

namespace flotilla::client {

class CallTimers {
 public:
  // `on_due` takes the entries with PopDue, and then calls Arm.
  CallTimers(MonoTime now, Executor& executor, Task on_due)
      : executor_(executor), on_due_(std::move(on_due)), wheel_(now, kWheelGranularity) {}
  ~CallTimers() { executor_.Cancel(timer_); }

  // Takes effect with the next Arm, so that a batch of calls moves the timer once.
  void Schedule(TimerEntry& entry, MonoTime due) {
    wheel_.Schedule(entry, due);
    if (due < timer_at_) timer_moved_ = true;
  }
  TimerEntry* PopDue(MonoTime now) { return wheel_.PopDue(now); }
  bool PopIfDue(TimerEntry& entry, MonoTime now) { return wheel_.PopIfDue(entry, now); }
  // Keeps the timer from firing before `time`, even if entries are due.
  void PauseUntil(MonoTime time) { not_before_ = time; }

  void Arm() {
    if (!std::exchange(timer_moved_, false)) return;
    executor_.Cancel(std::exchange(timer_, 0));
    timer_at_ = wheel_.NextCheckTime().value_or(MonoTime::max());
    if (timer_at_ == MonoTime::max()) return;
    timer_ = executor_.PostAt(std::max(timer_at_, not_before_), [this] {
      timer_ = 0;
      timer_moved_ = true;
      on_due_();
    });
  }

 private:
  FLOTILLA_LIMIT(Duration, kWheelGranularity, 2ms, 1ms);

  Executor& executor_;
  Task on_due_;
  DeadlineWheel wheel_;
  TimerId timer_ = 0;
  MonoTime not_before_ = MonoTime::min();
  MonoTime timer_at_ = MonoTime::max();  // max: no timer is set
  bool timer_moved_ = false;             // something may be due before timer_at_
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_CALLS_CALL_TIMERS_H_
