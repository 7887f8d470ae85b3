// Every listener and dialer gets its credentials here, so that encryption is a matter of
// configuration alone and covers every connection.
#ifndef FLOTILLA_SERVER_NET_CREDENTIALS_H_
#define FLOTILLA_SERVER_NET_CREDENTIALS_H_

#include <memory>

namespace grpc {
class ChannelCredentials;
class ServerCredentials;
}  // namespace grpc

namespace flotilla::server {

enum class Audience { kClients, kPeers };

// Thread-safe.
class CredentialsFactory {
 public:
  virtual ~CredentialsFactory() = default;
  virtual std::shared_ptr<grpc::ServerCredentials> ForListener(Audience audience) = 0;
  virtual std::shared_ptr<grpc::ChannelCredentials> ForDialer() = 0;
};

// Plain TCP.
std::unique_ptr<CredentialsFactory> NewInsecureCredentials();

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_NET_CREDENTIALS_H_
