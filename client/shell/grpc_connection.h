// How the client dials a node.
#ifndef FLOTILLA_CLIENT_SHELL_GRPC_CONNECTION_H_
#define FLOTILLA_CLIENT_SHELL_GRPC_CONNECTION_H_

#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/name_resolver.h"
#include "flotilla/status.h"
#include <grpcpp/channel.h>
#include <grpcpp/support/status.h>

namespace flotilla::client {

// A channel with a TCP connection of its own, which begins to connect with its first call. Fresh
// for every try: waiting between tries is the core's decision, and gRPC's own back-off would add to
// it. All calls fail at once when the target is not known.
std::shared_ptr<grpc::Channel> Dial(const DialTarget& target);

// Finds the addresses of all endpoints. Blocks while the system looks them up: for `patience` at
// most, and while none at all is known for `first_patience`.
std::vector<DialTarget> AwaitTargets(const std::vector<std::string>& endpoints, Duration patience,
                                     Duration first_patience);

// Of a call that failed as a whole.
Status StatusOfCall(const grpc::Status& status, const DialTarget& target);
// The same, and has the target's other addresses tried next when nobody answered.
Status TakeFailure(const grpc::Status& status, const DialTarget& target);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_GRPC_CONNECTION_H_
