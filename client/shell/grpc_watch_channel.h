// The WatchChannel of the library. All watches on a node share one WatchMany call. A node of a
// release without that method gets a Watch call for each.
//
// Watches share no connection with other calls: a call that gives up on a node must not break its
// watches, nor wait behind their data.
#ifndef FLOTILLA_CLIENT_SHELL_GRPC_WATCH_CHANNEL_H_
#define FLOTILLA_CLIENT_SHELL_GRPC_WATCH_CHANNEL_H_

#include <memory>
#include <string>
#include <vector>

#include "client/coordination/watch_channel.h"
#include "client/shell/grpc_event_loop.h"
#include "client/shell/known_cluster.h"
#include "client/shell/login.h"

namespace flotilla::client {

class GrpcWatchChannel final : public WatchChannel {
 public:
  // The references outlive the channel.
  GrpcWatchChannel(GrpcEventLoop& loop, const Clock& clock, const Login& login,
                   KnownCluster& cluster)
      : loop_(loop), clock_(clock), login_(login), cluster_(cluster) {}

  std::unique_ptr<WatchStream> Open(const std::string& endpoint, const WatchRequest& request,
                                    WatchStreamEvents& events) override;
  void RetireConnections() override { connections_.clear(); }

 private:
  struct Connection;
  class Call;
  class Stream;

  std::shared_ptr<Connection> ConnectionTo(const std::string& endpoint);

  GrpcEventLoop& loop_;
  const Clock& clock_;
  const Login& login_;
  KnownCluster& cluster_;
  // Each call shares ownership of its connection.
  std::vector<std::shared_ptr<Connection>> connections_;
};

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_GRPC_WATCH_CHANNEL_H_
