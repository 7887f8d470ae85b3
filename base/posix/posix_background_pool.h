// BackgroundPool on threads of the process.
#ifndef FLOTILLA_BASE_POSIX_POSIX_BACKGROUND_POOL_H_
#define FLOTILLA_BASE_POSIX_POSIX_BACKGROUND_POOL_H_

#include <deque>
#include <map>
#include <thread>
#include <utility>
#include <vector>

#include "absl/base/thread_annotations.h"
#include "base/background_pool.h"
#include "base/mutex.h"

namespace flotilla {

class PosixBackgroundPool : public BackgroundPool {
 public:
  // Each priority has its own threads. A priority without any counts as normal.
  struct Threads {
    int low = 0;
    int normal = 1;
    int high = 0;
  };

  explicit PosixBackgroundPool(Threads threads);
  explicit PosixBackgroundPool(int threads) : PosixBackgroundPool(Threads{.normal = threads}) {}
  // Runs what is queued, then joins.
  ~PosixBackgroundPool() override;

  void Run(Task job) override { RunWith(Priority::kNormal, std::move(job)); }
  void RunWith(Priority priority, Task job) override;
  void Sleep(Duration duration) override;
  void Settle() override {}

 private:
  struct Queue {
    std::deque<Task> jobs;
    CondVar job_arrived;
  };

  void StartThreads(Priority priority, int count);
  void WorkLoop(Queue& queue);

  Mutex mu_;
  // Only the constructor changes the map; `mu_` guards the jobs.
  std::map<Priority, Queue> queues_;
  bool stopping_ ABSL_GUARDED_BY(mu_) = false;
  std::vector<std::thread> threads_;
};

}  // namespace flotilla

#endif  // FLOTILLA_BASE_POSIX_POSIX_BACKGROUND_POOL_H_
