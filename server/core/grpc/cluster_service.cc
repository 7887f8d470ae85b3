#include "server/core/grpc/cluster_service.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/status_macros.h"
#include "flotilla/v1/cluster_service.grpc.pb.h"
#include "kv/metadata/metadata.h"
#include "node/api/errors.h"
#include "server/core/codec/cluster_codec.h"
#include "server/core/codec/error_codec.h"
#include "server/core/codec/grpc_status.h"
#include "server/core/codec/plan_codec.h"
#include "server/core/codec/settings_codec.h"
#include "server/core/grpc/admission.h"
#include "server/core/grpc/relay.h"
#include "server/core/rpc/call_acceptor.h"

namespace flotilla::server {
namespace {

// A node dials a removed peer for some seconds more, but its name may have gone with it. Until
// a node knows the members, any name may be one of theirs.
bool MayNameMember(const std::string& host, const v1::DirectoryStatus& metadata) {
  return metadata.nodes().empty() ||
         std::ranges::any_of(metadata.nodes(), [&](const v1::DirectoryNode& member) {
           return member.peer_address().starts_with(host + ":");
         });
}

class ClusterService final : public StatusService {
 public:
  ClusterService(node::Node& node, Guard* guard, Relay* relay, NameResolver& names,
                 std::string server_version, DescribeHost describe_host)
      : node_(node),
        guard_(guard),
        relay_(relay),
        names_(names),
        server_version_(std::move(server_version)),
        describe_host_(std::move(describe_host)) {}

  const char* name() const override { return v1::ClusterService::service_full_name(); }

  void Describe(v1::GetClusterStatusResponse& status) override {
    Handle(v1::GetClusterStatusRequest(), status, [](const grpc::Status&) {});
  }

  void Serve(CallAcceptor& calls) override {
    const auto anyone = [&](auto method) {
      ServeRelayed(calls, method, guard_, relay_, Clearance::kUser,
                   [this](const auto&, const auto& request, auto& response, const Finish& finish) {
                     this->Handle(request, response, finish);
                   });
    };
    const auto administrator = [&](auto method) {
      ServeRelayed(
          calls, method, guard_, relay_, Clearance::kAdministrator,
          [this](const auto& auth, const auto& request, auto& response, const Finish& finish) {
            this->Handle(request, response, Audited(auth, "cluster_change", request, finish));
          });
    };
    ServeRelayed(
        calls, &Methods::RequestGetClusterStatus, guard_, relay_, Clearance::kUserOrUnknown,
        [this](const auto& auth, const auto& request, auto& response, const Finish& finish) {
          this->Handle(request, response, [](const grpc::Status&) {});
          if (!auth->is_logged_in()) KeepOnlyPublic(&response);
          finish(grpc::Status::OK);
        });
    ServeRelayed(
        calls, &Methods::RequestScrubShard, guard_, relay_, Clearance::kAdministrator,
        [this](const auto& auth, const auto& request, auto& response, const Finish& finish) {
          // The calls that follow the first only ask for the progress.
          if (request.after_index() != 0) return this->Handle(request, response, finish);
          this->Handle(request, response, Audited(auth, "cluster_change", request, finish));
        });
    anyone(&Methods::RequestGetShardMap);
    anyone(&Methods::RequestListOperations);
    anyone(&Methods::RequestPlanChanges);
    anyone(&Methods::RequestGetClusterSettings);
    administrator(&Methods::RequestTransferLeadership);
    administrator(&Methods::RequestChangeMembership);
    administrator(&Methods::RequestSetNodeDuty);
    administrator(&Methods::RequestBeginOperation);
    administrator(&Methods::RequestCancelOperation);
    administrator(&Methods::RequestUpdateClusterSettings);
  }

 private:
  using Methods = v1::ClusterService::AsyncService;
  using Finish = FinishCall;
  using Done = absl::AnyInvocable<void(absl::Status)>;

  void Handle(const v1::GetClusterStatusRequest&, v1::GetClusterStatusResponse& response,
              const Finish& finish) {
    EncodeStatus(node_.Status(), &response);
    response.set_users_state(StateOfUsers());
    response.set_ready(node_.Ready() && response.users_state() == v1::USERS_STATE_CURRENT);
    if (describe_host_ != nullptr) describe_host_(response);
    response.set_server_version(server_version_);
    response.mutable_directory()->set_unknown_slots(CountUnknownSlots(node_.ShardMap()));
    for (UnresolvedName& unresolved : names_.Unresolved()) {
      if (!MayNameMember(unresolved.name, response.directory())) continue;
      v1::UnresolvedName* const one = response.add_unresolved_names();
      one->set_name(std::move(unresolved.name));
      one->set_why(std::move(unresolved.why));
    }
    finish(grpc::Status::OK);
  }

