#include "server/net/certificate.h"

#include <algorithm>
#include <ctime>
#include <utility>
#include <vector>

#include "base/net/certificate_names.h"
#include "base/status_macros.h"
#include "openssl/err.h"
#include "openssl/pem.h"
#include "openssl/ssl.h"
#include "openssl/x509v3.h"

namespace flotilla::server {

namespace {

using Certificates = std::vector<std::shared_ptr<X509>>;

std::shared_ptr<BIO> ReaderOf(std::string_view text) {
  return {BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free};
}

// OpenSSL would otherwise ask the terminal.
int NoPassphrase(char*, int, int, void*) { return -1; }

// Returns none if any is malformed, as in a file that is still being written.
Certificates ReadCertificates(std::string_view pem) {
  Certificates all;
  const std::shared_ptr<BIO> reader = ReaderOf(pem);
  while (X509* one = PEM_read_bio_X509(reader.get(), nullptr, NoPassphrase, nullptr)) {
    all.emplace_back(one, X509_free);
  }
  if (ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) all.clear();
  ERR_clear_error();
  return all;
}

WallTime EndOf(const X509& certificate) {
  // A certificate may end in the year 9999, which WallTime cannot hold.
  constexpr time_t kLatest = 9'000'000'000;
  std::tm end{};
  ASN1_TIME_to_tm(X509_get0_notAfter(&certificate), &end);
  return WallTime(std::chrono::seconds(std::clamp<time_t>(::timegm(&end), 0, kLatest)));
}

absl::Status BadCertificate(const std::string& why) {
  ERR_clear_error();
  return absl::InvalidArgumentError(why);
}

absl::Status Load(const TlsFiles& pem, SSL_CTX* context) {
  const Certificates authorities = ReadCertificates(pem.authorities);
  const Certificates chain = ReadCertificates(pem.certificate);
  const std::shared_ptr<EVP_PKEY> key(
      PEM_read_bio_PrivateKey(ReaderOf(pem.key).get(), nullptr, NoPassphrase, nullptr),
      EVP_PKEY_free);
  if (authorities.empty())
    return BadCertificate("the authorities are no whole certificates in PEM");
  if (chain.empty()) return BadCertificate("the node's certificate is no whole certificate in PEM");
  if (key == nullptr)
    return BadCertificate("the key is no private key in PEM, or has a passphrase");
  for (const auto& authority : authorities) {
    X509_STORE_add_cert(SSL_CTX_get_cert_store(context), authority.get());
    SSL_CTX_add_client_CA(context, authority.get());
  }
  if (SSL_CTX_use_certificate(context, chain[0].get()) != 1)
    return BadCertificate("the certificate is too weak");
  for (size_t i = 1; i < chain.size(); ++i) SSL_CTX_add1_chain_cert(context, chain[i].get());
  if (SSL_CTX_use_PrivateKey(context, key.get()) != 1 || SSL_CTX_check_private_key(context) != 1) {
    return BadCertificate("the key does not belong to the certificate");
  }
  return absl::OkStatus();
}

// Returns the earliest end among the certificates above the node's.
absl::StatusOr<WallTime> Verify(SSL_CTX* context, int purpose) {
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(context, &intermediates);
  const std::shared_ptr<X509_STORE_CTX> check(X509_STORE_CTX_new(), X509_STORE_CTX_free);
  X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context),
                      SSL_CTX_get0_certificate(context), intermediates);
  X509_STORE_CTX_set_purpose(check.get(), purpose);
  if (X509_verify_cert(check.get()) != 1) {
    return BadCertificate(std::string("the certificate must be valid for a server and a client: ") +
                          X509_verify_cert_error_string(X509_STORE_CTX_get_error(check.get())));
  }
  const STACK_OF(X509)* chain = X509_STORE_CTX_get0_chain(check.get());
  WallTime end = WallTime::max();
  for (int i = 1; i < sk_X509_num(chain); ++i) end = std::min(end, EndOf(*sk_X509_value(chain, i)));
  return end;
}

void SetRules(SSL_CTX* context, bool requires_client_certificate) {
  SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
  SSL_CTX_set_cipher_list(context, "ECDHE+AESGCM:ECDHE+CHACHA20");
  SSL_CTX_set_verify(
      context,
      SSL_VERIFY_PEER | (requires_client_certificate ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0),
      nullptr);
  // A resumed session would skip the check of the client's certificate.
  SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context, 0);
  SSL_CTX_set_options(context,
                      SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF);
  SSL_CTX_set_mode(context, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER |
                                SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_read_ahead(context, 1);
}

}  // namespace

absl::StatusOr<std::shared_ptr<const NodeCertificate>> CheckCertificate(
    TlsFiles pem, NodeId node, bool requires_client_certificate) {
  const std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  SetRules(context.get(), requires_client_certificate);
  FLOTILLA_RETURN_IF_ERROR(Load(pem, context.get()));
  X509* const own = SSL_CTX_get0_certificate(context.get());
  for (const std::string& name : {CertifiedNameOf(node), CertifiedNameOf(NodeId())}) {
    constexpr unsigned kExactly =
        X509_CHECK_FLAG_NO_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT;
    if (X509_check_host(own, name.data(), name.size(), kExactly, nullptr) == 1) continue;
    return BadCertificate("the certificate is not that of node " + ToString(node) +
                          ": it lacks the DNS name " + name);
  }
  FLOTILLA_RETURN_IF_ERROR(Verify(context.get(), X509_PURPOSE_SSL_CLIENT).status());
  FLOTILLA_ASSIGN_OR_RETURN(const WallTime authority_end,
                            Verify(context.get(), X509_PURPOSE_SSL_SERVER));
  return std::make_shared<const NodeCertificate>(
      NodeCertificate{std::move(pem), EndOf(*own), authority_end, context});
}

CertifiedClient ClientOf(const X509& certificate) {
  CertifiedClient client{.end = EndOf(certificate)};
  const X509_NAME* subject = X509_get_subject_name(&certificate);
  const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (at < 0) return client;
  const ASN1_STRING* name = X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at));
  client.name.assign(reinterpret_cast<const char*>(ASN1_STRING_get0_data(name)),
                     ASN1_STRING_length(name));
  return client;
}

std::optional<CertifiedClient> ClientOf(std::string_view pem) {
  const Certificates chain = ReadCertificates(pem);
  return chain.empty() ? std::nullopt : std::optional(ClientOf(*chain[0]));
}

}  // namespace flotilla::server
