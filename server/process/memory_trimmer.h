// Returns the allocator's free memory to the system. After a burst of load, the memory of memtables
// and log caches is free, but an idle allocator would keep it forever. Under load, free
// memory of the wrong sizes would take the process beyond its budget.
//
// The trimmer also decides when the heap may have huge pages, because they undo its work.
#ifndef FLOTILLA_SERVER_PROCESS_MEMORY_TRIMMER_H_
#define FLOTILLA_SERVER_PROCESS_MEMORY_TRIMMER_H_

#include <cstddef>
#include <cstdint>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "base/mutex.h"

namespace flotilla::server {

class MemoryTrimmer {
 public:
  // Works on a thread of its own, until it is destroyed.
  explicit MemoryTrimmer(uint64_t budget_bytes);
  ~MemoryTrimmer();

 private:
  void Run();
  void CheckLoad();
  void Trim(size_t bytes) const;

  const uint64_t trim_above_bytes_;
  const bool uses_huge_pages_;
  double cpu_seconds_ = 0;       // the process's CPU time at the last check
  uint64_t idle_intervals_ = 0;  // in a row
  Mutex mu_;
  CondVar stop_;
  bool stopped_ ABSL_GUARDED_BY(mu_) = false;
  std::thread thread_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PROCESS_MEMORY_TRIMMER_H_
