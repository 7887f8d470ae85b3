// A node's certificate with its key and its CAs, checked and ready for use.
#ifndef FLOTILLA_SERVER_NETWORK_SOCKETS_CERTIFICATE_H_
#define FLOTILLA_SERVER_NETWORK_SOCKETS_CERTIFICATE_H_

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "base/clock.h"
#include "base/ids.h"
#include "base/net/tls_files.h"
#include "openssl/types.h"

namespace flotilla::server {

struct CertificateExpiry {
  WallTime end = WallTime::max();
  // From here on a renewal is overdue: two weeks before the end, or a fifth of a short lifetime.
  WallTime warning = WallTime::max();
};

// Immutable.
struct NodeCertificate {
  TlsFiles pem;
  CertificateExpiry own;
  CertificateExpiry ca;  // the earliest times in the chain above the node
  // For the ports that are not gRPC's.
  std::shared_ptr<SSL_CTX> context;
};

// kInvalidArgument unless peers with the same CAs would take it for `node` now. The message
// names the file at fault.
absl::StatusOr<std::shared_ptr<const NodeCertificate>> CheckCertificate(
    const TlsFiles& names, const TlsFiles& contents, NodeId node, bool requires_client_certificate);

// What a verified certificate says of a client.
struct CertifiedClient {
  std::string name;
  WallTime end;
};
CertifiedClient ClientOf(const X509& certificate);
std::optional<CertifiedClient> ClientOf(std::string_view pem);

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NETWORK_SOCKETS_CERTIFICATE_H_
