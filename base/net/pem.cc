#include "base/net/pem.h"

#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/escaping.h"
#include "absl/strings/str_replace.h"
#include "base/net/certificate_names.h"
#include "base/status_macros.h"
#include "openssl/err.h"
#include "openssl/pem.h"
#include "openssl/pkcs12.h"

namespace flotilla {

namespace {

struct PemBlock {
  std::string label;
  std::string body;  // base64, without white space
};

// Skips what is commented out, and what merely mentions a block. `before` follows the last block.
bool BeginsBlock(std::string_view before) {
  const std::string_view line = before.substr(before.find_last_of("\r\n") + 1);
  return line.find_first_not_of(" \t\"'\xef\xbb\xbf") == std::string_view::npos;
}

// OpenSSL's reader needs each boundary on a line of its own. Files that were joined without a final
// newline, indented in YAML or passed through a variable lack that.
absl::StatusOr<std::vector<PemBlock>> SplitPem(std::string_view content) {
  constexpr std::string_view kBegin = "-----BEGIN ";
  constexpr std::string_view kDashes = "-----";
  const std::string text = absl::StrReplaceAll(AbslView(content), {{"\\n", "\n"}, {"\\r", "\r"}});
  std::vector<PemBlock> blocks;
  std::string_view rest = text;
  for (size_t at = rest.find(kBegin); at != std::string_view::npos; at = rest.find(kBegin)) {
    const bool is_block = BeginsBlock(rest.substr(0, at));
    rest.remove_prefix(at + kBegin.size());
    if (!is_block) continue;
    const std::string label(rest.substr(0, rest.find(kDashes)));
    const std::string last_line = "-----END " + label + "-----";
    const size_t begin = label.size() + kDashes.size();
    const size_t end = rest.find(last_line, begin);
    if (end == std::string_view::npos) {
      return absl::InvalidArgumentError("a PEM block has no END line; the file is incomplete");
    }
    blocks.push_back({label, std::string(rest.substr(begin, end - begin))});
    std::erase_if(blocks.back().body, absl::ascii_isspace);
    rest.remove_prefix(end + last_line.size());
  }
  return blocks;
}

// Calls one of OpenSSL's d2i functions. Returns null unless that takes all of `der`.
template <typename T>
std::shared_ptr<T> FromDer(std::string_view der, T* (*decode)(T**, const unsigned char**, long),
                           void (*release)(T*)) {
  const auto* const begin = reinterpret_cast<const unsigned char*>(der.data());
  const unsigned char* next = begin;
  std::shared_ptr<T> value(decode(nullptr, &next, static_cast<long>(der.size())), release);
  // gRPC shares this thread's queue of errors.
  ERR_clear_error();
  if (next != begin + der.size()) value.reset();
  return value;
}

std::string DerOf(const PemBlock& block) {
  std::string der;
  return absl::Base64Unescape(block.body, &der) ? der : std::string();
}

absl::Status EncryptedKey() {
  return absl::InvalidArgumentError(
      "the key is encrypted with a passphrase; decrypt it with `openssl pkey`, into a file or a "
      "pipe");
}

absl::Status HoldsNo(const std::string& wanted, std::string_view content,
                     const std::vector<PemBlock>& blocks) {
  std::string found = "it is neither PEM nor DER of that kind";
  if (content.empty()) {
    found = "it is empty";
  } else if (!blocks.empty()) {
    found = "it begins with a block of the kind " + absl::CEscape(blocks[0].label.substr(0, 40));
  } else if (content.starts_with(kPemInBase64)) {
    found = "it is PEM in a second layer of base64, which `base64 -d` removes";
  } else if (content.starts_with("\xff\xfe") || content.starts_with("\xfe\xff")) {
    found = "it is in UTF-16; save it as ASCII";
  } else if (FromDer(content, d2i_PKCS12, PKCS12_free) != nullptr) {
    found = "it is a PKCS#12 archive, which `openssl pkcs12 -noenc` converts to PEM";
  }
  return absl::InvalidArgumentError("it holds no " + wanted + ": " + found);
}

std::string Drain(BIO& buffer) {
  std::string text(BIO_ctrl_pending(&buffer), '\0');
  BIO_read(&buffer, text.data(), static_cast<int>(text.size()));
  return text;
}

}  // namespace

absl::StatusOr<Certificates> DecodeCertificates(std::string_view content) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<PemBlock> blocks, SplitPem(content));
  Certificates all;
  for (const PemBlock& block : blocks) {
    if (!block.label.ends_with("CERTIFICATE")) continue;
    all.push_back(FromDer(DerOf(block), d2i_X509_AUX, X509_free));
    if (all.back() != nullptr) continue;
    return absl::InvalidArgumentError("certificate number " + std::to_string(all.size()) +
                                      " in it is damaged");
  }
  if (!all.empty()) return all;
  if (auto only = FromDer(content, d2i_X509, X509_free)) return Certificates{std::move(only)};
  return HoldsNo("certificate", content, blocks);
}

absl::StatusOr<std::shared_ptr<EVP_PKEY>> DecodePrivateKey(std::string_view content) {
  FLOTILLA_ASSIGN_OR_RETURN(const std::vector<PemBlock> blocks, SplitPem(content));
  for (const PemBlock& block : blocks) {
    if (!block.label.ends_with("PRIVATE KEY")) continue;
    if (block.label.starts_with("ENCRYPTED") || block.body.starts_with("Proc-Type:")) {
      return EncryptedKey();
    }
    if (auto key = FromDer(DerOf(block), d2i_AutoPrivateKey, EVP_PKEY_free)) return key;
    return absl::InvalidArgumentError("the key is damaged, or none of PKCS#8, PKCS#1 and SEC1");
  }
  if (FromDer(content, d2i_X509_SIG, X509_SIG_free) != nullptr) return EncryptedKey();
  if (auto key = FromDer(content, d2i_AutoPrivateKey, EVP_PKEY_free)) return key;
  return HoldsNo("private key", content, blocks);
}

std::string ToPem(const Certificates& certificates) {
  const std::shared_ptr<BIO> buffer(BIO_new(BIO_s_mem()), BIO_free);
  for (const auto& one : certificates) {
    // A TRUSTED CERTIFICATE may limit what its CA is trusted for.
    const auto encode = X509_trusted(one.get()) == 1 ? PEM_write_bio_X509_AUX : PEM_write_bio_X509;
    encode(buffer.get(), one.get());
  }
  return Drain(*buffer);
}

std::string ToPem(const EVP_PKEY& key) {
  const std::shared_ptr<BIO> buffer(BIO_new(BIO_s_mem()), BIO_free);
  PEM_write_bio_PrivateKey(buffer.get(), &key, nullptr, nullptr, 0, nullptr, nullptr);
  return Drain(*buffer);
}

}  // namespace flotilla
