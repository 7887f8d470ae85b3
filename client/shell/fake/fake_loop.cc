#include "client/shell/fake/fake_loop.h"

#include <algorithm>

#include "client/shell/handles/blocking.h"

namespace flotilla::client::fake {

void FakeLoop::Post(Task task) {
  MutexLock lock(posted_mu_);
  posted_.push_back(std::move(task));
}

TimerId FakeLoop::PostAt(MonoTime when, Task task) {
  const TimerId id = next_timer_id_++;
  timers_.emplace(std::pair(when, id), std::move(task));
  timer_times_.emplace(id, when);
  return id;
}

void FakeLoop::Cancel(TimerId timer) {
  if (const auto time = timer_times_.extract(timer)) timers_.erase({time.mapped(), timer});
}

MonoTime FakeLoop::After(std::chrono::milliseconds time) const {
  constexpr MonoTime kLast(std::chrono::years(200));
  return Now() + std::min(time, std::chrono::floor<std::chrono::milliseconds>(kLast - Now()));
}

bool FakeLoop::RunDue() {
  if (std::exchange(is_in_task_, true)) return false;
  const internal::ScopedNoWaiting no_waiting;
  while (Task task = NextDue()) task();
  is_in_task_ = false;
  return true;
}

Task FakeLoop::NextDue() {
  {
    MutexLock lock(posted_mu_);
    if (!posted_.empty()) {
      Task task = std::move(posted_.front());
      posted_.pop_front();
      return task;
    }
  }
  if (next_timer() > Now()) return nullptr;
  auto timer = timers_.extract(timers_.begin());
  timer_times_.erase(timer.key().second);
  return std::move(timer.mapped());
}

}  // namespace flotilla::client::fake
