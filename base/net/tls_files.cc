#include "base/net/tls_files.h"

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

#include "absl/strings/str_cat.h"
#include "base/net/certificate_names.h"
#include "base/status_macros.h"
#include "openssl/err.h"
#include "openssl/evp.h"
#include "openssl/x509v3.h"

namespace flotilla {

namespace {

// OpenSSL's default security level: RSA of 2048 bits, and a digest stronger than SHA-1.
constexpr int kLeastSecurityBits = 112;

std::string DescribeTime(const ASN1_TIME& time) {
  const std::shared_ptr<BIO> buffer(BIO_new(BIO_s_mem()), BIO_free);
  ASN1_TIME_print_ex(buffer.get(), &time, ASN1_DTFLGS_ISO8601);
  std::array<char, 64> text{};
  BIO_read(buffer.get(), text.data(), static_cast<int>(text.size()) - 1);
  return text.data();
}

// gRPC's TLS 1.3 signs with these keys only.
absl::Status CheckKeyType(const EVP_PKEY& key) {
  std::array<char, 64> curve{};
  const auto is_a = [&key](const char* type) { return EVP_PKEY_is_a(&key, type) == 1; };
  if (is_a("EC")) EVP_PKEY_get_group_name(&key, curve.data(), curve.size(), nullptr);
  const std::string_view group = curve.data();
  const bool is_known = is_a("RSA") || is_a("RSA-PSS") || is_a("ED25519") || is_a("ED448") ||
                        group == "prime256v1" || group == "secp384r1" || group == "secp521r1";
  if (is_known && EVP_PKEY_get_security_bits(&key) >= kLeastSecurityBits) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("the key is ", group.empty() ? EVP_PKEY_get0_type_name(&key) : curve.data(),
                   " with ", EVP_PKEY_get_bits(&key),
                   " bits; TLS needs RSA with 2048 bits or more, P-256, P-384, P-521 or Ed25519"));
}

// A handshake rejects a weak key anywhere in the chain, the root's included.
absl::Status CheckStrength(const X509& certificate) {
  const EVP_PKEY* const key = X509_get0_pubkey(&certificate);
  if (key == nullptr || EVP_PKEY_get_security_bits(key) >= kLeastSecurityBits) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "the certificate ", DescribeName(*X509_get_subject_name(&certificate)), " has a key of type ",
      EVP_PKEY_get0_type_name(key), " with ", EVP_PKEY_get_bits(key),
      " bits, which is too weak; TLS needs RSA with 2048 bits or more, or an elliptic curve"));
}

absl::Status CheckSignature(X509& certificate) {
  int digest = NID_undef;
  int bits = kLeastSecurityBits;
  X509_get_signature_info(&certificate, &digest, nullptr, &bits, nullptr);
  // Nobody relies on the signature of a root.
  const bool is_root = (X509_get_extension_flags(&certificate) & EXFLAG_SS) != 0;
  if (is_root || bits >= kLeastSecurityBits) return absl::OkStatus();
  return absl::InvalidArgumentError(absl::StrCat(
      "the certificate ", DescribeName(*X509_get_subject_name(&certificate)), " is signed with ",
      OBJ_nid2sn(digest), ", which is too weak; TLS needs SHA-256 or better"));
}

// A certificate without the extension is good for every usage.
absl::Status CheckUsages(X509& certificate, TlsRole role) {
  const uint32_t usages = X509_get_extended_key_usage(&certificate);
  const bool is_node = role == TlsRole::kNode;
  const bool lacks_client = (usages & XKU_SSL_CLIENT) == 0;
  if (lacks_client || (is_node && (usages & XKU_SSL_SERVER) == 0)) {
    return absl::InvalidArgumentError(absl::StrCat(
        "the certificate lacks the extended key usage ", lacks_client ? "clientAuth" : "serverAuth",
        is_node ? "; a node needs serverAuth and clientAuth, since it also dials its peers" : ""));
  }
  if ((X509_get_key_usage(&certificate) & (KU_DIGITAL_SIGNATURE | KU_KEY_AGREEMENT)) == 0) {
    return absl::InvalidArgumentError("the certificate lacks the key usage digitalSignature");
  }
  return absl::OkStatus();
}

absl::Status CheckDates(const X509& certificate, int64_t now) {
  // It is the other side that judges a new certificate, and its clock may be ahead of this one.
  constexpr int64_t kClockSkew = 3600;
  const bool has_expired = ToUnixTime(*X509_get0_notAfter(&certificate)) < now;
  if (!has_expired && ToUnixTime(*X509_get0_notBefore(&certificate)) <= now + kClockSkew) {
    return absl::OkStatus();
  }
  return absl::InvalidArgumentError(absl::StrCat(
      "the certificate ", DescribeName(*X509_get_subject_name(&certificate)),
      has_expired ? " has expired: " : " is not yet valid: ", DescribeValidity(certificate)));
}

absl::Status CheckCa(const X509& certificate, int64_t now) {
  FLOTILLA_RETURN_IF_ERROR(CheckDates(certificate, now));
  return CheckStrength(certificate);
}

