#include "server/network/sockets/certificate.h"

#include <algorithm>
#include <ctime>
#include <utility>

#include "absl/strings/str_cat.h"
#include "base/net/certificate_names.h"
#include "base/net/pem.h"
#include "base/status_macros.h"
#include "openssl/err.h"
#include "openssl/ssl.h"
#include "openssl/x509v3.h"

namespace flotilla::server {

namespace {

CertificateExpiry ExpiryOf(const X509& certificate) {
  // A certificate may end in the year 9999, which WallTime cannot hold.
  const auto clamped = [](std::time_t time) {
    return WallTime(std::chrono::seconds(std::clamp<std::time_t>(time, 0, 9'000'000'000)));
  };
  constexpr std::time_t kTwoWeeks = std::time_t{14} * 86'400;
  const std::time_t end = ToUnixTime(*X509_get0_notAfter(&certificate));
  const std::time_t lifetime = end - ToUnixTime(*X509_get0_notBefore(&certificate));
  // Tools that issue short-lived certificates renew them after a half or two thirds of their life.
  return {.end = clamped(end), .warning = clamped(end - std::min(kTwoWeeks, lifetime / 5))};
}

absl::Status BadCertificate(const std::string& why) {
  ERR_clear_error();
  return absl::InvalidArgumentError(why);
}

absl::Status Load(const DecodedTlsFiles& files, SSL_CTX* context) {
  X509_STORE* const store = SSL_CTX_get_cert_store(context);
  // gRPC trusts every certificate in the file, also an intermediate without its root.
  X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
  for (const auto& ca : files.ca_certs) {
    X509_STORE_add_cert(store, ca.get());
    SSL_CTX_add_client_CA(context, ca.get());
  }
  bool is_taken = SSL_CTX_use_certificate(context, files.chain[0].get()) == 1 &&
                  SSL_CTX_use_PrivateKey(context, files.key.get()) == 1;
  for (size_t i = 1; is_taken && i < files.chain.size(); ++i) {
    is_taken = SSL_CTX_add1_chain_cert(context, files.chain[i].get()) == 1;
  }
  if (is_taken) return absl::OkStatus();
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  return BadCertificate(absl::StrCat("OpenSSL refuses it: ", reason == nullptr ? "" : reason));
}

absl::Status CheckNames(X509& own, NodeId node) {
  for (const std::string& name : {CertifiedNameOf(node), CertifiedNameOf(NodeId())}) {
    constexpr unsigned kExactly =
        X509_CHECK_FLAG_NO_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT;
    char* found = nullptr;
    X509_check_host(&own, name.data(), name.size(), kExactly, &found);
    // Peers compare the case too.
    const bool has_name = found != nullptr && name == found;
    OPENSSL_free(found);
    if (has_name) continue;
    return BadCertificate("the certificate is not valid for node " + ToString(node) +
                          ": it lacks the DNS name " + name +
                          " (a wildcard, a URI or a common name does not count)");
  }
  return absl::OkStatus();
}

// Returns the earliest times among the certificates above the node's.
absl::StatusOr<CertificateExpiry> Verify(SSL_CTX* context, int purpose, bool up_to_root,
                                         std::string_view ca_certs_name) {
  STACK_OF(X509)* intermediates = nullptr;
  SSL_CTX_get0_chain_certs(context, &intermediates);
  const std::shared_ptr<X509_STORE_CTX> check(X509_STORE_CTX_new(), X509_STORE_CTX_free);
  X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context),
                      SSL_CTX_get0_certificate(context), intermediates);
  X509_STORE_CTX_set_purpose(check.get(), purpose);
  X509_VERIFY_PARAM* const rules = X509_STORE_CTX_get0_param(check.get());
  // A handshake applies the security level to the CAs' keys too.
  X509_VERIFY_PARAM_set_auth_level(rules, SSL_CTX_get_security_level(context));
  if (up_to_root) X509_VERIFY_PARAM_clear_flags(rules, X509_V_FLAG_PARTIAL_CHAIN);
  if (X509_verify_cert(check.get()) != 1) {
    return BadCertificate(WhyUnverified(*check, ca_certs_name));
  }
  const STACK_OF(X509)* chain = X509_STORE_CTX_get0_chain(check.get());
  CertificateExpiry earliest;
  for (int i = 1; i < sk_X509_num(chain); ++i) {
    const CertificateExpiry one = ExpiryOf(*sk_X509_value(chain, i));
    earliest = {std::min(earliest.end, one.end), std::min(earliest.warning, one.warning)};
  }
  return earliest;
}

// Returns the expiry of the node's CAs.
absl::StatusOr<CertificateExpiry> LoadAndVerify(const DecodedTlsFiles& files, NodeId node,
                                                std::string_view ca_certs_name, SSL_CTX* context) {
  const auto verify = [&](int purpose, bool up_to_root) {
    return Verify(context, purpose, up_to_root, ca_certs_name);
  };
  FLOTILLA_RETURN_IF_ERROR(Load(files, context));
  FLOTILLA_RETURN_IF_ERROR(CheckNames(*files.chain[0], node));
  FLOTILLA_RETURN_IF_ERROR(verify(X509_PURPOSE_SSL_CLIENT, /*up_to_root=*/false).status());
  // Some clients trust only the root, so its end counts wherever the files lead up to it.
  auto expiry = verify(X509_PURPOSE_SSL_SERVER, /*up_to_root=*/true);
  if (expiry.ok()) return expiry;
  return verify(X509_PURPOSE_SSL_SERVER, /*up_to_root=*/false);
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
    const TlsFiles& names, const TlsFiles& contents, NodeId node,
    bool requires_client_certificate) {
  FLOTILLA_ASSIGN_OR_RETURN(DecodedTlsFiles files,
                            DecodeTlsFiles(names, contents, TlsRole::kNode, std::time(nullptr)));
  const std::shared_ptr<SSL_CTX> context(SSL_CTX_new(TLS_server_method()), SSL_CTX_free);
  SetRules(context.get(), requires_client_certificate);
  const auto ca = LoadAndVerify(files, node, WithoutPemText(names.ca_certs), context.get());
  if (!ca.ok()) return Annotate(ca.status(), WithoutPemText(names.certificate));
  return std::make_shared<const NodeCertificate>(
      NodeCertificate{std::move(files.pem), ExpiryOf(*files.chain[0]), *ca, context});
}

CertifiedClient ClientOf(const X509& certificate) {
  CertifiedClient client{.end = ExpiryOf(certificate).end};
  const X509_NAME* subject = X509_get_subject_name(&certificate);
  // The last common name is the most specific one, as in /CN=Users/CN=ada.
  int at = -1;
  for (int next = -1; (next = X509_NAME_get_index_by_NID(subject, NID_commonName, next)) >= 0;) {
    at = next;
  }
  if (at < 0) return client;
  unsigned char* name = nullptr;
  const int size =
      ASN1_STRING_to_UTF8(&name, X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)));
  if (size > 0) client.name.assign(reinterpret_cast<const char*>(name), size);
  OPENSSL_free(name);
  return client;
}

std::optional<CertifiedClient> ClientOf(std::string_view pem) {
  const absl::StatusOr<Certificates> chain = DecodeCertificates(pem);
  return chain.ok() ? std::optional(ClientOf(*chain->front())) : std::nullopt;
}

}  // namespace flotilla::server
