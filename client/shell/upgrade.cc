#include "flotilla/upgrade.h"

#include <algorithm>
#include <string>
#include <utility>

#include "client/shell/any_node.h"
#include "flotilla/v1/upgrade.grpc.pb.h"

namespace flotilla {
inline namespace client_v1 {

namespace {

// A node of an older release ends in UNIMPLEMENTED, and the next endpoint may run the new one.
client::AnyNode::Try PassingOlderNodes(size_t endpoints, client::AnyNode::Try call) {
  return [endpoints, call = std::move(call), in_a_row = size_t{0}](
             const std::shared_ptr<grpc::Channel>& channel, grpc::ClientContext* context) mutable {
    grpc::Status answer = call(channel, context);
    in_a_row = answer.error_code() == grpc::StatusCode::UNIMPLEMENTED ? in_a_row + 1 : 0;
    if (in_a_row == 0) return answer;
    // A peer port lacks the service in every release.
    const bool is_peer_port = answer.error_message().find("its peer port") != std::string::npos;
    if (is_peer_port && in_a_row >= endpoints) return answer;
    return grpc::Status(
        in_a_row < endpoints ? grpc::StatusCode::UNAVAILABLE
                             : grpc::StatusCode::FAILED_PRECONDITION,
        "the nodes that answer run an older release; restart them with the new one");
  };
}

// A node knows no version above its own. In a mixed cluster an older one would report that the
// upgrade is complete, so it counts like one that lacks the service.
grpc::Status UnlessFromOlderNode(const grpc::Status& answer, const v1::VersionReport& report) {
  const bool is_older = std::ranges::any_of(report.nodes(), [&](const v1::NodeVersions& node) {
    return node.supported_version() > report.supported_version();
  });
  return answer.ok() && is_older ? grpc::Status(grpc::StatusCode::UNIMPLEMENTED, "") : answer;
}

VersionReport DecodeVersionReport(const v1::VersionReport& report) {
  VersionReport decoded{report.cluster_version(), report.supported_version()};
  for (const v1::NodeVersions& node : report.nodes()) {
    decoded.nodes.push_back(
        {node.node_id(), node.cluster_version(), node.supported_version(), node.obstacle()});
  }
  return decoded;
}

}  // namespace

StatusOr<VersionReport> CheckUpgrade(std::string_view endpoints, const AdminOptions& options) {
  const auto nodes = client::AnyNode::Of(endpoints, options);
  if (!nodes.ok()) return nodes.status();
  v1::CheckUpgradeResponse response;
  const auto call = [&](const auto& channel, grpc::ClientContext* context) {
    const grpc::Status answer =
        v1::UpgradeService::Stub(channel).CheckUpgrade(context, {}, &response);
    return UnlessFromOlderNode(answer, response.report());
  };
  Status status = nodes->Call(PassingOlderNodes(nodes->endpoints.size(), call));
  if (!status.ok()) return status;
  return DecodeVersionReport(response.report());
}

StatusOr<VersionReport> UpgradeCluster(std::string_view endpoints, const AdminOptions& options) {
  const auto nodes = client::AnyNode::Of(endpoints, options);
  if (!nodes.ok()) return nodes.status();
  v1::UpgradeClusterResponse response;
  const auto call = [&](const auto& channel, grpc::ClientContext* context) {
    const grpc::Status answer =
        v1::UpgradeService::Stub(channel).UpgradeCluster(context, {}, &response);
    return UnlessFromOlderNode(answer, response.report());
  };
  Status status = nodes->Change(PassingOlderNodes(nodes->endpoints.size(), call));
  if (!status.ok()) return status;
  return DecodeVersionReport(response.report());
}

}  // namespace client_v1
}  // namespace flotilla
