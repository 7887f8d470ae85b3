#include "server/net/certificate_watch.h"

#include <cerrno>
#include <cstring>
#include <fstream>
#include <utility>

#include "base/net/certificate_names.h"
#include "base/status_macros.h"

namespace flotilla::server {

namespace {

constexpr Duration kInterval = std::chrono::milliseconds(500);

TlsFiles PathsOf(const ServerOptions& options) {
  const std::string own = NodeStem(options.tls_dir, NodeId(options.node_id));
  return {options.tls_ca.empty() ? AuthorityStem(options.tls_dir) + ".crt" : options.tls_ca,
          options.tls_cert.empty() ? own + ".crt" : options.tls_cert,
          options.tls_key.empty() ? own + ".key" : options.tls_key};
}

absl::Status ReadText(const std::string& path, std::string& text) {
  std::ifstream file(path);
  if (std::getline(file, text, '\0') || file.eof()) return absl::OkStatus();
  return absl::NotFoundError("cannot read " + path + ": " + std::strerror(errno));
}

Gauge& AddEnd(MetricsRegistry& metrics, const char* whose) {
  return metrics.AddGauge("flotilla_certificate_expiry_timestamp_seconds",
                          "When a certificate in use ends, in Unix time.",
                          {{"certificate", whose}});
}

int64_t UnixSeconds(WallTime time) { return time.time_since_epoch() / std::chrono::seconds(1); }

}  // namespace

CertificateWatch::CertificateWatch(const ServerOptions& options, Logger& logger,
                                   MetricsRegistry& metrics)
    : node_(options.node_id),
      paths_(PathsOf(options)),
      requires_client_certificate_(options.tls_require_client_cert),
      logger_(logger),
      node_end_(AddEnd(metrics, "node")),
      authority_end_(AddEnd(metrics, "authority")) {}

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
  TlsFiles pem;
  FLOTILLA_RETURN_IF_ERROR(ReadText(paths_.authorities, pem.authorities));
  FLOTILLA_RETURN_IF_ERROR(ReadText(paths_.certificate, pem.certificate));
  FLOTILLA_RETURN_IF_ERROR(ReadText(paths_.key, pem.key));
  if (const auto known = Current(); known != nullptr && known->pem == pem) return absl::OkStatus();
  const auto checked = CheckCertificate(std::move(pem), node_, requires_client_certificate_);
  if (!checked.ok()) return Annotate(checked.status(), paths_.certificate);
  MutexLock lock(mu_);
  current_ = *checked;
  node_end_.Set(static_cast<double>(UnixSeconds(current_->end)));
  authority_end_.Set(static_cast<double>(UnixSeconds(current_->authority_end)));
  logger_.Info("certificate_loaded",
               {{"file", paths_.certificate}, {"ends_unix", UnixSeconds(current_->end)}});
  return absl::OkStatus();
}

}  // namespace flotilla::server
