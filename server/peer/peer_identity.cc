#include "server/peer/peer_identity.h"

#include <algorithm>

#include "base/certificate_names.h"
#include "base/status_macros.h"
#include "grpc/grpc_security_constants.h"
#include "grpcpp/security/auth_context.h"
#include "node/peer/address_codec.h"

namespace flotilla::server {

absl::Status CheckPeerIdentity(const grpc::AuthContext* connection, std::string_view hello) {
  const auto has = [connection](const char* property, const std::string& value) {
    return std::ranges::count(connection->FindPropertyValues(property), grpc::string_ref(value)) >
           0;
  };
  if (connection == nullptr ||
      !has(GRPC_TRANSPORT_SECURITY_TYPE_PROPERTY_NAME, GRPC_SSL_TRANSPORT_SECURITY_TYPE)) {
    return absl::OkStatus();
  }
  if (!has(GRPC_X509_SAN_PROPERTY_NAME, CertifiedNameOf(NodeId()))) {
    return absl::PermissionDeniedError("the certificate is not that of a node");
  }
  FLOTILLA_ASSIGN_OR_RETURN(const node::Hello said, node::DecodeHello(hello));
  const NodeId node = said.self.node;
  if (!node.is_none() && has(GRPC_X509_SAN_PROPERTY_NAME, CertifiedNameOf(node)))
    return absl::OkStatus();
  return absl::PermissionDeniedError("the certificate is not that of node " + ToString(node));
}

}  // namespace flotilla::server
