// The KvChannel of the library: one Pipeline stream per node, on a connection of its own.
#ifndef FLOTILLA_CLIENT_SHELL_GRPC_KV_CHANNEL_H_
#define FLOTILLA_CLIENT_SHELL_GRPC_KV_CHANNEL_H_

#include <map>
#include <memory>
#include <string>

#include "client/routing/kv_channel.h"
#include "client/shell/grpc_event_loop.h"
#include "client/shell/known_cluster.h"
#include "client/shell/login.h"

namespace flotilla::client {

class GrpcKvChannel final : public KvChannel {
 public:
  // The references outlive the channel.
  GrpcKvChannel(GrpcEventLoop& loop, const Clock& clock, const Login& login, KnownCluster& cluster,
                uint32_t database)
      : loop_(loop), clock_(clock), login_(login), cluster_(cluster), database_(database) {}

  std::unique_ptr<KvConnection> Connect(const std::string& endpoint,
                                        KvConnectionEvents& events) override;

 private:
  GrpcEventLoop& loop_;
  const Clock& clock_;
  const Login& login_;
  KnownCluster& cluster_;
  const uint32_t database_;
  std::map<std::string, int> failed_handshakes_;  // in a row, by endpoint
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_GRPC_KV_CHANNEL_H_
