#include "server/start_checks.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <string>
#include <system_error>

#include "base/logger.h"
#include "base/metrics.h"
#include "base/status_macros.h"
#include "server/net/certificate_watch.h"
#include "server/process/descriptor_budget.h"

namespace flotilla::server {
namespace {

// Returns the errno with which appending to the file would fail, or 0.
int WhyUnwritable(const std::filesystem::path& file) {
  std::error_code ignored;
  if (std::filesystem::is_directory(file, ignored)) return EISDIR;
  if (::access(file.c_str(), W_OK) == 0) return 0;
  if (errno != ENOENT) return errno;
  const std::filesystem::path directory = file.has_parent_path() ? file.parent_path() : ".";
  return ::access(directory.c_str(), W_OK | X_OK) == 0 ? 0 : errno;
}

}  // namespace

std::optional<Failure> CheckStart(const ServerOptions& options) {
  NullLogger logger;
  Failure failure;
  if (!TakeDescriptors(options.max_connections, logger, &failure).has_value()) return failure;
  if (const int error = AuditsOutsideDataDir(options) ? WhyUnwritable(options.audit_file) : 0) {
    return CannotAudit(
        absl::UnavailableError("cannot write " + options.audit_file + ": " + std::strerror(error)));
  }
  if (!UsesTls(options)) return std::nullopt;
  MetricsRegistry metrics;
  const absl::Status loaded = CertificateWatch(options, logger, metrics).Start();
  if (!loaded.ok()) return CannotUseTls(loaded);
  return std::nullopt;
}

bool AuditsOutsideDataDir(const ServerOptions& options) {
  const std::filesystem::path file(options.audit_file);
  return !file.empty() &&
         file.lexically_normal() != (options.data_dir / file.filename()).lexically_normal();
}

Failure CannotAudit(const absl::Status& why) {
  return {.code = ExitCode::kUsage,
          .what = "cannot write the audit log",
          .why = std::string(StdView(why.message())),
          .remedy = "set --audit.file to a file in a directory that flotillad can write to"};
}

Failure CannotUseTls(const absl::Status& why) {
  return {.code = ExitCode::kUsage,
          .what = "cannot use TLS",
          .why = std::string(StdView(why.message())),
          .remedy =
              "check the --tls settings; flotilla cert ca and flotilla cert node create the files "
              "(docs/security.md)"};
}

}  // namespace flotilla::server
