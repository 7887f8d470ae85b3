#include "server/grpc/call_info.h"

#include <chrono>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "grpc/grpc_security_constants.h"
#include "grpcpp/server_context.h"
#include "server/net/certificate.h"

namespace flotilla::server {
namespace {

std::string HeaderOf(const grpc::ServerContext& context, const char* name) {
  const auto it = context.client_metadata().find(name);
  return it == context.client_metadata().end() ? std::string()
                                               : std::string(it->second.data(), it->second.size());
}

// Far deadlines, "none" among them, would overflow the node's clock.
constexpr Duration kLongest = std::chrono::hours(24);

// Parsing a certificate takes longer than ten calls.
CertifiedClient RememberedClientOf(absl::string_view pem) {
  constexpr size_t kRememberedMax = 1024;
  thread_local absl::flat_hash_map<std::string, CertifiedClient> known;
  if (const auto found = known.find(pem); found != known.end()) return found->second;
  if (known.size() >= kRememberedMax) known.clear();
  return known[pem] = ClientOf(std::string(pem)).value_or(CertifiedClient());
}

CallerCredentials CredentialsOf(const grpc::ServerContext& context) {
  const std::string peer = context.peer();  // "ipv4:host:port"
  CallerCredentials credentials{.address = peer.substr(peer.find(':') + 1)};
  credentials.TakeHeader(HeaderOf(context, "authorization"));
  if (context.auth_context() == nullptr) return credentials;
  for (const grpc::string_ref& pem :
       context.auth_context()->FindPropertyValues(GRPC_X509_PEM_CERT_PROPERTY_NAME)) {
    const CertifiedClient client = RememberedClientOf({pem.data(), pem.size()});
    credentials.certified_user = client.name;
    credentials.certified_until = client.end;
  }
  return credentials;
}

}  // namespace

std::shared_ptr<AuthContext> AuthContextOf(const grpc::ServerContext& context, Guard* guard,
                                           CallLength length) {
  const bool matters =
      guard != nullptr && (length == CallLength::kStream || guard->policy().has_users());
  return std::make_shared<AuthContext>(guard,
                                       matters ? CredentialsOf(context) : CallerCredentials());
}

CallInfo InfoOf(const grpc::ServerContext& context, const Clock& clock) {
  CallInfo call;
  call.now = clock.Now();
  const auto wait = context.deadline() - std::chrono::system_clock::now();
  call.deadline = wait > kLongest
                      ? MonoTime::max()
                      : node::AnswerBy(call.now + Duration(wait), call.now, kWayToCaller);
  call.request_id = HeaderOf(context, "x-request-id");
  call.traceparent = HeaderOf(context, "traceparent");
  return call;
}

}  // namespace flotilla::server
