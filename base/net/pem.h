// Decodes certificates and private keys in the forms that common tools write.
#ifndef FLOTILLA_BASE_NET_PEM_H_
#define FLOTILLA_BASE_NET_PEM_H_

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "openssl/types.h"

namespace flotilla {

using Certificates = std::vector<std::shared_ptr<X509>>;

// Both take PEM or DER, and skip PEM blocks of other kinds and the text between blocks. They fail
// with kInvalidArgument and a message that says what the content is instead. A damaged block fails
// the whole content, since its file may still be being written.

// Returns at least one certificate.
absl::StatusOr<Certificates> DecodeCertificates(std::string_view content);
absl::StatusOr<std::shared_ptr<EVP_PKEY>> DecodePrivateKey(std::string_view content);

// Plain PEM, which every TLS library reads.
std::string ToPem(const Certificates& certificates);
std::string ToPem(const EVP_PKEY& key);

}  // namespace flotilla

#endif  // FLOTILLA_BASE_NET_PEM_H_
