// Gives memory back to the system that the allocator keeps for later: after a load, what memtables
// and log caches took is free, but in pieces that glibc would hold for ever.
#ifndef FLOTILLA_SERVER_PROCESS_MEMORY_TRIMMER_H_
#define FLOTILLA_SERVER_PROCESS_MEMORY_TRIMMER_H_

#include <thread>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"

namespace flotilla::server {

class MemoryTrimmer {
 public:
  // Looks every few seconds, on a thread of its own, until it is destroyed.
  MemoryTrimmer();
  ~MemoryTrimmer();

 private:
  void Run();
  void Look();

  double cpu_seconds_ = 0;  // that the process had used when it was last looked at
  Mutex mu_;
  CondVar stop_;
  bool stopped_ ABSL_GUARDED_BY(mu_) = false;
  std::thread thread_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PROCESS_MEMORY_TRIMMER_H_
