// A file of JSON lines about changes (level info) and refused attempts (warnings).
//
// A thread of its own appends and syncs them. It opens the file anew each time, so renaming the
// file rotates it. Anyone can cause refusals, so those are limited in rate and in size.
#ifndef FLOTILLA_SERVER_PROCESS_LOGGING_AUDIT_LOG_H_
#define FLOTILLA_SERVER_PROCESS_LOGGING_AUDIT_LOG_H_

#include <atomic>
#include <string>

#include "absl/status/status.h"
#include "base/clock.h"
#include "base/logger.h"
#include "base/metrics.h"
#include "base/mutex.h"
#include "base/posix/posix_background_pool.h"

namespace flotilla::server {

class AuditLog final : public Logger {
 public:
  AuditLog(std::string path, NodeId node, const Clock& clock, Logger& errors,
           MetricsRegistry& metrics);

  // Creates the file, to find out whether it can be written.
  absl::Status Probe();
  // Waits a second at most for the lines so far.
  void Flush();

  bool Enabled(LogLevel) const override { return true; }
  void Write(LogLevel level, std::string_view event,
             std::initializer_list<LogField> fields) override;

 private:
  bool HasRoomFor(LogLevel level) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mu_);
  void WritePending();
  absl::Status Append(const std::string& lines);

  const std::string path_;
  const NodeId node_;
  const Clock& clock_;
  Logger& errors_;
  Counter& refusals_;
  Counter& lost_;
  std::atomic<bool> is_large_ = false;
  bool has_failed_ = false;  // only on the thread
  Mutex mu_;
  std::string pending_ ABSL_GUARDED_BY(mu_);
  uint64_t left_out_ ABSL_GUARDED_BY(mu_) = 0;
  // Refusals draw on a token bucket, which is full again at this time.
  MonoTime full_at_ ABSL_GUARDED_BY(mu_);
  PosixBackgroundPool thread_{1};
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_PROCESS_LOGGING_AUDIT_LOG_H_
