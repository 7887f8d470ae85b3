// How the client dials a node.
#ifndef FLOTILLA_CLIENT_SHELL_GRPC_CONNECTION_H_
#define FLOTILLA_CLIENT_SHELL_GRPC_CONNECTION_H_

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/net/name_resolver.h"
#include "client/shell/login.h"
#include "flotilla/status.h"
#include <grpcpp/channel.h>
#include <grpcpp/support/status.h>

namespace flotilla::v1 {
class Error;
}  // namespace flotilla::v1

namespace flotilla::client {

// A channel with a TCP connection of its own, which begins to connect with its first call. Fresh
// for every try: waiting between tries is the core's decision, and gRPC's own back-off would add to
// it. All calls fail at once when the target is not known.
std::shared_ptr<grpc::Channel> Dial(const DialTarget& target, const Login& login);

// Resolves all endpoints. Blocks for at most `first_timeout` until one address is known, and then
// for at most `timeout`.
std::vector<DialTarget> AwaitTargets(const std::vector<std::string>& endpoints, Duration timeout,
                                     Duration first_timeout);

// Returns the error details that the server attached; nullopt if it sent none, as when the
// connection failed.
std::optional<v1::Error> DetailsOf(const grpc::Status& status);

// Converts the status of a gRPC call that failed as a whole.
Status StatusOfCall(const grpc::Status& status, const DialTarget& target);
// Like StatusOfCall. If the node did not answer, the next connection tries the target's other
// addresses.
Status TakeFailure(const grpc::Status& status, const DialTarget& target);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_GRPC_CONNECTION_H_
