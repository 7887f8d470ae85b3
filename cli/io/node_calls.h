// Blocking calls to the nodes of a cluster, for the services that the client library does not have.
#ifndef FLOTILLA_CLI_IO_NODE_CALLS_H_
#define FLOTILLA_CLI_IO_NODE_CALLS_H_

#include <functional>
#include <vector>

#include "cli/io/context.h"
#include "client/shell/node_contact.h"
#include "grpcpp/client_context.h"

namespace flotilla::cli {

class NodeCalls {
 public:
  // Fails if no node answers.
  static StatusOr<NodeCalls> Connect(Context& context);

  const ClusterStatus& cluster() const { return cluster_; }
  // Those that have answered come first.
  const std::vector<client::NodeContact>& nodes() const { return nodes_; }

  template <typename Stub, typename Request, typename Response>
  StatusOr<Response> Call(const client::NodeContact& node,
                          grpc::Status (Stub::*method)(grpc::ClientContext*, const Request&,
                                                       Response*),
                          const Request& request) const {
    if (!node.node.status.ok()) return node.node.status;
    grpc::ClientContext call;
    Prepare(node, call);
    Stub stub(node.channel);
    Response response;
    const grpc::Status status = (stub.*method)(&call, request, &response);
    if (!status.ok()) return FailureOf(node, status);
    return response;
  }

  // Goes on at the next node while they are unavailable, or run an older release.
  Status TryEach(const std::function<Status(const client::NodeContact&)>& attempt) const;

 private:
  void Prepare(const client::NodeContact& node, grpc::ClientContext& call) const;
  static Status FailureOf(const client::NodeContact& node, const grpc::Status& status);

  ClusterStatus cluster_;
  client::ContactOptions options_;
  std::vector<client::NodeContact> nodes_;
};

}  // namespace flotilla::cli

#endif  // FLOTILLA_CLI_IO_NODE_CALLS_H_
