// The clock and executor of the fake client. It has no thread: whoever calls the fake takes the
// loop's lock, and runs what is due before returning.
#ifndef FLOTILLA_CLIENT_SHELL_FAKE_FAKE_LOOP_H_
#define FLOTILLA_CLIENT_SHELL_FAKE_FAKE_LOOP_H_

#include <atomic>
#include <chrono>
#include <deque>
#include <map>
#include <mutex>
#include <utility>

#include "base/clock.h"
#include "base/executor.h"
#include "base/mutex.h"

namespace flotilla::client::fake {

// Now, Post and Run are thread-safe. The other methods are for the code inside Run.
class FakeLoop final : public Clock, public Executor {
 public:
  MonoTime Now() const override { return now_.load(); }
  WallTime WallNow() const override { return WallTime(Now().time_since_epoch()); }
  void Post(Task task) override;
  TimerId PostAt(MonoTime when, Task task) override;
  void Cancel(TimerId timer) override;

  // Runs `work` under the lock, and then what is due. A task may call it too.
  template <typename Work>
  void Run(Work work) {
    const std::lock_guard lock(run_mu_);
    work();
    RunDue();
  }
  // Runs tasks and timers until none is due. Inside a task it does nothing, and returns false.
  bool RunDue();

  // The time after `time` from now. The clock stops after two centuries, before it would overflow.
  MonoTime After(std::chrono::milliseconds time) const;
  void MoveTo(MonoTime time) { now_.store(time); }
  // max: there is none.
  MonoTime next_timer() const {
    return timers_.empty() ? MonoTime::max() : timers_.begin()->first.first;
  }

 private:
  Task NextDue();

  std::atomic<MonoTime> now_{MonoTime()};

  std::recursive_mutex run_mu_;
  bool is_in_task_ = false;
  std::map<std::pair<MonoTime, TimerId>, Task> timers_;
  std::map<TimerId, MonoTime> timer_times_;
  TimerId next_timer_id_ = 1;

  Mutex posted_mu_;
  std::deque<Task> posted_ ABSL_GUARDED_BY(posted_mu_);
};

}  // namespace flotilla::client::fake

#endif  // FLOTILLA_CLIENT_SHELL_FAKE_FAKE_LOOP_H_
