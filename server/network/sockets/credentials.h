// Every listener and dialer gets its credentials here, so that encryption is a matter of
// configuration alone and covers every connection.
#ifndef FLOTILLA_SERVER_NETWORK_SOCKETS_CREDENTIALS_H_
#define FLOTILLA_SERVER_NETWORK_SOCKETS_CREDENTIALS_H_

#include <memory>

#include "server/config/tls_mode.h"
#include "server/network/sockets/certificate_watch.h"

namespace grpc {
class ChannelCredentials;
class ServerCredentials;
}  // namespace grpc

namespace flotilla::server {

enum class Audience { kClients, kPeers };

// Thread-safe. Each new connection gets the newest certificate.
class CredentialsFactory {
 public:
  // Speaks plain text only.
  CredentialsFactory() = default;
  // The watch has been started, and outlives the factory.
  CredentialsFactory(const CertificateWatch& watch, const ServerOptions& options, Logger& audit)
      : watch_(&watch),
        audit_(&audit),
        mode_(options.tls_mode),
        requires_client_certificate_(options.tls_require_client_cert) {}

  bool TakesTls() const { return watch_ != nullptr; }
  bool TakesPlainText(Audience audience) const {
    return mode_ < (audience == Audience::kPeers ? TlsMode::kPeers : TlsMode::kRequire);
  }
  bool DialsTls() const { return mode_ >= TlsMode::kPrefer; }

  std::shared_ptr<grpc::ChannelCredentials> ForDialer() const;
  // Precondition of these four: TakesTls().
  Logger& logger() const { return watch_->logger(); }
  std::shared_ptr<grpc::ServerCredentials> ForTlsListener(Audience audience) const;
  std::shared_ptr<const NodeCertificate> Certificate() const { return watch_->Current(); }
  void NoteRefusal(std::string_view address, std::string_view why) const {
    audit_->Warning("connection_refused", {{"address", address}, {"why", why}});
  }

 private:
  const CertificateWatch* watch_ = nullptr;
  Logger* audit_ = nullptr;
  TlsMode mode_ = TlsMode::kAccept;
  bool requires_client_certificate_ = false;
};

inline std::unique_ptr<CredentialsFactory> NewInsecureCredentials() {
  return std::make_unique<CredentialsFactory>();
}

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_SOCKETS_CREDENTIALS_H_
