#include "server/start_checks.h"

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>
#include <set>
#include <string>
#include <system_error>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/logger.h"
#include "base/metrics.h"
#include "base/status_macros.h"
#include "openssl/ssl.h"
#include "openssl/x509v3.h"
#include "server/network/otlp/otlp_exporter.h"
#include "server/network/sockets/certificate_watch.h"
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

bool CertifiesHost(X509& certificate, const std::string& host) {
  return X509_check_ip_asc(&certificate, host.c_str(), 0) == 1 ||
         X509_check_host(&certificate, host.data(), host.size(), 0, nullptr) == 1;
}

}  // namespace

std::optional<Failure> CheckStart(const ServerOptions& options, std::vector<Failure>* warnings) {
  NullLogger logger;
  Failure failure;
  if (!TakeDescriptors(options.max_connections, logger, &failure).has_value()) return failure;
  if (const int error = AuditsOutsideDataDir(options) ? WhyUnwritable(options.audit_file) : 0) {
    return CannotAudit(
        absl::UnavailableError("cannot write " + options.audit_file + ": " + std::strerror(error)));
  }
  if (const auto ca = ReadCollectorCa(options.trace); !ca.ok())
    return CannotUseCollectorCa(ca.status());
  if (!UsesTls(options)) return std::nullopt;
  MetricsRegistry metrics;
  CertificateWatch watch(options, logger, metrics);
  if (const absl::Status loaded = watch.Start(); !loaded.ok()) return CannotUseTls(loaded);
  *warnings = UncertifiedHosts(options, *watch.Current());
  return std::nullopt;
}

std::vector<Failure> UncertifiedHosts(const ServerOptions& options,
                                      const NodeCertificate& certificate) {
  // The peer address is absent because peers check the node's id instead of its host.
  const bool has_client = !options.advertise_client.empty();
  const std::pair<const char*, std::string> advertised[] = {
      {has_client ? "advertise-client" : "listen-client",
       (has_client ? options.advertise_client : options.listen_client).host},
      {"advertise-http", options.advertise_http.host},
      {"advertise-redis", options.redis_enabled ? options.advertise_redis.host : ""},
      {"advertise-redis-cluster",
       options.redis_enabled ? options.advertise_redis_cluster.host : ""}};
  X509& own = *SSL_CTX_get0_certificate(certificate.context.get());
  std::set<std::string> seen;
  std::vector<Failure> warnings;
  for (const auto& [setting, host] : advertised) {
    if (host.empty() || !seen.insert(host).second || CertifiesHost(own, host)) continue;
    warnings.push_back(
        {.code = ExitCode::kOk,
         .what = "TLS clients cannot connect to this node at " + host,
         .why = absl::StrCat("the node advertises ", host, " (--", setting,
                             "), but its certificate does not name that host"),
         .remedy = absl::StrCat("issue a certificate for all of the node's hosts, as in flotilla "
                                "cert node ",
                                options.node_id, " ", host,
                                ", or advertise a host that the certificate names")});
  }
  return warnings;
}

bool AuditsOutsideDataDir(const ServerOptions& options) {
  const std::filesystem::path file(options.audit_file);
  return !file.empty() &&
         file.lexically_normal() != (options.node.data_dir / file.filename()).lexically_normal();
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

Failure CannotUseCollectorCa(const absl::Status& why) {
  return {.code = ExitCode::kUsage,
          .what = "cannot use the file of --trace.ca",
          .why = std::string(StdView(why.message())),
          .remedy = "name a file with only the CA that has signed the collector's certificate"};
}

}  // namespace flotilla::server
