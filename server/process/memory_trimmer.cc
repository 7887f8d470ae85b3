#include "server/process/memory_trimmer.h"

#include <chrono>
#include <utility>

#include "server/process/process_stats.h"

#ifdef FLOTILLA_TCMALLOC
#include <gperftools/malloc_extension.h>
#endif

namespace flotilla::server {

namespace {

constexpr std::chrono::seconds kTrimInterval(5);
// An idle node uses less than this fraction of one core.
constexpr double kIdleLoad = 0.1;

}  // namespace

MemoryTrimmer::MemoryTrimmer() {
  thread_ = std::thread([this] { Run(); });
}

MemoryTrimmer::~MemoryTrimmer() {
  {
    MutexLock lock(mu_);
    stopped_ = true;
    stop_.NotifyAll();
  }
  thread_.join();
}

void MemoryTrimmer::Run() {
  MutexLock lock(mu_);
  while (!stopped_) {
    if (!stop_.WaitFor(mu_, kTrimInterval)) Look();
  }
}

// Trims only when the process is nearly idle: trimming holds the allocator's locks and stalls
// allocating threads for some tenths of a second. Under a steady load, memory use is steady anyway.
void MemoryTrimmer::Look() {
  const double cpu_seconds = ReadProcessStats().cpu_seconds;
  const double used = cpu_seconds - std::exchange(cpu_seconds_, cpu_seconds);
  if (used > kIdleLoad * std::chrono::duration<double>(kTrimInterval).count()) return;
#ifdef FLOTILLA_TCMALLOC
  MallocExtension::instance()->ReleaseFreeMemory();
#endif
}

}  // namespace flotilla::server
