#include "cli/copy/cluster_nodes.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_join.h"
#include "cli/copy/flotilla_store.h"
#include "client/endpoints.h"
#include "client/shell/grpc_cluster.h"
#include "flotilla/v1/cluster_service.grpc.pb.h"

namespace flotilla::cli::copy {

ClusterNodes::ClusterNodes(std::vector<std::string> endpoints, client::Login login, Millis timeout)
    : given_(std::move(endpoints)), known_(given_), login_(std::move(login)), timeout_(timeout) {}

absl::StatusOr<ClusterNodes> ClusterNodes::OfTarget(const Context& context) {
  auto endpoints = client::ParseEndpoints(context.options.endpoints);
  if (!endpoints.ok()) return ClusterError(endpoints.status());
  auto login = client::Login::Of(context.options.endpoints, context.LoginCredentials());
  if (!login.ok()) return ClusterError(login.status());
  return ClusterNodes(*std::move(endpoints), *std::move(login), std::chrono::seconds(4));
}

absl::StatusOr<uint64_t> ClusterNodes::ReadTargetId(const Context& context) {
  absl::StatusOr<ClusterNodes> nodes = OfTarget(context);
  return nodes.ok() ? nodes->ReadId() : nodes.status();
}

absl::StatusOr<uint64_t> ClusterNodes::ReadId() {
  absl::StatusOr<uint64_t> id;
  for (size_t tried = 0; tried < known_.size() && !(id = ReadFromOne()).ok(); ++tried) {
    channel_.reset();
    ++turn_;
    if (absl::IsUnauthenticated(id.status())) {
      return login_.RenewSince(login_.generation()) ? ReadId() : id;
    }
  }
  return id;
}

ClusterStatus ClusterNodes::Describe() const {
  return client::AskAllNodes(known_, login_, timeout_ / 4);
}

std::string ClusterNodes::endpoints() const { return absl::StrJoin(given_, ","); }

absl::StatusOr<uint64_t> ClusterNodes::ReadFromOne() {
  if (channel_ == nullptr) {
    target_ = client::AwaitTargets({known_[turn_ % known_.size()]}, timeout_, timeout_).front();
    channel_ = client::Dial(target_, login_);
  }
  grpc::ClientContext context;
  context.set_deadline(std::chrono::system_clock::now() + timeout_ / 2);
  login_.Sign(context);
  v1::GetShardMapResponse map;
  const grpc::Status status = v1::ClusterService::Stub(channel_).GetShardMap(&context, {}, &map);
  if (!status.ok()) return ClusterError(client::TakeFailure(status, target_));
  if (map.cluster_id() == 0)
    return ClusterError(Status(StatusCode::kUnavailable, "the cluster is still starting"));
  known_ = given_;
  for (const v1::Node& node : map.nodes()) {
    if (std::ranges::count(known_, node.client_address()) == 0)
      known_.push_back(node.client_address());
  }
  return map.cluster_id();
}

}  // namespace flotilla::cli::copy
