// An operator's calls over gRPC. They are rare, so each opens a new connection.
#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "base/posix/posix_clock.h"
#include "client/admin/admin_channel.h"
#include "client/admin/cluster_admin.h"
#include "client/calls/server_error.h"
#include "client/calls/timeouts.h"
#include "client/endpoints.h"
#include "client/shell/grpc_cluster.h"
#include "client/shell/grpc_connection.h"
#include "client/shell/login.h"
#include "client/shell/node_contact.h"
#include "client/wire/wire_codec.h"
#include "flotilla/v1/cluster_service.grpc.pb.h"
#include "health/status_codec.h"
#include <grpcpp/client_context.h>

namespace flotilla::client {

namespace {

// A change waits for a majority, and a split also waits for that majority to flush its data.
constexpr std::chrono::seconds kChangeTimeout{90};

AdminReply ReplyOf(const grpc::Status& status, const DialTarget& target) {
  AdminReply reply;
  if (status.ok()) return reply;
  const std::optional<v1::Error> error = DetailsOf(status);
  if (error.has_value()) {
    reply.status = Status(static_cast<StatusCode>(status.error_code()), error->message(),
                          ToString(static_cast<Reason>(error->reason())));
    reply.leader = {error->route().leader_address(), error->route().leader_node_id()};
  } else {
    // Some server errors lack details too; only the text distinguishes them from connection errors.
    const Status of_call = TakeFailure(status, target);
    reply.status = Status(of_call.code(), of_call.message());
  }
  return reply;
}

v1::NodeDuty Encode(NodeDuty duty) {
  switch (duty) {
    case NodeDuty::kServe:
      return v1::NODE_DUTY_SERVE;
    case NodeDuty::kDrain:
      return v1::NODE_DUTY_DRAIN;
    case NodeDuty::kLeave:
      return v1::NODE_DUTY_LEAVE;
  }
  return v1::NODE_DUTY_UNSPECIFIED;
}

// Thread-safe. `attempt_timeout` limits a round of status requests to all nodes.
class GrpcAdminChannel final : public AdminChannel {
 public:
  GrpcAdminChannel(std::vector<std::string> endpoints, Login login,
                   std::chrono::milliseconds attempt_timeout)
      : endpoints_(std::move(endpoints)),
        login_(std::move(login)),
        attempt_timeout_(attempt_timeout) {}

  ClusterStatus Describe() override { return AskAllNodes(endpoints_, login_, attempt_timeout_); }

  AdminReply TransferLeadership(const NodeAddress& to, uint64_t shard, uint64_t node) override {
    v1::TransferLeadershipRequest request;
    request.set_shard_id(shard);
    request.set_target_node_id(node);
    v1::TransferLeadershipResponse response;
    return Call(to, &Stub::TransferLeadership, request, response);
  }

  AdminReply ScrubShard(const NodeAddress& to, uint64_t shard, uint64_t after_index) override {
    v1::ScrubShardRequest request;
    request.set_shard_id(shard);
    request.set_after_index(after_index);
    v1::ScrubShardResponse response;
    AdminReply reply = Call(to, &Stub::ScrubShard, request, response);
    reply.scrub = {.after_index = response.after_index(),
                   .finished = response.finished(),
                   .so_far = {response.pages(), response.divergent(), response.all_equal()}};
    return reply;
  }

  AdminReply SetNodeDuty(const NodeAddress& to, const DutyRequest& order) override {
    v1::SetNodeDutyRequest request;
    request.set_node_id(order.node);
    request.set_duty(Encode(order.duty));
    request.set_force(order.force);
    v1::SetNodeDutyResponse response;
    return Call(to, &Stub::SetNodeDuty, request, response);
  }

  AdminReply BeginOperation(const NodeAddress& to, const ReplicaChange& change) override {
    v1::BeginOperationRequest request;
    if (change.from == 0) {
      request.mutable_add_replica()->set_shard_id(change.shard);
      request.mutable_add_replica()->set_node_id(change.to);
    } else if (change.to == 0) {
      request.mutable_remove_replica()->set_shard_id(change.shard);
      request.mutable_remove_replica()->set_node_id(change.from);
    } else {
      request.mutable_move_replica()->set_shard_id(change.shard);
      request.mutable_move_replica()->set_from_node_id(change.from);
      request.mutable_move_replica()->set_to_node_id(change.to);
    }
    return Begin(to, request);
  }

  AdminReply BeginSplit(const NodeAddress& to, const SplitRequest& cut) override {
    v1::BeginOperationRequest request;
    request.mutable_split_shard()->set_shard_id(cut.shard);
    request.mutable_split_shard()->set_at_slot(cut.at);
    return Begin(to, request);
  }