  void Handle(const v1::GetShardMapRequest&, v1::GetShardMapResponse& response,
              const Finish& finish) {
    EncodeShardMap(node_.Status(), node_.ShardMap(), &response);
    finish(grpc::Status::OK);
  }

  void Handle(const v1::ListOperationsRequest&, v1::ListOperationsResponse& response,
              const Finish& finish) {
    const absl::StatusOr<std::vector<node::OperationStatus>> operations = node_.Operations();
    if (operations.ok()) EncodeOperations(*operations, &response);
    finish(AnswerOfMetadata(operations.status()));
  }

  void Handle(const v1::PlanChangesRequest& request, v1::PlanChangesResponse& response,
              const Finish& finish) {
    const auto changes = DecodeDutyChanges(request);
    if (!changes.ok()) return finish(ToGrpcStatus(changes.status()));
    node_.PlanChanges(*changes,
                      [this, &response, finish](const absl::StatusOr<node::PlanPreview>& plan) {
                        if (plan.ok()) EncodePlan(*plan, &response);
                        finish(AnswerOfMetadata(plan.status()));
                      });
  }

  void Handle(const v1::TransferLeadershipRequest& request, v1::TransferLeadershipResponse&,
              const Finish& finish) {
    const ShardId shard(request.shard_id());
    node_.TransferLeadership(shard, NodeId(request.target_node_id()), AsShard(shard, finish));
  }

  void Handle(const v1::ScrubShardRequest& request, v1::ScrubShardResponse& response,
              const Finish& finish) {
    const ShardId shard(request.shard_id());
    const absl::StatusOr<node::ScrubProgress> progress =
        node_.Scrub(shard.is_none() ? kv::kMetadataShard : shard, LogIndex(request.after_index()));
    if (progress.ok()) {
      response.set_after_index(progress->after.value());
      response.set_finished(progress->finished);
      response.set_pages(progress->pages);
      response.set_divergent(progress->divergent);
      response.set_all_equal(progress->all_equal);
    }
    finish(shard.is_none() ? AnswerOfMetadata(progress.status())
                           : AnswerOfShard(shard, progress.status()));
  }

  void Handle(const v1::ChangeMembershipRequest& request, v1::ChangeMembershipResponse&,
              const Finish& finish) {
    const ShardId shard(request.shard_id());
    node_.ChangeMembership(shard, DecodeChange(request), AsShard(shard, finish));
  }

  void Handle(const v1::SetNodeDutyRequest& request, v1::SetNodeDutyResponse&,
              const Finish& finish) {
    Done done = AsMetadata(finish);
    const absl::StatusOr<sharding::NodeDuty> duty = DecodeDuty(request.duty());
    if (!duty.ok()) return done(duty.status());
    const NodeId node(request.node_id());
    if (*duty != sharding::NodeDuty::kServe && !request.force() && IsLastToServe(node)) {
      return done(absl::FailedPreconditionError(
          "node " + ToString(node) +
          " is the last one that is to serve: no other could take what it holds"));
    }
    node_.SetNodeDuty(node, *duty, std::move(done));
  }

  void Handle(const v1::BeginOperationRequest& request, v1::BeginOperationResponse& response,
              const Finish& finish) {
    const absl::StatusOr<sharding::Step> step = DecodeStep(request);
    if (!step.ok()) return finish(AnswerOfMetadata(step.status()));
    node_.BeginOperation(*step,
                         [this, &response, finish](const absl::StatusOr<kv::OperationId>& begun) {
                           if (begun.ok()) response.set_operation_id(begun->value());
                           finish(AnswerOfMetadata(begun.status()));
                         });
  }

  void Handle(const v1::CancelOperationRequest& request, v1::CancelOperationResponse&,
              const Finish& finish) {
    node_.CancelOperation(kv::OperationId(request.operation_id()), AsMetadata(finish));
  }

  void Handle(const v1::GetClusterSettingsRequest&, v1::GetClusterSettingsResponse& response,
              const Finish& finish) {
    ChangeSettings({}, response.mutable_settings(), finish);
  }

