// Measures the node's disk, memory and CPU once a second. It has a thread of its own, because
// asking a file system for its free space can block.
#ifndef FLOTILLA_SERVER_PROCESS_RESOURCE_MONITOR_H_
#define FLOTILLA_SERVER_PROCESS_RESOURCE_MONITOR_H_

#include <cstdint>
#include <string>
#include <thread>

#include "absl/base/thread_annotations.h"
#include "base/clock.h"
#include "base/metrics.h"
#include "base/mutex.h"

namespace flotilla::server {

struct ResourceUsage {
  // As df reports them. Both are 0 while the file system cannot be asked.
  uint64_t disk_used_bytes = 0;
  uint64_t disk_free_bytes = 0;
  uint64_t memory_bytes = 0;
  double cpu_cores = 0;  // CPU time per second, since the previous measurement
  Duration uptime{0};
};

// Thread-safe.
class ResourceMonitor {
 public:
  // Takes the first measurement, which blocks. The clock and the registry outlive the monitor.
  ResourceMonitor(std::string data_dir, uint64_t min_free_bytes, const Clock& clock,
                  MetricsRegistry& metrics);
  ~ResourceMonitor();

  ResourceUsage Latest() const;

 private:
  void Measure();
  // Returns false once the monitor is being destroyed.
  bool AwaitNextMeasurement();

  const std::string data_dir_;
  const Clock& clock_;
  const MonoTime started_;
  Gauge& disk_used_;
  Gauge& disk_free_;
  // The previous measurement. Only Measure uses these.
  MonoTime measured_;
  double cpu_seconds_ = 0;

  mutable Mutex mu_;
  CondVar stop_;
  bool stopped_ ABSL_GUARDED_BY(mu_) = false;
  ResourceUsage latest_ ABSL_GUARDED_BY(mu_);
  std::thread thread_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PROCESS_RESOURCE_MONITOR_H_
