#include "server/process/memory_trimmer.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "server/process/huge_pages.h"
#include "server/process/process_stats.h"

#ifdef FLOTILLA_TCMALLOC
#include <gperftools/malloc_extension.h>
#endif

namespace flotilla::server {

namespace {

constexpr std::chrono::seconds kLoadInterval(1);
constexpr uint64_t kIdleIntervalsPerTrim = 5;
// An idle node uses less than this fraction of one core.
constexpr double kIdleLoad = 0.1;
// The process grows at most this fast, so it needs few looks while it is far below its budget.
constexpr uint64_t kGrowthPerMillisecond = 1 << 20;
constexpr std::chrono::milliseconds kLeastPause(20);
// Partly used huge pages would take too much of a smaller budget.
constexpr uint64_t kLeastBudgetForHugePages = 1 << 30;

}  // namespace

MemoryTrimmer::MemoryTrimmer(uint64_t budget_bytes)
    : trim_above_bytes_(budget_bytes / 4 * 3),
      uses_huge_pages_(budget_bytes >= kLeastBudgetForHugePages && RequestHugePages()) {
#ifdef FLOTILLA_TCMALLOC
  // Trimming does not reach the free memory that threads keep for themselves.
  constexpr uint64_t kDefaultThreadCacheBytes = 32 << 20;
  MallocExtension::instance()->SetNumericProperty(
      "tcmalloc.max_total_thread_cache_bytes",
      std::min(budget_bytes / 32, kDefaultThreadCacheBytes));
#endif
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
  auto load_check = std::chrono::steady_clock::now() + kLoadInterval;
  while (!stopped_) {
    const auto now = std::chrono::steady_clock::now();
    if (now >= load_check) {
      load_check = now + kLoadInterval;
      CheckLoad();
    }
    const uint64_t resident = ReadResidentBytes();
    if (resident > trim_above_bytes_) Trim(resident - trim_above_bytes_);
    const uint64_t room = trim_above_bytes_ - std::min(resident, trim_above_bytes_);
    const std::chrono::milliseconds safe(room / kGrowthPerMillisecond);
    stop_.WaitFor(mu_, std::min(std::max(safe, kLeastPause),
                                std::chrono::ceil<std::chrono::milliseconds>(load_check - now)));
  }
}

// Releasing everything holds the allocator's locks, and stalls allocating threads for some tenths
// of a second. So only an idle node does it.
void MemoryTrimmer::CheckLoad() {
  const double cpu_seconds = ReadCpuSeconds();
  const double used = cpu_seconds - std::exchange(cpu_seconds_, cpu_seconds);
  if (used <= kIdleLoad * std::chrono::duration<double>(kLoadInterval).count()) {
    if (++idle_intervals_ % kIdleIntervalsPerTrim == 0) Trim(SIZE_MAX);
    return;
  }
  idle_intervals_ = 0;
  if (uses_huge_pages_ && ReadResidentBytes() < trim_above_bytes_ / 4 * 3) SuspendHugePages(false);
}

void MemoryTrimmer::Trim([[maybe_unused]] size_t bytes) const {
  // Otherwise the kernel would merge released pages into huge pages, and so take them back.
  if (uses_huge_pages_) SuspendHugePages(true);
#ifdef FLOTILLA_TCMALLOC
  MallocExtension::instance()->ReleaseToSystem(bytes);
#endif
}

}  // namespace flotilla::server
