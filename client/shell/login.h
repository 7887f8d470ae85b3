// A client's credentials, checked and ready for gRPC.
#ifndef FLOTILLA_CLIENT_SHELL_LOGIN_H_
#define FLOTILLA_CLIENT_SHELL_LOGIN_H_

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "flotilla/credentials.h"
#include "flotilla/status.h"

namespace grpc {
class ChannelCredentials;
class ClientContext;
}  // namespace grpc

namespace flotilla {
struct DecodedTlsFiles;
}  // namespace flotilla

namespace flotilla::client {

class OpenClient;

// A value, whose copies share renewals. The default is an anonymous caller in plain text.
//
// Every kind of client keeps the result of Of for as long as it may use gRPC, so that result also
// tells a fork that a client is open.
class Login {
 public:
  // `endpoints` is the list as the user wrote it. INVALID_ARGUMENT: a file is unusable, the parts
  // do not fit together, or an endpoint asks for TLS and the credentials name no CA.
  static StatusOr<Login> Of(std::string_view endpoints, Credentials credentials);

  // Reads the files again, and uses the last good ones while they are unusable. Thread-safe.
  std::shared_ptr<grpc::ChannelCredentials> ForChannel() const;
  // What the latest channel was given; null for plain text. Thread-safe.
  std::shared_ptr<const DecodedTlsFiles> tls_files() const;
  bool has_plain_secret() const { return secret_ != nullptr && tls_ == nullptr; }
  void Sign(grpc::ClientContext& call) const;

  // Rises whenever the login takes new credentials. Note it before dialing. Thread-safe.
  uint64_t generation() const;
  // Call it when a node has refused the login. It reads all files again, and returns whether a new
  // connection would have other credentials than one of generation `used`. Thread-safe.
  bool RenewSince(uint64_t used) const;

 private:
  class Tls;
  class Secret;

  std::shared_ptr<OpenClient> open_;
  std::shared_ptr<Tls> tls_;        // null: plain text
  std::shared_ptr<Secret> secret_;  // null: neither a token nor a password
};

// Call it before a password or token goes to `host` without TLS. It warns once in a process, unless
// the host's `address` is on loopback.
void WarnOfPlainLogin(const std::string& host, std::string_view address);

// Takes the place of a refusal after RenewSince, so that the caller connects again.
Status ReconnectAfterRenewal(const std::string& endpoint);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_LOGIN_H_