  AdminReply ListOperations(const NodeAddress& to) override {
    v1::ListOperationsResponse response;
    AdminReply reply = Call(to, &Stub::ListOperations, v1::ListOperationsRequest(), response);
    reply.operations = health::DecodeOperations(response);
    return reply;
  }

  AdminReply CancelOperation(const NodeAddress& to, uint64_t operation) override {
    v1::CancelOperationRequest request;
    request.set_operation_id(operation);
    v1::CancelOperationResponse response;
    return Call(to, &Stub::CancelOperation, request, response);
  }

  AdminReply PlanChanges(const NodeAddress& to,
                         const std::vector<NodeDutyChange>& changes) override {
    v1::PlanChangesRequest request;
    for (const NodeDutyChange& change : changes) {
      v1::NodeDutyChange* one = request.add_duty_changes();
      one->set_node_id(change.node_id);
      one->set_duty(Encode(change.duty));
    }
    v1::PlanChangesResponse response;
    AdminReply reply = Call(to, &Stub::PlanChanges, request, response);
    reply.plan = DecodePlan(response);
    return reply;
  }

  AdminReply GetSettings(const NodeAddress& to) override {
    v1::GetClusterSettingsResponse response;
    AdminReply reply =
        Call(to, &Stub::GetClusterSettings, v1::GetClusterSettingsRequest(), response);
    reply.settings = DecodeSettings(response.settings());
    return reply;
  }

  AdminReply UpdateSettings(const NodeAddress& to, const ClusterSettings& changed) override {
    v1::UpdateClusterSettingsRequest request;
    EncodeSettings(changed, *request.mutable_settings());
    v1::UpdateClusterSettingsResponse response;
    AdminReply reply = Call(to, &Stub::UpdateClusterSettings, request, response);
    reply.settings = DecodeSettings(response.settings());
    return reply;
  }

  MonoTime Now() override { return clock_.Now(); }
  void Pause(Duration time) override { std::this_thread::sleep_for(time); }

 private:
  using Stub = v1::ClusterService::Stub;

  AdminReply Begin(const NodeAddress& to, const v1::BeginOperationRequest& request) {
    v1::BeginOperationResponse response;
    AdminReply reply = Call(to, &Stub::BeginOperation, request, response);
    reply.operation_id = response.operation_id();
    return reply;
  }

  AdminReply Call(const NodeAddress& to, auto method, const auto& request, auto& response) const {
    const uint64_t generation = login_.generation();
    const NodeContact contact = ContactNodes({to}, {endpoints_, login_, attempt_timeout_}).front();
    if (!contact.node.status.ok()) {
      AdminReply reply;
      reply.status = contact.node.status;
      return reply;
    }
    grpc::ClientContext context;
    login_.Sign(context);
    contact.Address(context);
    context.set_deadline(gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                                      gpr_time_from_seconds(kChangeTimeout.count(), GPR_TIMESPAN)));
    Stub stub(contact.channel);
    const grpc::Status status = (stub.*method)(&context, request, &response);
    if (status.error_code() == grpc::StatusCode::UNAUTHENTICATED && login_.RenewSince(generation)) {
      return Call(to, method, request, response);
    }
    return ReplyOf(status, contact.target);
  }

  const std::vector<std::string> endpoints_;
  const Login login_;
  const std::chrono::milliseconds attempt_timeout_;
  PosixClock clock_;
};

}  // namespace

}  // namespace flotilla::client

namespace flotilla {
inline namespace client_v1 {

StatusOr<std::unique_ptr<Admin>> Admin::Connect(std::string_view endpoints, AdminOptions options) {
  auto parsed = client::ParseEndpoints(endpoints);
  if (!parsed.ok()) return parsed.status();
  if (options.timeout.count() <= 0 || options.attempt_timeout.count() <= 0) {
    return Status(StatusCode::kInvalidArgument, "AdminOptions: timeouts must be positive",
                  reason::kInvalidRequest);
  }
  options.timeout = client::AtMostAYear(options.timeout);
  options.attempt_timeout = client::AtMostAYear(options.attempt_timeout);
  auto login = client::Login::Of(endpoints, options.credentials);
  if (!login.ok()) return login.status();
  auto channel = std::make_unique<client::GrpcAdminChannel>(*std::move(parsed), *std::move(login),
                                                            options.attempt_timeout);
  return std::unique_ptr<Admin>(
      std::make_unique<client::ClusterAdmin>(std::move(options), std::move(channel)));
}

}  // namespace client_v1
}  // namespace flotilla