// A bundle may keep former CAs beside the current one.
absl::StatusOr<Certificates> DecodeCaCerts(std::string_view content, int64_t now) {
  FLOTILLA_ASSIGN_OR_RETURN(Certificates all, DecodeCertificates(content));
  const auto is_valid = [now](const auto& one) { return CheckCa(*one, now).ok(); };
  if (std::ranges::none_of(all, is_valid)) return CheckCa(*all[0], now);
  return all;
}

// Tools differ in the order of a chain, and TLS sends the key's certificate first.
absl::Status OrderAndCheckChain(DecodedTlsFiles& files, std::string_view key_name, TlsRole role,
                                int64_t now) {
  const auto own = std::ranges::find_if(files.chain, [&files](const auto& one) {
    return X509_check_private_key(one.get(), files.key.get()) == 1;
  });
  ERR_clear_error();
  if (own == files.chain.end()) {
    return absl::InvalidArgumentError(
        absl::StrCat("the key in ", AbslView(key_name), " does not belong to the certificate"));
  }
  std::rotate(files.chain.begin(), own, own + 1);
  for (const auto& one : files.chain) {
    FLOTILLA_RETURN_IF_ERROR(CheckSignature(*one));
    FLOTILLA_RETURN_IF_ERROR(CheckStrength(*one));
  }
  FLOTILLA_RETURN_IF_ERROR(CheckUsages(*files.chain[0], role));
  return CheckDates(*files.chain[0], now);
}

}  // namespace

absl::StatusOr<DecodedTlsFiles> DecodeTlsFiles(const TlsFiles& names, const TlsFiles& contents,
                                               TlsRole role, int64_t now) {
  const auto ca_certs = DecodeCaCerts(contents.ca_certs, now);
  FLOTILLA_RETURN_IF_ERROR(Annotate(ca_certs.status(), WithoutPemText(names.ca_certs)));
  DecodedTlsFiles files;
  files.ca_certs = *ca_certs;
  files.pem.ca_certs = ToPem(files.ca_certs);
  if (names.certificate.empty()) return files;

  const std::string_view chain_name = WithoutPemText(names.certificate);
  const std::string_view key_name = WithoutPemText(names.key);
  const auto chain = DecodeCertificates(contents.certificate);
  FLOTILLA_RETURN_IF_ERROR(Annotate(chain.status(), chain_name));
  const auto key = DecodePrivateKey(contents.key);
  FLOTILLA_RETURN_IF_ERROR(Annotate(key.ok() ? CheckKeyType(**key) : key.status(), key_name));
  files.chain = *chain;
  files.key = *key;
  FLOTILLA_RETURN_IF_ERROR(Annotate(OrderAndCheckChain(files, key_name, role, now), chain_name));
  files.pem.certificate = ToPem(files.chain);
  files.pem.key = ToPem(*files.key);
  return files;
}

std::string DescribeName(const X509_NAME& name) {
  std::array<char, 256> text{};
  X509_NAME_oneline(&name, text.data(), static_cast<int>(text.size()));
  return absl::StrCat("\"", text.data(), "\"");
}

std::string WhyUnverified(const X509_STORE_CTX& check, std::string_view ca_file) {
  const int error = X509_STORE_CTX_get_error(&check);
  const X509* const culprit = X509_STORE_CTX_get_current_cert(&check);
  if (culprit == nullptr) return X509_verify_cert_error_string(error);
  const std::string which = "the certificate " + DescribeName(*X509_get_subject_name(culprit));
  switch (error) {
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
      return absl::StrCat(which, " was issued by ", DescribeName(*X509_get_issuer_name(culprit)),
                          ", which is neither a CA in ", AbslView(ca_file),
                          " nor an intermediate in its chain");
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
      return absl::StrCat(which, " was not signed by the CA in ", AbslView(ca_file),
                          ", but by another one of the same name");
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
      return absl::StrCat("the certificate comes from the CA ",
                          DescribeName(*X509_get_subject_name(culprit)), ", which is not in ",
                          AbslView(ca_file));
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
      return absl::StrCat(which, " is self-signed, and not in ", AbslView(ca_file));
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return which + " has expired: " + DescribeValidity(*culprit);
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return which + " is not yet valid by this machine's clock: " + DescribeValidity(*culprit);
    case X509_V_ERR_INVALID_PURPOSE:
      return which + " has key usages that do not allow both serverAuth and clientAuth";
    default:
      break;
  }
  const absl::Status strength = CheckStrength(*culprit);
  if (!strength.ok()) return std::string(strength.message());
  return which + ": " + X509_verify_cert_error_string(error);
}

std::string DescribeValidity(const X509& certificate) {
  return absl::StrCat("it is valid from ", DescribeTime(*X509_get0_notBefore(&certificate)), " to ",
                      DescribeTime(*X509_get0_notAfter(&certificate)));
}

int64_t ToUnixTime(const ASN1_TIME& time) {
  const std::shared_ptr<ASN1_TIME> epoch(ASN1_TIME_set(nullptr, 0), ASN1_TIME_free);
  int days = 0;
  int seconds = 0;
  ASN1_TIME_diff(&days, &seconds, epoch.get(), &time);
  return int64_t{days} * 86'400 + seconds;
}

}  // namespace flotilla
