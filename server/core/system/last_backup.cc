#include "server/core/system/last_backup.h"

#include <sstream>
#include <utility>

#include "absl/strings/str_cat.h"

namespace flotilla::server {

LastBackup::LastBackup(Environment environment, ClusterId cluster, MetricsRegistry& metrics)
    : env_(std::move(environment)),
      gauge_(metrics.AddGauge(
          "flotilla_backup_last_success_timestamp_seconds",
          "The restore point of the last successful backup that this node served; 0 if none.")) {
  std::istringstream record(ReadWholeFile(env_.disk, env_.path).value_or(""));
  uint64_t recorded_cluster = 0;
  int64_t unix_ms = 0;
  if (record >> recorded_cluster >> unix_ms && recorded_cluster == cluster.value()) Set(unix_ms);
}

void LastBackup::Record(ClusterId cluster, int64_t unix_ms,
                        std::function<void(const absl::Status&)> done) {
  Set(unix_ms);
  env_.writing.Run([env = env_, text = absl::StrCat(cluster.value(), " ", unix_ms, "\n"),
                    done = std::move(done)]() mutable {
    env.executor.Post([saved = ReplaceFileDurably(env.disk, env.path, text),
                       done = std::move(done)] { done(saved); });
  });
}

void LastBackup::Set(int64_t unix_ms) {
  unix_ms_ = unix_ms;
  gauge_.Set(static_cast<double>(unix_ms) / 1000);
}

}  // namespace flotilla::server
