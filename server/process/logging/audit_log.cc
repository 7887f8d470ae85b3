#include "server/process/logging/audit_log.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <future>
#include <utility>

#include "base/status_macros.h"
#include "server/process/logging/json_logger.h"

namespace flotilla::server {

namespace {

constexpr size_t kPendingBytesMax = 8 << 20;
constexpr off_t kLargeFile = 256 << 20;
constexpr Duration kBurst = std::chrono::seconds(50);
constexpr Duration kBetweenRefusals = std::chrono::milliseconds(50);
constexpr Duration kBetweenRefusalsInLargeFile = std::chrono::seconds(10);

// A crash or a full disk can cut a write short.
bool EndsInsideALine(const std::string& path) {
  struct stat status {};
  if (::stat(path.c_str(), &status) != 0 || !S_ISREG(status.st_mode) || status.st_size == 0)
    return false;
  const int file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  if (file < 0) return false;
  char last = '\n';
  const bool is_read = ::pread(file, &last, 1, status.st_size - 1) == 1;
  ::close(file);
  return is_read && last != '\n';
}

// A short write sets no errno, so this writes the rest until it succeeds or fails with one.
bool WriteAll(int file, std::string_view bytes) {
  while (!bytes.empty()) {
    const ssize_t written = ::write(file, bytes.data(), bytes.size());
    if (written < 0 && errno != EINTR) return false;
    if (written > 0) bytes.remove_prefix(static_cast<size_t>(written));
  }
  return true;
}

}  // namespace

AuditLog::AuditLog(std::string path, NodeId node, const Clock& clock, Logger& errors,
                   MetricsRegistry& metrics)
    : path_(std::move(path)),
      node_(node),
      clock_(clock),
      errors_(errors),
      refusals_(metrics.AddCounter("flotilla_access_refusals_total",
                                   "Attempts that were refused for their credentials or rights.")),
      lost_(metrics.AddCounter("flotilla_audit_lines_lost_total",
                               "Lines that the audit log left out or could not write.")) {}

absl::Status AuditLog::Probe() { return Append(""); }

void AuditLog::Flush() {
  std::promise<void> written;
  const std::future<void> all = written.get_future();
  thread_.Run([written = std::move(written)]() mutable { written.set_value(); });
  all.wait_for(std::chrono::seconds(1));
}

void AuditLog::Write(LogLevel level, std::string_view event,
                     std::initializer_list<LogField> fields) {
  if (level != LogLevel::kInfo) refusals_.Add();
  MutexLock lock(mu_);
  if (!HasRoomFor(level)) {
    ++left_out_;
    return lost_.Add();
  }
  if (pending_.empty()) thread_.Run([this] { WritePending(); });
  const WallTime now = clock_.WallNow();
  if (left_out_ > 0) {
    pending_ += JsonLine(now, node_, LogLevel::kWarning, "log_lines_lost",
                         {{"lines", std::exchange(left_out_, 0)}});
  }
  pending_ += JsonLine(now, node_, level, event, fields);
}

bool AuditLog::HasRoomFor(LogLevel level) {
  if (pending_.size() >= kPendingBytesMax) return false;
  if (level == LogLevel::kInfo) return true;
  const MonoTime now = clock_.Now();
  if (full_at_ > now + kBurst) return false;
  full_at_ = std::max(full_at_, now) + (is_large_ ? kBetweenRefusalsInLargeFile : kBetweenRefusals);
  return true;
}

void AuditLog::WritePending() {
  std::string lines;
  {
    MutexLock lock(mu_);
    lines.swap(pending_);
  }
  const absl::Status written = Append(EndsInsideALine(path_) ? "\n" + lines : lines);
  if (!written.ok()) lost_.Add(std::ranges::count(lines, '\n'));
  if (!std::exchange(has_failed_, !written.ok()) && !written.ok()) {
    errors_.Error("audit_log_failed", {{"why", StdView(written.message())}});
  }
}

absl::Status AuditLog::Append(const std::string& lines) {
  const int file = ::open(path_.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0600);
  // A pipe or terminal cannot be synced.
  const bool written =
      file >= 0 && WriteAll(file, lines) && (::fdatasync(file) == 0 || errno == EINVAL);
  const int error = errno;
  if (file >= 0) {
    is_large_ = ::lseek(file, 0, SEEK_END) >= kLargeFile;
    ::close(file);
  }
  return written ? absl::OkStatus()
                 : absl::UnavailableError("cannot write " + path_ + ": " + std::strerror(error));
}

}  // namespace flotilla::server
