// An operator's calls over gRPC: few and far between, so each dials its node anew.
#ifndef FLOTILLA_CLIENT_SHELL_GRPC_ADMIN_CHANNEL_H_
#define FLOTILLA_CLIENT_SHELL_GRPC_ADMIN_CHANNEL_H_

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "client/admin/admin_channel.h"
#include "client/shell/login.h"

namespace flotilla::client {

// The channel is thread-safe. `attempt_timeout` limits a round of status requests to all nodes.
std::unique_ptr<AdminChannel> NewGrpcAdminChannel(std::vector<std::string> endpoints, Login login,
                                                  std::chrono::milliseconds attempt_timeout);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_GRPC_ADMIN_CHANNEL_H_
