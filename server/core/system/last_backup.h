// Remembers the last successful backup, for the metrics and the console. The CLI reports it to the
// nodes that served it, and each keeps it in a file. A replicated row would add a log entry to
// every backup, so that a backup of an idle cluster would never be idle itself.
#ifndef FLOTILLA_SERVER_CORE_SYSTEM_LAST_BACKUP_H_
#define FLOTILLA_SERVER_CORE_SYSTEM_LAST_BACKUP_H_

#include <cstdint>
#include <functional>
#include <string>

#include "absl/status/status.h"
#include "base/background_pool.h"
#include "base/disk.h"
#include "base/executor.h"
#include "base/ids.h"
#include "base/metrics.h"

namespace flotilla::server {

// Lives on the node's executor.
class LastBackup {
 public:
  // The references outlive the jobs of `writing`, which runs them in order.
  struct Environment {
    Executor& executor;
    Disk& disk;
    BackgroundPool& writing;
    std::string path;
  };

  // Reads the file, which blocks. A record of another cluster is ignored: a recovery changes the
  // cluster's id, and calls for a new backup.
  LastBackup(Environment environment, ClusterId cluster, MetricsRegistry& metrics);

  // The time of the backup's restore point. 0: there has been no backup.
  int64_t unix_ms() const { return unix_ms_; }
  // Takes effect at once. `done` runs on the executor when the file has been written.
  void Record(ClusterId cluster, int64_t unix_ms, std::function<void(const absl::Status&)> done);

 private:
  void Set(int64_t unix_ms);

  const Environment env_;
  Gauge& gauge_;
  int64_t unix_ms_ = 0;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_SYSTEM_LAST_BACKUP_H_
