// Reads a node's TLS files twice a second, and takes them once they fit together. So a renewal may
// replace them in any order, and a bad one changes nothing.
#ifndef FLOTILLA_SERVER_NETWORK_SOCKETS_CERTIFICATE_WATCH_H_
#define FLOTILLA_SERVER_NETWORK_SOCKETS_CERTIFICATE_WATCH_H_

#include <future>
#include <memory>
#include <thread>

#include "base/logger.h"
#include "base/metrics.h"
#include "base/mutex.h"
#include "server/config/server_options.h"
#include "server/network/sockets/certificate.h"

namespace flotilla::server {

// Thread-safe.
class CertificateWatch {
 public:
  CertificateWatch(const ServerOptions& options, Logger& logger, MetricsRegistry& metrics);
  ~CertificateWatch();

  // Reads the files for the first time. Call it once, before Current.
  absl::Status Start();
  std::shared_ptr<const NodeCertificate> Current() const;
  Logger& logger() const { return logger_; }

 private:
  struct ExpiryGauges {
    ExpiryGauges(MetricsRegistry& metrics, const char* whose);
    void Set(const CertificateExpiry& expiry);

    Gauge& end;
    Gauge& warning;
  };

  void Watch(std::future<void> stopped);
  absl::Status Read();

  const NodeId node_;
  const TlsFiles paths_;
  const bool requires_client_certificate_;
  Logger& logger_;
  ExpiryGauges node_expiry_;
  ExpiryGauges ca_expiry_;
  // What `current_` was made from. Only Read uses it.
  TlsFiles contents_;
  mutable Mutex mu_;
  std::shared_ptr<const NodeCertificate> current_ ABSL_GUARDED_BY(mu_);
  std::promise<void> stop_;
  std::thread thread_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_SOCKETS_CERTIFICATE_WATCH_H_
