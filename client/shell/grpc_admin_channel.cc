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
#include "client/endpoints.h"
#include "client/shell/grpc_cluster.h"
#include "client/shell/grpc_connection.h"
#include "client/shell/login.h"
#include "client/wire/wire_codec.h"
#include "flotilla/v1/cluster_service.grpc.pb.h"
#include "health/status_codec.h"
#include <grpcpp/client_context.h>

namespace flotilla::client {

namespace {

// A change waits for a majority, and a split also waits for that majority to flush its data.
constexpr std::chrono::seconds kChangeTimeout{90};
constexpr std::chrono::seconds kResolveTimeout{10};

AdminReply ReplyOf(const grpc::Status& status, const DialTarget& target) {
  AdminReply reply;
  if (status.ok()) return reply;
  const std::optional<v1::Error> error = DetailsOf(status);
  if (error.has_value()) {
    reply.status = Status(static_cast<StatusCode>(status.error_code()), error->message(),
                          ToString(static_cast<Reason>(error->reason())));
    reply.leader_endpoint = error->route().leader_address();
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

  AdminReply TransferLeadership(const std::string& endpoint, uint64_t shard,
                                uint64_t node) override {
    v1::TransferLeadershipRequest request;
    request.set_shard_id(shard);
    request.set_target_node_id(node);
    v1::TransferLeadershipResponse response;
    AdminRpc call(endpoint, login_);
    return call.Reply(call.stub->TransferLeadership(&call.context, request, &response));
  }

  AdminReply SetNodeDuty(const std::string& endpoint, const DutyRequest& order) override {
    v1::SetNodeDutyRequest request;
    request.set_node_id(order.node);
    request.set_duty(Encode(order.duty));
    request.set_force(order.force);
    v1::SetNodeDutyResponse response;
    AdminRpc call(endpoint, login_);
    return call.Reply(call.stub->SetNodeDuty(&call.context, request, &response));
  }

  AdminReply BeginOperation(const std::string& endpoint, const ReplicaChange& change) override {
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
    return Begin(endpoint, request);
  }

  AdminReply BeginSplit(const std::string& endpoint, const SplitRequest& cut) override {
    v1::BeginOperationRequest request;
    request.mutable_split_shard()->set_shard_id(cut.shard);
    request.mutable_split_shard()->set_at_slot(cut.at);
    return Begin(endpoint, request);
  }

  AdminReply ListOperations(const std::string& endpoint) override {
    v1::ListOperationsResponse response;
    AdminRpc call(endpoint, login_);
    AdminReply reply = call.Reply(call.stub->ListOperations(&call.context, {}, &response));
    reply.operations = health::DecodeOperations(response);
    return reply;
  }

  AdminReply CancelOperation(const std::string& endpoint, uint64_t operation) override {
    v1::CancelOperationRequest request;
    request.set_operation_id(operation);
    v1::CancelOperationResponse response;
    AdminRpc call(endpoint, login_);
    return call.Reply(call.stub->CancelOperation(&call.context, request, &response));
  }

  AdminReply PlanChanges(const std::string& endpoint,
                         const std::vector<NodeDutyChange>& changes) override {
    v1::PlanChangesRequest request;
    for (const NodeDutyChange& change : changes) {
      v1::NodeDutyChange* one = request.add_duty_changes();
      one->set_node_id(change.node_id);
      one->set_duty(Encode(change.duty));
    }
    v1::PlanChangesResponse response;
    AdminRpc call(endpoint, login_);
    AdminReply reply = call.Reply(call.stub->PlanChanges(&call.context, request, &response));
    reply.plan = DecodePlan(response);
    return reply;
  }

  MonoTime Now() override { return clock_.Now(); }
  void Pause(Duration time) override { std::this_thread::sleep_for(time); }

 private:
  AdminReply Begin(const std::string& endpoint, const v1::BeginOperationRequest& request) {
    v1::BeginOperationResponse response;
    AdminRpc call(endpoint, login_);
    AdminReply reply = call.Reply(call.stub->BeginOperation(&call.context, request, &response));
    reply.operation_id = response.operation_id();
    return reply;
  }

  struct AdminRpc {
    AdminRpc(const std::string& endpoint, const Login& login)
        : target(AwaitTargets({endpoint}, kResolveTimeout, kResolveTimeout).front()),
          stub(v1::ClusterService::NewStub(Dial(target, login))) {
      login.Sign(context);
      context.set_deadline(
          gpr_time_add(gpr_now(GPR_CLOCK_MONOTONIC),
                       gpr_time_from_seconds(kChangeTimeout.count(), GPR_TIMESPAN)));
    }
    AdminReply Reply(const grpc::Status& status) const { return ReplyOf(status, target); }

    const DialTarget target;
    const std::unique_ptr<v1::ClusterService::Stub> stub;
    grpc::ClientContext context;
  };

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
  auto login = client::Login::Of(options.credentials);
  if (!login.ok()) return login.status();
  auto channel = std::make_unique<client::GrpcAdminChannel>(*std::move(parsed), *std::move(login),
                                                            options.attempt_timeout);
  return std::unique_ptr<Admin>(
      std::make_unique<client::ClusterAdmin>(std::move(options), std::move(channel)));
}

}  // namespace client_v1
}  // namespace flotilla
