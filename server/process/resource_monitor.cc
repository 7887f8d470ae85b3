#include "server/process/resource_monitor.h"

#include <sys/statvfs.h>

#include <chrono>
#include <utility>

#include "server/process/process_stats.h"

namespace flotilla::server {

namespace {

constexpr std::chrono::seconds kMeasurementInterval(1);

}  // namespace

ResourceMonitor::ResourceMonitor(std::string data_dir, uint64_t min_free_bytes, const Clock& clock,
                                 MetricsRegistry& metrics)
    : data_dir_(std::move(data_dir)),
      clock_(clock),
      started_(clock.Now()),
      disk_used_(metrics.AddGauge("flotilla_disk_used_bytes",
                                  "Used space on the file system of the data directory.")),
      disk_free_(metrics.AddGauge("flotilla_disk_free_bytes",
                                  "Free space on the file system of the data directory.")),
      measured_(started_) {
  metrics.AddGauge("flotilla_disk_min_free_bytes", "The node refuses writes with less free space.")
      .Set(static_cast<double>(min_free_bytes));
  Measure();
  thread_ = std::thread([this] {
    while (AwaitNextMeasurement()) Measure();
  });
}

ResourceMonitor::~ResourceMonitor() {
  {
    MutexLock lock(mu_);
    stopped_ = true;
    stop_.NotifyAll();
  }
  thread_.join();
}

ResourceUsage ResourceMonitor::Latest() const {
  MutexLock lock(mu_);
  ResourceUsage usage = latest_;
  usage.uptime = clock_.Now() - started_;
  return usage;
}

bool ResourceMonitor::AwaitNextMeasurement() {
  MutexLock lock(mu_);
  if (!stopped_) stop_.WaitFor(mu_, kMeasurementInterval);
  return !stopped_;
}

void ResourceMonitor::Measure() {
  ResourceUsage usage;
  struct statvfs disk {};
  if (::statvfs(data_dir_.c_str(), &disk) == 0) {
    usage.disk_used_bytes = uint64_t{disk.f_blocks - disk.f_bfree} * disk.f_frsize;
    usage.disk_free_bytes = uint64_t{disk.f_bavail} * disk.f_frsize;
  }
  disk_used_.Set(static_cast<double>(usage.disk_used_bytes));
  disk_free_.Set(static_cast<double>(usage.disk_free_bytes));

  usage.memory_bytes = ReadResidentBytes();
  const MonoTime now = clock_.Now();
  const double cpu_seconds = ReadCpuSeconds();
  const std::chrono::duration<double> elapsed = now - std::exchange(measured_, now);
  const double used = cpu_seconds - std::exchange(cpu_seconds_, cpu_seconds);
  // The first measurement has no interval to average over.
  if (2 * elapsed >= kMeasurementInterval) usage.cpu_cores = used / elapsed.count();

  MutexLock lock(mu_);
  latest_ = usage;
}

}  // namespace flotilla::server