  void Handle(const v1::UpdateClusterSettingsRequest& request,
              v1::UpdateClusterSettingsResponse& response, const Finish& finish) {
    ChangeSettings(DecodeSettingsChange(request.settings()), response.mutable_settings(), finish);
  }

  void ChangeSettings(const sharding::SettingsChange& change, v1::ClusterSettings* out,
                      const Finish& finish) {
    node_.ChangeSettings(change, [this, out, finish](const auto& settings) {
      if (settings.ok()) EncodeSettings(*settings, out);
      finish(AnswerOfMetadata(settings.status()));
    });
  }

  v1::UsersState StateOfUsers() const {
    if (guard_ == nullptr || guard_->IsCertain()) return v1::USERS_STATE_CURRENT;
    return guard_->is_rolled_back() ? v1::USERS_STATE_ROLLED_BACK : v1::USERS_STATE_UNCONFIRMED;
  }

  Done AsShard(ShardId shard, const Finish& finish) const {
    return
        [this, shard, finish](const absl::Status& status) { finish(AnswerOfShard(shard, status)); };
  }
  Done AsMetadata(const Finish& finish) const {
    return [this, finish](const absl::Status& status) { finish(AnswerOfMetadata(status)); };
  }
  grpc::Status AnswerOfShard(ShardId shard, const absl::Status& status) const {
    const auto known = Find(shard);
    // A node without a replica reports NOT_FOUND even if the shard exists on another node.
    const bool elsewhere = absl::IsNotFound(status) && known.has_value() &&
                           known->second.leader != node_.Status().self.node;
    if (!node::IsNotForThisNode(status) && !elsewhere) return ToGrpcStatus(status);
    return Misdirected(known.has_value() ? known->second : node::Route(), status);
  }
  grpc::Status AnswerOfMetadata(const absl::Status& status) const {
    if (!node::IsNotForThisNode(status)) return ToGrpcStatus(status);
    return Misdirected(RouteToMetadata(), status);
  }
  // Builds a machine-readable redirect for a caller that asked the wrong node.
  grpc::Status Misdirected(node::Route route, const absl::Status& status) const {
    // The route can name this node if it was just elected or just deposed. It must not redirect to
    // itself.
    if (route.leader == node_.Status().self.node) route = {};
    node::Error error;
    error.code = absl::StatusCode::kFailedPrecondition;
    error.reason = route.leader.is_none() ? node::Reason::kNoLeader : node::Reason::kNotLeader;
    error.message = std::string(StdView(status.message()));
    error.route = route;
    v1::Error message;
    EncodeError(error, Effect::kWrite, &message);
    return ToGrpcStatus(message);
  }

  // Uses this node's view of the metadata shard, since the request is meant for the metadata
  // leader.
  bool IsLastToServe(NodeId node) const {
    const std::vector<sharding::NodeRecord> nodes = node_.Status().metadata.nodes;
    const auto serves = [](const sharding::NodeRecord& record) {
      return record.duty == sharding::NodeDuty::kServe && record.weight > 0;
    };
    return std::ranges::count_if(nodes, serves) == 1 &&
           std::ranges::find_if(nodes, serves)->node == node;
  }

  node::Route RouteToMetadata() const {
    const node::NodeStatus status = node_.Status();
    node::Route route;
    route.leader = status.metadata.leader;
    for (const node::NodeAddress& peer : status.peers) {
      if (peer.node == route.leader) route.leader_address = peer.client_address;
    }
    for (const sharding::NodeRecord& record : status.metadata.nodes) {
      if (record.node == route.leader) route.leader_address = record.client_address;
    }
    return route;
  }
  std::optional<std::pair<sharding::ShardDescriptor, node::Route>> Find(ShardId shard) const {
    for (auto& known : node_.ShardMap()) {
      if (known.first.shard == shard) return std::move(known);
    }
    return std::nullopt;
  }

  node::Node& node_;
  Guard* const guard_;
  Relay* const relay_;
  NameResolver& names_;
  const std::string server_version_;
  const DescribeHost describe_host_;
};

}  // namespace

std::unique_ptr<StatusService> NewClusterService(node::Node& node, Guard* guard, Relay* relay,
                                                 NameResolver& names, std::string server_version,
                                                 DescribeHost describe_host) {
  return std::make_unique<ClusterService>(node, guard, relay, names, std::move(server_version),
                                          std::move(describe_host));
}

}  // namespace flotilla::server
