#include "server/network/sockets/certificate_watch.h"

#include <string>
#include <utility>

#include "base/net/certificate_names.h"
#include "base/posix/posix_tls_files.h"
#include "base/status_macros.h"

namespace flotilla::server {

namespace {

constexpr Duration kInterval = std::chrono::milliseconds(500);

TlsFiles PathsOf(const ServerOptions& options) {
  const std::string own = NodeStem(options.tls_dir, NodeId(options.node_id));
  return {options.tls_ca.empty() ? CaStem(options.tls_dir) + ".crt" : options.tls_ca,
          options.tls_cert.empty() ? own + ".crt" : options.tls_cert,
          options.tls_key.empty() ? own + ".key" : options.tls_key};
}

int64_t UnixSeconds(WallTime time) { return time.time_since_epoch() / std::chrono::seconds(1); }

}  // namespace

CertificateWatch::ExpiryGauges::ExpiryGauges(MetricsRegistry& metrics, const char* whose)
    : end(metrics.AddGauge("flotilla_certificate_expiry_timestamp_seconds",
                           "When a certificate in use ends, in Unix time.",
                           {{"certificate", whose}})),
      warning(metrics.AddGauge("flotilla_certificate_warning_timestamp_seconds",
                               "When the renewal of a certificate in use is overdue, in Unix time.",
                               {{"certificate", whose}})) {}

void CertificateWatch::ExpiryGauges::Set(const CertificateExpiry& expiry) {
  end.Set(static_cast<double>(UnixSeconds(expiry.end)));
  warning.Set(static_cast<double>(UnixSeconds(expiry.warning)));
}

CertificateWatch::CertificateWatch(const ServerOptions& options, Logger& logger,
                                   MetricsRegistry& metrics)
    : node_(options.node_id),
      paths_(PathsOf(options)),
      requires_client_certificate_(options.tls_require_client_cert),
      logger_(logger),
      node_expiry_(metrics, "node"),
      ca_expiry_(metrics, "authority") {}

CertificateWatch::~CertificateWatch() {
  stop_.set_value();
  if (thread_.joinable()) thread_.join();
}

absl::Status CertificateWatch::Start() {
  FLOTILLA_RETURN_IF_ERROR(Read());
  thread_ = std::thread(&CertificateWatch::Watch, this, stop_.get_future());
  return absl::OkStatus();
}

std::shared_ptr<const NodeCertificate> CertificateWatch::Current() const {
  MutexLock lock(mu_);
  return current_;
}

void CertificateWatch::Watch(std::future<void> stopped) {
  absl::Status last;
  while (stopped.wait_for(kInterval) == std::future_status::timeout) {
    const absl::Status read = Read();
    if (std::exchange(last, read) == read || read.ok()) continue;
    logger_.Warning("certificate_refused", {{"why", StdView(read.message())}});
  }
}

absl::Status CertificateWatch::Read() {
  FLOTILLA_ASSIGN_OR_RETURN(TlsFiles contents, ReadTlsFiles(paths_));
  if (Current() != nullptr && contents == contents_) return absl::OkStatus();
  FLOTILLA_ASSIGN_OR_RETURN(
      const auto checked, CheckCertificate(paths_, contents, node_, requires_client_certificate_));
  contents_ = std::move(contents);
  MutexLock lock(mu_);
  current_ = checked;
  node_expiry_.Set(checked->own);
  ca_expiry_.Set(checked->ca);
  logger_.Info("certificate_loaded", {{"file", WithoutPemText(paths_.certificate)},
                                      {"ends_unix", UnixSeconds(checked->own.end)}});
  return absl::OkStatus();
}

}  // namespace flotilla::server
