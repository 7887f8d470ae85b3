// A client's credentials, checked and ready for gRPC.
#ifndef FLOTILLA_CLIENT_SHELL_LOGIN_H_
#define FLOTILLA_CLIENT_SHELL_LOGIN_H_

#include <memory>
#include <string>

#include "flotilla/credentials.h"
#include "flotilla/status.h"

namespace grpc {
class ChannelCredentials;
class ClientContext;
}  // namespace grpc

namespace flotilla::client {

// A value. The default is an anonymous caller in plain text.
class Login {
 public:
  // INVALID_ARGUMENT: a file is unreadable, or the parts do not fit together.
  static StatusOr<Login> Of(Credentials credentials);

  // Returns null while a file is unreadable, which makes a channel fail its calls.
  std::shared_ptr<grpc::ChannelCredentials> ForChannel() const;
  void Sign(grpc::ClientContext& call) const;

 private:
  std::string ca_file_;
  std::string cert_file_;
  std::string key_file_;
  std::string authorization_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_LOGIN_H_
