// Finds a way to a certain node: at its own address, or else through another node, which passes
// the calls on. So a load balancer may be the only way into a cluster. Thread-safe and blocking.
#ifndef FLOTILLA_CLIENT_SHELL_NODE_CONTACT_H_
#define FLOTILLA_CLIENT_SHELL_NODE_CONTACT_H_

#include <chrono>
#include <memory>
#include <string>
#include <vector>

#include "client/admin/node_address.h"
#include "client/shell/grpc_connection.h"
#include "flotilla/cluster_status.h"

namespace flotilla::client {

// The result of asking one node for its status.
struct NodeContact {
  // Every further call on `channel` needs this, so that it arrives at the same node.
  void Address(grpc::ClientContext& call) const;

  NodeStatus node;  // if its status is an error, the fields below are empty
  std::vector<NodeAddress> peers;
  DialTarget target;
  std::shared_ptr<grpc::Channel> channel;
};

struct ContactOptions {
  // The endpoints to go through when a node's own address fails. Without any, that address is tried
  // again.
  std::vector<std::string> gateways;
  Login login;
  // Limits all tries together, once the host names are resolved.
  std::chrono::milliseconds timeout{0};
  // Limits the wait for the first host name.
  std::chrono::milliseconds resolve_timeout = timeout;
};

// Asks all nodes at once. The result has one contact for each, in their order, followed by the
// nodes that answered in place of another.
std::vector<NodeContact> ContactNodes(const std::vector<NodeAddress>& nodes,
                                      const ContactOptions& options);

}  // namespace flotilla::client

#endif  // FLOTILLA_CLIENT_SHELL_NODE_CONTACT_H_
