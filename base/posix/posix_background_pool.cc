#include "base/posix/posix_background_pool.h"

#include <pthread.h>
#include <sched.h>
#include <unistd.h>

#include <tuple>
#include <utility>

#include "base/check.h"

namespace flotilla {

PosixBackgroundPool::PosixBackgroundPool(Threads threads) {
  FLOTILLA_CHECK_GE(threads.normal, 1);
  StartThreads(Priority::kLow, threads.low);
  StartThreads(Priority::kNormal, threads.normal);
  StartThreads(Priority::kHigh, threads.high);
}

void PosixBackgroundPool::StartThreads(Priority priority, int count) {
  // A third of a normal thread's share. With much less, a job that holds a lock would delay others.
  constexpr int kLowNiceness = 5;
  for (int i = 0; i < count; ++i) {
    threads_.emplace_back([this, priority, &queue = queues_[priority]] {
      // On Linux this affects only the calling thread.
      if (priority == Priority::kLow) std::ignore = ::nice(kLowNiceness);
      // These threads wake after each write to the disk, and need not preempt a request then.
      const sched_param none{};
      ::pthread_setschedparam(::pthread_self(), SCHED_BATCH, &none);
      WorkLoop(queue);
    });
  }
}

PosixBackgroundPool::~PosixBackgroundPool() {
  {
    MutexLock lock(mu_);
    stopping_ = true;
  }
  for (auto& [priority, queue] : queues_) queue.job_arrived.NotifyAll();
  for (std::thread& thread : threads_) thread.join();
}

void PosixBackgroundPool::RunWith(Priority priority, Task job) {
  Queue& queue = queues_.at(queues_.contains(priority) ? priority : Priority::kNormal);
  {
    MutexLock lock(mu_);
    queue.jobs.push_back(std::move(job));
  }
  queue.job_arrived.NotifyOne();
}

void PosixBackgroundPool::Sleep(Duration duration) { std::this_thread::sleep_for(duration); }

void PosixBackgroundPool::WorkLoop(Queue& queue) {
  mu_.Lock();
  while (true) {
    while (queue.jobs.empty() && !stopping_) queue.job_arrived.Wait(mu_);
    if (queue.jobs.empty()) break;
    Task job = std::move(queue.jobs.front());
    queue.jobs.pop_front();
    mu_.Unlock();
    job();
    job = nullptr;
    mu_.Lock();
  }
  mu_.Unlock();
}

}  // namespace flotilla
