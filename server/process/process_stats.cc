#include "server/process/process_stats.h"

#include <dirent.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <ctime>
#include <fstream>
#include <sstream>
#include <string>

namespace flotilla::server {
namespace {

double Seconds(const timeval& time) {
  return static_cast<double>(time.tv_sec) + static_cast<double>(time.tv_usec) / 1e6;
}

uint64_t CountOpenDescriptors() {
  DIR* const dir = ::opendir("/proc/self/fd");
  if (dir == nullptr) return 0;
  uint64_t entries = 0;
  while (::readdir(dir) != nullptr) ++entries;
  ::closedir(dir);
  // ".", ".." and the descriptor of the directory itself.
  return entries < 3 ? 0 : entries - 3;
}

// How long the process has been there, by the kernel's clock.
double AgeSeconds() {
  std::ifstream file("/proc/self/stat");
  std::string text;
  std::getline(file, text);
  // The second field is the program's name, which may contain anything.
  std::istringstream fields(text.substr(std::min(text.size(), text.rfind(')') + 1)));
  constexpr int kFieldsBefore = 19;  // proc(5): start time is the 22nd
  std::string skipped;
  for (int i = 0; i < kFieldsBefore; ++i) fields >> skipped;
  double start_ticks = 0;
  timespec up{};
  if (!(fields >> start_ticks) || ::clock_gettime(CLOCK_BOOTTIME, &up) != 0) return 0;
  return static_cast<double>(up.tv_sec) + static_cast<double>(up.tv_nsec) / 1e9 -
         start_ticks / static_cast<double>(::sysconf(_SC_CLK_TCK));
}

// The value is computed once, so that it survives clock changes: a different value signals a
// restart.
double StartTimeSeconds() {
  static const double kStart =
      std::chrono::duration<double>(std::chrono::system_clock::now().time_since_epoch()).count() -
      AgeSeconds();
  return kStart;
}

}  // namespace

double ReadCpuSeconds() {
  rusage usage{};
  if (::getrusage(RUSAGE_SELF, &usage) != 0) return 0;
  return Seconds(usage.ru_utime) + Seconds(usage.ru_stime);
}

uint64_t ReadResidentBytes() {
  std::ifstream statm("/proc/self/statm");
  uint64_t total_pages = 0;
  uint64_t resident_pages = 0;
  if (!(statm >> total_pages >> resident_pages)) return 0;
  return resident_pages * static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
}

ProcessStats ReadProcessStats() {
  ProcessStats stats;
  stats.cpu_seconds = ReadCpuSeconds();
  stats.resident_bytes = ReadResidentBytes();
  stats.open_descriptors = CountOpenDescriptors();
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) == 0) stats.max_descriptors = limit.rlim_cur;
  stats.start_time_seconds = StartTimeSeconds();
  return stats;
}

uint64_t RaiseDescriptorLimit() {
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) != 0) return 0;
  const rlim_t before = limit.rlim_cur;
  limit.rlim_cur = limit.rlim_max;
  return ::setrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : before;
}

}  // namespace flotilla::server
