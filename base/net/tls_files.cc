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

// A bundle may keep former authorities beside the current one.
absl::StatusOr<Certificates> DecodeAuthorities(std::string_view content, int64_t now) {
  FLOTILLA_ASSIGN_OR_RETURN(Certificates all, DecodeCertificates(content));
  const auto is_valid = [now](const auto& one) { return CheckDates(*one, now).ok(); };
  if (std::ranges::none_of(all, is_valid)) return CheckDates(*all[0], now);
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
  for (const auto& one : files.chain) FLOTILLA_RETURN_IF_ERROR(CheckSignature(*one));
  FLOTILLA_RETURN_IF_ERROR(CheckUsages(*files.chain[0], role));
  return CheckDates(*files.chain[0], now);
}

}  // namespace

absl::StatusOr<DecodedTlsFiles> DecodeTlsFiles(const TlsFiles& names, const TlsFiles& contents,
                                               TlsRole role, int64_t now) {
  const auto authorities = DecodeAuthorities(contents.authorities, now);
  FLOTILLA_RETURN_IF_ERROR(Annotate(authorities.status(), WithoutPemText(names.authorities)));
  DecodedTlsFiles files;
  files.authorities = *authorities;
  files.pem.authorities = ToPem(files.authorities);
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
