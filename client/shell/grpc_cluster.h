// Requests the status of a cluster's nodes. Operators and tools use it; the data path does not.
#ifndef FLOTILLA_CLIENT_SHELL_GRPC_CLUSTER_H_
#define FLOTILLA_CLIENT_SHELL_GRPC_CLUSTER_H_

#include <chrono>
#include <string>
#include <vector>

#include "client/shell/login.h"
#include "flotilla/cluster_status.h"

namespace flotilla::client {

// Queries `endpoints`, then the further nodes that they name, each round in parallel. A round
// blocks to resolve new host names (AwaitTargets) and then for at most `timeout`. A node that does
// not answer at its own address is asked through `endpoints`, unless that address is one of them.
// A node that stays silent appears in the result with its error. That has reason::kHandshakeFailed
// only if no node has answered, and the caller's settings do not match those of most.
ClusterStatus AskAllNodes(const std::vector<std::string>& endpoints, const Login& login,
                          std::chrono::milliseconds timeout);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_GRPC_CLUSTER_H_
