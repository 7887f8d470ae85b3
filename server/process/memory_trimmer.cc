#include "server/process/memory_trimmer.h"

#include <algorithm>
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
// The process grows at most this fast, so it needs few looks while it is far below its budget.
constexpr uint64_t kGrowthPerMillisecond = 1 << 20;
constexpr std::chrono::milliseconds kLeastPause(20);

void Release([[maybe_unused]] size_t bytes) {
#ifdef FLOTILLA_TCMALLOC
  MallocExtension::instance()->ReleaseToSystem(bytes);
#endif
}

}  // namespace

MemoryTrimmer::MemoryTrimmer(uint64_t budget_bytes) : trim_above_bytes_(budget_bytes / 4 * 3) {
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
  auto idle_check = std::chrono::steady_clock::now() + kTrimInterval;
  while (!stopped_) {
    const uint64_t resident = ReadResidentBytes();
    if (resident > trim_above_bytes_) Release(resident - trim_above_bytes_);
    const auto now = std::chrono::steady_clock::now();
    if (now >= idle_check) {
      idle_check = now + kTrimInterval;
      TrimIfIdle();
    }
    const uint64_t room = trim_above_bytes_ - std::min(resident, trim_above_bytes_);
    const std::chrono::milliseconds safe(room / kGrowthPerMillisecond);
    stop_.WaitFor(mu_, std::min(std::max(safe, kLeastPause),
                                std::chrono::ceil<std::chrono::milliseconds>(idle_check - now)));
  }
}

// Releasing everything holds the allocator's locks, and stalls allocating threads for some tenths
// of a second.
void MemoryTrimmer::TrimIfIdle() {
  const double cpu_seconds = ReadProcessStats().cpu_seconds;
  const double used = cpu_seconds - std::exchange(cpu_seconds_, cpu_seconds);
  if (used > kIdleLoad * std::chrono::duration<double>(kTrimInterval).count()) return;
  Release(SIZE_MAX);
}

}  // namespace flotilla::server
