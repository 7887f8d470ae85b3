// A client's credentials, checked and ready for gRPC.
#ifndef FLOTILLA_CLIENT_SHELL_LOGIN_H_
#define FLOTILLA_CLIENT_SHELL_LOGIN_H_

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

// A value. The default is an anonymous caller in plain text.
class Login {
 public:
  // `endpoints` is the list as the user wrote it. INVALID_ARGUMENT: a file is unusable, the parts
  // do not fit together, or an endpoint asks for TLS and the credentials name no authority.
  static StatusOr<Login> Of(std::string_view endpoints, Credentials credentials);

  // Reads the files again, and uses the last good ones while they are unusable. Thread-safe.
  std::shared_ptr<grpc::ChannelCredentials> ForChannel() const;
  // What the latest channel was given; null for plain text. Thread-safe.
  std::shared_ptr<const DecodedTlsFiles> tls_files() const;
  void Sign(grpc::ClientContext& call) const;

 private:
  class Tls;

  std::shared_ptr<Tls> tls_;  // null: plain text
  std::string authorization_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_LOGIN_H_
