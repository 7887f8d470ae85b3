#include "server/network/sockets/credentials.h"

#include <utility>

#include "grpc/grpc.h"
#include "grpc/grpc_security.h"
#include "grpcpp/security/credentials.h"
#include "grpcpp/security/server_credentials.h"

namespace flotilla::server {

namespace {

// gRPC's core asks for the certificate at each handshake, but its C++ layer hides that.
class RenewedCredentials : public grpc::ServerCredentials {
 public:
  RenewedCredentials(const CertificateWatch& watch, bool is_mutual)
      : watch_(watch), is_mutual_(is_mutual) {}

 private:
  void SetAuthMetadataProcessor(const std::shared_ptr<grpc::AuthMetadataProcessor>&) override {}

  int AddPortToServer(const std::string& address, grpc_server* server) override {
    const auto request = is_mutual_ ? GRPC_SSL_REQUEST_AND_REQUIRE_CLIENT_CERTIFICATE_AND_VERIFY
                                    : GRPC_SSL_REQUEST_CLIENT_CERTIFICATE_AND_VERIFY;
    grpc_server_credentials* const credentials = grpc_ssl_server_credentials_create_with_options(
        grpc_ssl_server_credentials_create_options_using_config_fetcher(request, Fetch, this));
    const int port = grpc_server_add_http2_port(server, address.c_str(), credentials);
    grpc_server_credentials_release(credentials);
    return port;
  }

  // gRPC makes one call at a time.
  static grpc_ssl_certificate_config_reload_status Fetch(
      void* data, grpc_ssl_server_certificate_config** config) {
    auto& self = *static_cast<RenewedCredentials*>(data);
    const auto current = self.watch_.Current();
    if (std::exchange(self.given_, current) == current)
      return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_UNCHANGED;
    const grpc_ssl_pem_key_cert_pair pair{current->pem.key.c_str(),
                                          current->pem.certificate.c_str()};
    *config = grpc_ssl_server_certificate_config_create(current->pem.ca_certs.c_str(), &pair, 1);
    return GRPC_SSL_CERTIFICATE_CONFIG_RELOAD_NEW;
  }

  const CertificateWatch& watch_;
  const bool is_mutual_;
  std::shared_ptr<const NodeCertificate> given_;
};

}  // namespace

std::shared_ptr<grpc::ServerCredentials> CredentialsFactory::ForTlsListener(
    Audience audience) const {
  return std::make_shared<RenewedCredentials>(
      *watch_, audience == Audience::kPeers || requires_client_certificate_);
}

std::shared_ptr<grpc::ChannelCredentials> CredentialsFactory::ForDialer() const {
  if (!DialsTls()) return grpc::InsecureChannelCredentials();
  const TlsFiles pem = Certificate()->pem;
  return grpc::SslCredentials({pem.ca_certs, pem.key, pem.certificate});
}

}  // namespace flotilla::server
