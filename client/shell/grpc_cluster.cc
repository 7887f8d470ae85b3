#include "client/shell/grpc_cluster.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "client/shell/grpc_connection.h"
#include "flotilla/v1/cluster_service.grpc.pb.h"
#include "health/status_codec.h"
#include <grpcpp/client_context.h>
#include <grpcpp/completion_queue.h>
#include <grpcpp/support/async_unary_call.h>

namespace flotilla::client {

namespace {

// The system resolver falls back to the second name server after five seconds.
constexpr int kFirstResolveFactor = 5;

struct StatusRpc {
  DialTarget target;
  std::unique_ptr<v1::ClusterService::Stub> stub;
  grpc::ClientContext context;
  v1::GetClusterStatusResponse response;
  grpc::Status status;
};

std::vector<std::unique_ptr<StatusRpc>> AskAtOnce(const std::vector<std::string>& endpoints,
                                                  const Login& login,
                                                  std::chrono::milliseconds timeout) {
  grpc::CompletionQueue queue;
  std::vector<std::unique_ptr<StatusRpc>> rpcs;
  for (DialTarget& target : AwaitTargets(endpoints, timeout, kFirstResolveFactor * timeout)) {
    auto rpc = std::make_unique<StatusRpc>();
    rpc->target = std::move(target);
    rpc->stub = v1::ClusterService::NewStub(Dial(rpc->target, login));
    login.Sign(rpc->context);
    rpc->context.set_deadline(gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                                           gpr_time_from_millis(timeout.count(), GPR_TIMESPAN)));
    auto call = rpc->stub->AsyncGetClusterStatus(&rpc->context, {}, &queue);
    call->Finish(&rpc->response, &rpc->status, rpc.get());
    rpcs.push_back(std::move(rpc));
  }
  queue.Shutdown();
  void* tag = nullptr;
  bool ok = false;
  while (queue.Next(&tag, &ok)) {
  }
  return rpcs;
}

// Sorts the nodes that answered first, by node id.
bool Before(const NodeStatus& a, const NodeStatus& b) {
  if (a.status.ok() != b.status.ok()) return a.status.ok();
  return a.node_id != b.node_id ? a.node_id < b.node_id : a.endpoint < b.endpoint;
}

}  // namespace

ClusterStatus AskAllNodes(const std::vector<std::string>& endpoints, const Login& login,
                          std::chrono::milliseconds timeout) {
  ClusterStatus cluster;
  std::set<std::string> asked(endpoints.begin(), endpoints.end());
  std::set<uint64_t> answered;
  std::vector<std::pair<uint64_t, std::string>> named;
  std::vector<std::string> round(asked.begin(), asked.end());
  while (!round.empty()) {
    for (const auto& rpc : AskAtOnce(round, login, timeout)) {
      NodeStatus node;
      if (rpc->status.ok()) {
        node = health::DecodeNodeStatus(rpc->response);
        // One node may have several addresses.
        if (node.node_id != 0 && !answered.insert(node.node_id).second) continue;
        for (const v1::Node& other : rpc->response.nodes()) {
          named.emplace_back(other.node_id(), other.client_address());
        }
        for (const ListedNode& other : node.directory.nodes) {
          named.emplace_back(other.node_id, other.client_address);
        }
      } else {
        node.status = TakeFailure(rpc->status, rpc->target);
      }
      node.endpoint = rpc->target.endpoint;
      cluster.nodes.push_back(std::move(node));
    }
    round.clear();
    for (const auto& [id, endpoint] : named) {
      if (answered.contains(id) || endpoint.empty()) continue;
      if (asked.insert(endpoint).second) round.push_back(endpoint);
    }
  }
  std::sort(cluster.nodes.begin(), cluster.nodes.end(), Before);
  return cluster;
}

}  // namespace flotilla::client
