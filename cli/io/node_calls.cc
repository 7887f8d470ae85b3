#include "cli/io/node_calls.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "client/shell/grpc_connection.h"

namespace flotilla::cli {

StatusOr<NodeCalls> NodeCalls::Connect(Context& context) {
  StatusOr<ClusterStatus> cluster = context.DescribeCluster();
  if (!cluster.ok()) return cluster.status();
  StatusOr<client::Login> login =
      client::Login::Of(context.options.endpoints, context.LoginCredentials());
  if (!login.ok()) return login.status();
  NodeCalls calls;
  calls.options_ = {.login = *std::move(login),
                    .timeout = context.TimeoutOr(std::chrono::seconds(15))};
  std::vector<client::NodeAddress> addresses;
  for (const NodeStatus& node : cluster->nodes) {
    if (node.status.ok()) addresses.push_back({node.endpoint, node.node_id});
  }
  calls.nodes_ = client::ContactNodes(addresses, calls.options_);
  calls.nodes_.resize(addresses.size());
  const std::vector<ClusterNode> members = cluster->members();
  for (const NodeStatus& node : cluster->nodes) {
    if (node.status.ok()) continue;
    calls.nodes_.push_back({.node = node});
    const auto member = std::ranges::find(members, node.endpoint, &ClusterNode::client_address);
    if (member != members.end()) calls.nodes_.back().node.node_id = member->node_id;
  }
  calls.cluster_ = *std::move(cluster);
  return calls;
}

Status NodeCalls::TryEach(const std::function<Status(const client::NodeContact&)>& attempt) const {
  Status first_error;
  for (const client::NodeContact& node : nodes_) {
    Status status = attempt(node);
    if (ExitCodeOf(status) != kExitUnavailable && status.code() != StatusCode::kUnimplemented)
      return status;
    if (first_error.ok()) first_error = std::move(status);
  }
  return first_error;
}

void NodeCalls::Prepare(const client::NodeContact& node, grpc::ClientContext& call) const {
  options_.login.Sign(call);
  node.Address(call);
  call.set_deadline(gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                                 gpr_time_from_millis(options_.timeout.count(), GPR_TIMESPAN)));
}

Status NodeCalls::FailureOf(const client::NodeContact& node, const grpc::Status& status) {
  // The refusal of an unknown method has no details, unlike that for a low cluster version.
  if (status.error_code() != grpc::StatusCode::UNIMPLEMENTED || !status.error_details().empty())
    return client::StatusOfCall(status, node.target);
  return Status(StatusCode::kUnimplemented,
                "node " + std::to_string(node.node.node_id) + " runs an older release");
}

}  // namespace flotilla::cli
