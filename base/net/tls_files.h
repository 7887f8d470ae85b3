// The checks of TLS files that nodes and clients share. gRPC reports every flaw as a failed
// handshake, so these find the cause before it gets the files.
#ifndef FLOTILLA_BASE_NET_TLS_FILES_H_
#define FLOTILLA_BASE_NET_TLS_FILES_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "base/net/pem.h"
#include "openssl/types.h"

namespace flotilla {

// Holds either the names of the three files, or their contents.
struct TlsFiles {
  std::string ca_certs;
  std::string certificate;
  std::string key;

  friend bool operator==(const TlsFiles&, const TlsFiles&) = default;
};

struct DecodedTlsFiles {
  Certificates ca_certs;
  // Begins with the key's certificate. Empty, and the key null, if no certificate is named.
  Certificates chain;
  std::shared_ptr<EVP_PKEY> key;
  // The same in plain PEM, for gRPC.
  TlsFiles pem;
};

// A node's certificate serves, and is a client of the other nodes.
enum class TlsRole { kClient, kNode };

// kInvalidArgument names the file and the reason why no handshake could succeed at `now`, in Unix
// seconds. It does not verify the chain, since a client's own CA may differ from those that
// it trusts.
absl::StatusOr<DecodedTlsFiles> DecodeTlsFiles(const TlsFiles& names, const TlsFiles& contents,
                                               TlsRole role, int64_t now);

// Quotes a subject or an issuer for a message.
std::string DescribeName(const X509_NAME& name);
// Explains a failed X509_verify_cert. `ca_file` names the source of the trusted certificates.
std::string WhyUnverified(const X509_STORE_CTX& check, std::string_view ca_file);
// Says when a certificate is valid, for a message.
std::string DescribeValidity(const X509& certificate);
int64_t ToUnixTime(const ASN1_TIME& time);

}  // namespace flotilla

#endif  // FLOTILLA_BASE_NET_TLS_FILES_H_
