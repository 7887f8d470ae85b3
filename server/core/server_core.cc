#include "server/core/server_core.h"

#include <algorithm>
#include <utility>

#include "base/status_macros.h"
#include "flotilla/v1/cluster.pb.h"
#include "server/core/gateway/shard_caller.h"
#include "server/core/grpc/services.h"

namespace flotilla::server {

ServerCore::ServerCore(CoreOptions options, Environment environment)
    : options_(std::move(options)),
      env_(std::move(environment)),
      request_metrics_(env_.metrics),
      input_budget_(options_.max_input_bytes,
                    &env_.metrics.AddGauge("flotilla_input_bytes",
                                           "Bytes of input being received, on all ports.")),
      guard_(env_.clock, env_.executor, env_.access_work, env_.audit, options_.access_max_age,
             env_.secrets) {}

// Waiting logins and requests own their streams and connections, whose destructors use the members
// that are declared later.
ServerCore::~ServerCore() {
  guard_.passwords().DropCallers();
  node_.reset();
}

absl::Status ServerCore::Start(const node::NodeOptions& node_options) {
  FLOTILLA_RETURN_IF_ERROR(StartNode(node_options));
  WatchSystemRows(node_options);
  StartGateway(node_options);
  AddGrpcServices();
  if (options_.serves_redis) AddRedisService(node_options);
  return absl::OkStatus();
}

void ServerCore::Stop(Duration limit, Task done) {
  watch_hub_->Stop();
  if (redis_service_.has_value()) redis_service_->blocked.Stop();
  node_->Stop(limit, std::move(done));
}

std::vector<RpcService*> ServerCore::GrpcServices() const {
  std::vector<RpcService*> services;
  for (const auto& service : services_) services.push_back(service.get());
  return services;
}

absl::Status ServerCore::StartNode(const node::NodeOptions& node_options) {
  limits_ = SharedLimits(node_options.limits);
  node::NodeEnvironment environment{.clock = env_.clock,
                                    .executor = env_.executor,
                                    .sequences = env_.sequences,
                                    .disk = env_.disk,
                                    .engines = env_.engines,
                                    .transport = env_.transport,
                                    .logger = env_.logger,
                                    .authorizer = guard_,
                                    .stages = env_.stages,
                                    .tracer = env_.tracer,
                                    .metrics = &env_.metrics,
                                    .seed = env_.draw_seed(),
                                    .on_fatal = env_.on_fatal};
  environment.on_limits_raised = [this, own = node_options.limits](const kv::RaiseLimits& raised) {
    kv::Limits limits = raised.AppliedTo(own);
    limits.max_command_bytes = std::min(limits.max_command_bytes, options_.largest_command_bytes);
    limits_.Set(limits);
  };
  FLOTILLA_ASSIGN_OR_RETURN(node_, node::Node::Start(node_options, std::move(environment)));
  if (env_.decorate_node != nullptr) node_ = env_.decorate_node(std::move(node_));
  return absl::OkStatus();
}

void ServerCore::WatchSystemRows(const node::NodeOptions& node_options) {
  system_rows_.emplace(*node_, env_.clock);
  policy_watch_.emplace(guard_, PolicyWatch::Environment{
                                    node_options.node, *system_rows_, env_.executor, env_.disk,
                                    env_.access_work, JoinPath(node_options.data_dir, "ACCESS")});
  policy_watch_->Start();
  policy_editor_.emplace(guard_, *system_rows_, *node_);
  storage_meter_.emplace(guard_, *node_, env_.executor).Start();
  last_backup_.emplace(LastBackup::Environment{env_.executor, env_.disk, env_.backup_work,
                                               JoinPath(node_options.data_dir, "LAST_BACKUP")},
                       node_->Status().cluster, env_.metrics);
}

void ServerCore::StartGateway(const node::NodeOptions& node_options) {
  Gateway::Options of_gateway = options_.gateway;
  of_gateway.guard = &guard_;
  of_gateway.tracer = env_.tracer;
  gateway_.emplace(*node_, env_.executor, env_.clock, env_.logger, request_metrics_, of_gateway);
  RequestOptions of_requests = options_.requests;
  of_requests.limits = limits_;
  codec_.emplace(of_requests);
  // A range lapses after the retention, so several renewals in a row may fail.
  watch_hub_.emplace(*node_, *gateway_, env_.metrics,
                     WatchHub::Options{.max_watches = options_.max_watches,
                                       .renew_interval = node_options.history_retention / 6,
                                       .limits = limits_});
  http_watches_.emplace(*watch_hub_, *gateway_);
}

void ServerCore::AddGrpcServices() {
  Relay* const relay = env_.start_relay == nullptr ? nullptr : env_.start_relay(*node_, guard_);
  const auto describe = [this](v1::GetClusterStatusResponse& status) {
    status.set_last_backup_unix_ms(last_backup_->unix_ms());
    if (env_.describe_host != nullptr) env_.describe_host(status);
  };
  auto cluster = NewClusterService(*node_, &guard_, relay, env_.names, options_.version, describe);
  cluster_service_ = cluster.get();
  services_.push_back(NewKvService(*gateway_, *codec_));
  services_.push_back(std::move(cluster));
  services_.push_back(NewAuthService(guard_, *policy_editor_, env_.executor));
  services_.push_back(NewBackupService(*node_, guard_, relay, *policy_editor_, *last_backup_));
  services_.push_back(NewUpgradeService(*node_, guard_));
  services_.push_back(NewLeaseService(*gateway_, *codec_));
  services_.push_back(NewWatchService(*gateway_, *watch_hub_));
  services_.push_back(NewSnapshotService(*gateway_, *codec_));
  services_.push_back(NewCoordinationAdminService(*gateway_, *watch_hub_, relay));
}

void ServerCore::AddRedisService(const node::NodeOptions& node_options) {
  redis_service_.emplace(
      *node_, std::make_shared<ShardCaller>(*node_, *gateway_),
      redis::ServiceOptions{
          .address = node_options.advertise_redis,
          .cluster_address = node_options.advertise_redis_cluster,
          .host = env_.host_figures,
          .version = options_.version,
          .limits = limits_,
          .timeout = options_.requests.default_timeout,
          .redirect = options_.redis_redirect,
          .seed = env_.draw_seed(),
          .broken = {options_.requests.stale_reads, options_.requests.no_sessions},
          .input = &input_budget_,
          .sequences = &env_.sequences,
          .script_limits = options_.script_limits,
          .metrics = &env_.metrics});
}

}  // namespace flotilla::server
