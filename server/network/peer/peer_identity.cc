#include "server/network/peer/peer_identity.h"

#include <algorithm>

#include "base/net/certificate_names.h"
#include "base/status_macros.h"
#include "grpc/grpc_security_constants.h"
#include "grpcpp/security/auth_context.h"
#include "node/peer/address_codec.h"

namespace flotilla::server {

namespace {

bool Has(const grpc::AuthContext& connection, const char* property, const std::string& value) {
  return std::ranges::count(connection.FindPropertyValues(property), grpc::string_ref(value)) > 0;
}

bool IsEncrypted(const grpc::AuthContext* connection) {
  return connection != nullptr && Has(*connection, GRPC_TRANSPORT_SECURITY_TYPE_PROPERTY_NAME,
                                      GRPC_SSL_TRANSPORT_SECURITY_TYPE);
}

bool IsCertifiedAs(const grpc::AuthContext& connection, NodeId node) {
  return Has(connection, GRPC_X509_SAN_PROPERTY_NAME, CertifiedNameOf(node));
}

}  // namespace

absl::Status CheckIsNode(const grpc::AuthContext* connection) {
  if (!IsEncrypted(connection) || IsCertifiedAs(*connection, NodeId())) return absl::OkStatus();
  return absl::PermissionDeniedError("the certificate is not that of a node");
}

absl::Status CheckPeerIdentity(const grpc::AuthContext* connection, std::string_view hello) {
  if (!IsEncrypted(connection)) return absl::OkStatus();
  FLOTILLA_RETURN_IF_ERROR(CheckIsNode(connection));
  FLOTILLA_ASSIGN_OR_RETURN(const node::Hello said, node::DecodeHello(hello));
  const NodeId node = said.self.node;
  if (!node.is_none() && IsCertifiedAs(*connection, node)) return absl::OkStatus();
  return absl::PermissionDeniedError("the certificate is not that of node " + ToString(node));
}

}  // namespace flotilla::server
