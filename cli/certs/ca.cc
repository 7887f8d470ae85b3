#include "cli/certs/ca.h"

#include <arpa/inet.h>

#include <algorithm>
#include <memory>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "base/check.h"
#include "openssl/pem.h"
#include "openssl/rand.h"
#include "openssl/x509v3.h"

namespace flotilla::cli {

namespace {

// A machine whose clock is behind should take a new certificate too. A short-lived one is
// backdated less, since nodes measure the warning of its expiry by its whole lifetime.
constexpr std::chrono::seconds kMaxBackdating = std::chrono::hours(1);

struct Pair {
  std::shared_ptr<X509> certificate;
  std::shared_ptr<EVP_PKEY> key;
};

uint64_t RandomNumber() {
  uint64_t number = 0;
  FLOTILLA_CHECK_EQ(RAND_bytes(reinterpret_cast<unsigned char*>(&number), sizeof(number)), 1);
  return number;
}

Pair NewCertificate(const std::string& name, std::chrono::seconds lifetime) {
  Pair pair{{X509_new(), X509_free},
            {EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"), EVP_PKEY_free}};
  X509* const certificate = pair.certificate.get();
  X509_set_version(certificate, X509_VERSION_3);
  ASN1_INTEGER_set_uint64(X509_get_serialNumber(certificate), RandomNumber());
  X509_gmtime_adj(X509_getm_notBefore(certificate),
                  -std::min(kMaxBackdating, lifetime / 4).count());
  X509_gmtime_adj(X509_getm_notAfter(certificate), lifetime.count());
  X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_UTF8,
                             reinterpret_cast<const unsigned char*>(name.c_str()), -1, -1, 0);
  FLOTILLA_CHECK_EQ(X509_set_pubkey(certificate, pair.key.get()), 1);
  return pair;
}

void Extend(const Pair& pair, const Pair& issuer, int kind, const std::string& value) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer.certificate.get(), pair.certificate.get(), nullptr, nullptr, 0);
  X509_EXTENSION* const extension = X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str());
  FLOTILLA_CHECK(extension != nullptr);
  X509_add_ext(pair.certificate.get(), extension, -1);
  X509_EXTENSION_free(extension);
}

PemPair ToPem(const Pair& pair) {
  const std::shared_ptr<BIO> out(BIO_new(BIO_s_mem()), BIO_free);
  const auto take = [&out] {
    std::string text(BIO_ctrl_pending(out.get()), '\0');
    BIO_read(out.get(), text.data(), static_cast<int>(text.size()));
    return text;
  };
  PEM_write_bio_X509(out.get(), pair.certificate.get());
  const std::string certificate = take();
  PEM_write_bio_PrivateKey(out.get(), pair.key.get(), nullptr, nullptr, 0, nullptr, nullptr);
  return {certificate, take()};
}

PemPair Sign(const Pair& pair, const Pair& issuer) {
  X509_set_issuer_name(pair.certificate.get(), X509_get_subject_name(issuer.certificate.get()));
  Extend(pair, issuer, NID_subject_key_identifier, "hash");
  if (&pair != &issuer) Extend(pair, issuer, NID_authority_key_identifier, "keyid,issuer");
  // Without a digest, OpenSSL takes the one that fits the key.
  FLOTILLA_CHECK_GT(X509_sign(pair.certificate.get(), issuer.key.get(), nullptr), 0);
  return ToPem(pair);
}

StatusOr<Pair> Read(const PemPair& pem) {
  const std::shared_ptr<BIO> keys(BIO_new_mem_buf(pem.key.c_str(), -1), BIO_free);
  const std::shared_ptr<BIO> certificates(BIO_new_mem_buf(pem.certificate.c_str(), -1), BIO_free);
  Pair pair{.key = {PEM_read_bio_PrivateKey(keys.get(), nullptr, nullptr, nullptr), EVP_PKEY_free}};
  while (X509* one = PEM_read_bio_X509(certificates.get(), nullptr, nullptr, nullptr)) {
    pair.certificate.reset(one, X509_free);
    if (pair.key == nullptr || X509_check_private_key(one, pair.key.get()) != 1) continue;
    if (X509_cmp_current_time(X509_get0_notAfter(one)) > 0) return pair;
    return Status(StatusCode::kFailedPrecondition,
                  "the CA has expired; flotilla cert ca --rotate creates a new one");
  }
  return Status(StatusCode::kFailedPrecondition, "the CA's key matches no certificate in ca.crt");
}

StatusOr<std::string> AlternativeNames(const std::vector<std::string>& hosts) {
  const auto is_of_name = [](char c) {
    return absl::ascii_isalnum(c) || c == '.' || c == '-' || c == '_' || c == '*';
  };
  std::string names;
  for (const std::string& host : hosts) {
    in6_addr address{};
    const bool is_address = inet_pton(AF_INET, host.c_str(), &address) == 1 ||
                            inet_pton(AF_INET6, host.c_str(), &address) == 1;
    if (!is_address && (host.empty() || !std::ranges::all_of(host, is_of_name))) {
      return Status(StatusCode::kInvalidArgument,
                    "\"" + host + "\" is not a host name or an IP address; leave out the port");
    }
    absl::StrAppend(&names, names.empty() ? "" : ",", is_address ? "IP:" : "DNS:", host);
  }
  return names;
}

}  // namespace

PemPair MakeCa(std::chrono::seconds lifetime) {
  // The number keeps a CA apart from its successor.
  const Pair pair =
      NewCertificate(absl::StrCat("Flotilla authority ", absl::Hex(RandomNumber())), lifetime);
  Extend(pair, pair, NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
  Extend(pair, pair, NID_key_usage, "critical,keyCertSign,cRLSign");
  return Sign(pair, pair);
}

StatusOr<std::string> OwnCertificate(const PemPair& ca) {
  const StatusOr<Pair> own = Read(ca);
  if (!own.ok()) return own.status();
  return ToPem(*own).certificate;
}

StatusOr<PemPair> Issue(const Subject& subject, const PemPair& ca) {
  const StatusOr<std::string> names = AlternativeNames(subject.hosts);
  if (!names.ok()) return names.status();
  const StatusOr<Pair> issuer = Read(ca);
  if (!issuer.ok()) return issuer.status();
  const Pair pair = NewCertificate(subject.name, subject.lifetime);
  Extend(pair, *issuer, NID_basic_constraints, "critical,CA:FALSE");
  Extend(pair, *issuer, NID_key_usage, "critical,digitalSignature");
  Extend(pair, *issuer, NID_ext_key_usage, names->empty() ? "clientAuth" : "serverAuth,clientAuth");
  if (!names->empty()) Extend(pair, *issuer, NID_subject_alt_name, *names);
  return Sign(pair, *issuer);
}

}  // namespace flotilla::cli
