#include "server/node_host.h"

#include <condition_variable>
#include <future>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "base/posix/posix_background_pool.h"
#include "base/posix/posix_executor.h"
#include "base/posix/posix_name_resolver.h"
#include "base/posix/posix_sequence.h"
#include "base/status_macros.h"
#include "flotilla/v1/cluster.pb.h"
#include "node/node.h"
#include "node/state/recovery_marks.h"
#include "server/access/input_budget.h"
#include "server/access/policy_editor.h"
#include "server/config/settings.h"
#include "server/console/reporter.h"
#include "server/console/survey.h"
#include "server/gateway/gateway.h"
#include "server/gateway/request_metrics.h"
#include "server/gateway/shard_caller.h"
#include "server/gateway/storage_meter.h"
#include "server/grpc/cluster_service.h"
#include "server/grpc/health_service.h"
#include "server/grpc/services.h"
#include "server/http/health_pages.h"
#include "server/http/metrics_page.h"
#include "server/http/status_board.h"
#include "server/http_routes.h"
#include "server/logging/audit_log.h"
#include "server/logging/stage_log.h"
#include "server/net/credentials.h"
#include "server/net/grpc_endpoint.h"
#include "server/net/grpc_handshakes.h"
#include "server/node_disks.h"
#include "server/node_options.h"
#include "server/peer/grpc_peer_transport.h"
#include "server/peer/lasting_names.h"
#include "server/peer_relay.h"
#include "server/ports.h"
#include "server/process/descriptor_budget.h"
#include "server/process/memory_trimmer.h"
#include "server/process/process_stats.h"
#include "server/process/resource_monitor.h"
#include "server/process/version.h"
#include "server/redis_endpoint.h"
#include "server/rest/json_reply.h"
#include "server/rest/watch_streams.h"
#include "server/rpc/grpc_loop.h"
#include "server/start_checks.h"
#include "server/system/last_backup.h"
#include "server/watch/watch_hub.h"
#include "storage/leveldb/leveldb_engine_source.h"

namespace flotilla::server {
namespace {

// Compactions have low priority, overdue compactions normal, and flushes high (decision 36). With
// two threads for flushes, a split's small flush need not wait for a large one.
constexpr PosixBackgroundPool::Threads kEngineThreads{.low = 1, .normal = 1, .high = 2};
// Streams get this long to end by themselves after the node has answered everything.
constexpr Duration kIdleStreams = std::chrono::milliseconds(200);

uint64_t DrawSeed() {
  std::random_device device;
  return (uint64_t{device()} << 32) | device();
}

Failure CannotOpen(const std::string& folder, const absl::Status& why) {
  Failure failure{.code = ExitCode::kDataFolder,
                  .what = "cannot use the data directory " + folder,
                  .why = std::string(StdView(why.message())),
                  .remedy = ""};
  switch (why.code()) {
    case absl::StatusCode::kFailedPrecondition:
      failure.remedy =
          "check --data-dir and --node-id, and that no other flotillad uses this directory";
      break;
    case absl::StatusCode::kUnimplemented:
      failure.remedy = "start the newer version of flotillad that wrote this directory";
      break;
    case absl::StatusCode::kDataLoss:
      failure.remedy =
          "check the disk and its mounts; to replace the node, add one under a new node id, and "
          "keep this directory until the cluster is healthy without it (docs/operations.md)";
      break;
    case absl::StatusCode::kResourceExhausted:
      failure.remedy = "free space on the disk, or raise the limit that the message names";
      break;
    case absl::StatusCode::kPermissionDenied:
      failure.remedy = "make the directory writable for the user that runs flotillad";
      break;
    default:
      failure.remedy = "check that the directory exists and is writable";
  }
  return failure;
}

class Host : public NodeHost {
 public:
  Host(const ServerOptions& options, const DescriptorBudget& descriptors, Clock& clock,
       JsonLogger& logger, OnFatal on_fatal)
      : options_(options),
        clock_(clock),
        logger_(logger),
        on_fatal_(std::move(on_fatal)),
        request_metrics_(metrics_),
        audit_(options.audit_file.empty() ? JoinPath(options.data_dir, "audit.jsonl")
                                          : options.audit_file,
               NodeId(options.node_id), clock, logger, metrics_),
        descriptors_(descriptors),
        disks_(options, descriptors.files_from),
        compactions_(kEngineThreads),
        sequences_(PosixSequenceSource::Options{}),
        engines_(EngineOptionsOf(options, descriptors), disks_.top(), clock, compactions_,
                 on_fatal_),
        names_(SystemNames(), disks_.top(), compactions_, JoinPath(options.data_dir, "ADDRESSES")),
        loop_(clock, "node") {}

  ~Host() override {
    clients_.reset();
    peers_.reset();
    if (transport_.has_value()) {
      RunOnExecutor([this] { transport_->Close(); });
      transport_->WaitForStreams();
    }
    // The executor stops next, because posted tasks refer to the members declared after it.
    executor_.Stop();
  }

  std::optional<Failure> Start() {
    metrics_.AddGauge("flotilla_memory_budget_bytes", "The node's memory budget, --memory.")
        .Set(static_cast<double>(options_.memory.bytes));
    if (auto failure = Secure()) return failure;
    Ports ports;
    if (auto failure = BindPorts(descriptors_, &options_, metrics_, logger_, &ports))
      return failure;
    Complete(&options_);
    transport_.emplace(PeerOptionsOf(options_), loop_, clock_, credentials_, names_, logger_,
                       metrics_, DrawSeed());
    if (auto failure = StartNode()) return failure;
    ServeClients(std::move(ports.clients));
    reporter_ = Reporter::Create(*node_, *cluster_service_, *gateway_, credentials_,
                                 FormatValue(options_.advertise_http));
    // The peers have an input budget of their own, so that clients cannot starve Raft.
    peers_ = GrpcEndpoint::Start(
        loop_, std::move(ports.peers), credentials_,
        {&transport_->service(), reporter_.get(), relay_.get()},
        {.audience = Audience::kPeers, .max_message_bytes = PeerOptions().max_message_bytes});
    ServeHttp(std::move(ports.http));
    if (ports.redis != nullptr) RunOnExecutor([&] { ServeRedis(ports); });
    RunOnExecutor([this] { board_->Start(); });
    return std::nullopt;
  }

  void Stop(Duration limit) override {
    RunOnExecutor([this] {
      board_->Stop();
      watch_hub_->Stop();
    });
    std::promise<void> stopped;
    executor_.Post(
        [this, limit, &stopped] { node_->Stop(limit, [&stopped] { stopped.set_value(); }); });
    stopped.get_future().wait();
    // All requests are answered; only idle streams remain open.
    RunOnExecutor([this] {
      health_->Stop();
      relay_->Stop();
    });
    clients_->Shutdown(kIdleStreams);
    peers_->Shutdown(Duration(0));
    http_->Stop();
    audit_.Flush();
  }

  const ServerOptions& options() const override { return options_; }

 private:
  std::optional<Failure> Secure() {
    if (AuditsOutsideDataDir(options_)) {
      const absl::Status writable = audit_.Probe();
      if (!writable.ok()) return CannotAudit(writable);
    }
    if (!UsesTls(options_)) return std::nullopt;
    const absl::Status loaded = certificates_.emplace(options_, logger_, metrics_).Start();
    if (!loaded.ok()) return CannotUseTls(loaded);
    for (const Failure& warning : UncertifiedHosts(options_, *certificates_->Current())) {
      logger_.Warning("host_not_in_certificate", {{"why", warning.why}, {"try", warning.remedy}});
    }
    // The node dials its peers before it sets up its ports.
    AmendGrpcHandshakes(logger_);
    credentials_ = CredentialsFactory(*certificates_, options_, audit_);
    return std::nullopt;
  }

  std::optional<Failure> StartNode() {
    absl::Status started = disks_.CleanUp();
    if (!started.ok()) return CannotOpen(options_.data_dir, started);
    names_.Load();
    RunOnExecutor([this, &started] {
      node::NodeEnvironment environment{.clock = clock_,
                                        .executor = executor_,
                                        .sequences = sequences_,
                                        .disk = disks_.top(),
                                        .engines = engines_,
                                        .transport = *transport_,
                                        .logger = logger_,
                                        .authorizer = guard_,
                                        .stages = options_.log_stages ? &stages_ : nullptr,
                                        .metrics = &metrics_,
                                        .seed = DrawSeed(),
                                        .on_fatal = on_fatal_};
      environment.on_limits_raised = [this](const kv::RaiseLimits& raised) {
        limits_.Set(LimitsOf(options_, raised));
      };
      auto node = node::Node::Start(NodeOptionsOf(options_), std::move(environment));
      started = node.status();
      if (!node.ok()) return;
      node_ = *std::move(node);
      transport_->SetEvents(node_.get());
      WatchSystemRows();
      last_backup_.emplace(LastBackup::Environment{executor_, disks_.top(), backup_work_,
                                                   JoinPath(options_.data_dir, "LAST_BACKUP")},
                           node_->Status().cluster, metrics_);
    });
    if (!started.ok()) return CannotOpen(options_.data_dir, started);
    disks_.MakePrivate(logger_);
    resources_.emplace(options_.data_dir, options_.min_free_space.bytes, clock_, metrics_);
    recovered_ = disks_.top()
                     .Exists(JoinPath(options_.data_dir, node::kFinishedRecoveryFile))
                     .value_or(false);
    board_.emplace(*node_, executor_, clock_, [this](bool ready) { OnReady(ready); });
    board_->Require([this] { return guard_.IsCertain(); });
    board_->LogWaits(logger_, [this](NodeId peer) { return transport_->WhyUnreachable(peer); });
    return std::nullopt;
  }

  void WatchSystemRows() {
    system_rows_.emplace(*node_, clock_);
    policy_watch_
        .emplace(guard_, PolicyWatch::Environment{NodeId(options_.node_id), *system_rows_,
                                                  executor_, disks_.top(), access_work_,
                                                  JoinPath(options_.data_dir, "ACCESS")})
        .Start();
    policy_editor_.emplace(guard_, *system_rows_, *node_);
    storage_meter_.emplace(guard_, *node_, executor_).Start();
  }

  void ServeHttp(std::unique_ptr<Listener> listener) {
    survey_ = Survey::Create(*reporter_, transport_->environment());
    http_watches_.emplace(*watch_hub_, *gateway_);
    http_ = HttpEndpoint::Create(std::move(listener),
                                 {clock_, credentials_, input_budget_, RefusalReply},
                                 {descriptors_.peers, descriptors_.http});
    http_->Serve(
        {{"/livez", [this](const HttpQuery& query) { return LivePage(*board_, query); }},
         {"/readyz", [this](const HttpQuery& query) { return ReadyPage(*board_, query); }}},
        RouteHttp(
            options_,
            {*gateway_, *codec_, *http_watches_, *reporter_, *survey_, http_->max_connections()},
            {{"/metrics", [this](const HttpQuery&) { return ServeMetrics(); }}}));
  }

  void ServeClients(std::unique_ptr<Listener> listener) {
    Gateway::Options of_gateway = GatewayOptionsOf(options_);
    of_gateway.guard = &guard_;
    gateway_.emplace(*node_, executor_, clock_, logger_, request_metrics_, of_gateway);
    shard_caller_ = std::make_shared<ShardCaller>(*node_, *gateway_);
    codec_.emplace(RequestOptionsOf(options_, limits_));
    kv_service_ = NewKvService(*gateway_, *codec_);
    lease_service_ = NewLeaseService(*gateway_, *codec_);
    snapshot_service_ = NewSnapshotService(*gateway_, *codec_);
    watch_hub_.emplace(*node_, *gateway_, metrics_, WatchOptionsOf(options_, limits_));
    watch_service_ = NewWatchService(*gateway_, *watch_hub_);
    relay_ = NewPeerRelay(*node_, guard_, transport_->environment());
    cluster_service_ = NewClusterService(*node_, &guard_, relay_.get(), credentials_, SystemNames(),
                                         std::string(Version()),
                                         [this](auto& status) { this->AddHostStatus(status); });
    auth_service_ = NewAuthService(guard_, *policy_editor_, executor_);
    upgrade_service_ = NewUpgradeService(*node_, guard_);
    backup_service_ = NewBackupService(*node_, guard_, *relay_, *policy_editor_, *last_backup_);
    debug_service_ = NewDebugService(guard_, *relay_, [this] { return Diagnose(); });
    std::vector<RpcService*> services = {kv_service_.get(),       cluster_service_.get(),
                                         auth_service_.get(),     backup_service_.get(),
                                         debug_service_.get(),    upgrade_service_.get(),
                                         lease_service_.get(),    watch_service_.get(),
                                         snapshot_service_.get(), health_.get()};
    coordination_admin_service_ = NewCoordinationAdminService(*gateway_, *watch_hub_, *relay_);
    services.push_back(coordination_admin_service_.get());
    if (options_.reflection) {
      reflection_service_ = NewReflectionService(services);
      services.push_back(reflection_service_.get());
    }
    clients_ = GrpcEndpoint::Start(loop_, std::move(listener), credentials_, services,
                                   {.audience = Audience::kClients,
                                    .max_message_bytes = options_.max_message_bytes.bytes,
                                    .budget = &input_budget_});
  }

  void ServeRedis(Ports& ports) {
    redis_service_.emplace(
        *node_, shard_caller_,
        redis::ServiceOptions{
            .address = FormatValue(options_.advertise_redis),
            .cluster_address = FormatValue(options_.advertise_redis_cluster),
            .host = {ReadResidentBytes, ports.redis_refusals, descriptors_.connections},
            .version = std::string(Version()),
            .limits = limits_,
            .timeout = options_.default_timeout,
            .redirect = options_.redis_redirect,
            .seed = DrawSeed(),
            .broken = {options_.breakage.stale_reads, options_.breakage.no_sessions},
            .input = &input_budget_,
            .sequences = &sequences_});
    redis_.emplace(std::move(ports.redis), std::move(ports.redis_cluster),
                   descriptors_.redis_served, credentials_, *redis_service_, logger_);
  }

  void AddHostStatus(v1::GetClusterStatusResponse& status) const {
    const ResourceUsage usage = resources_->Latest();
    v1::NodeResources& resources = *status.mutable_resources();
    resources.set_disk_used_bytes(usage.disk_used_bytes);
    resources.set_disk_free_bytes(usage.disk_free_bytes);
    resources.set_disk_min_free_bytes(options_.min_free_space.bytes);
    resources.set_memory_bytes(usage.memory_bytes);
    resources.set_cpu_cores(usage.cpu_cores);
    resources.set_uptime_seconds(static_cast<uint64_t>(usage.uptime / std::chrono::seconds(1)));
    status.set_last_backup_unix_ms(last_backup_->unix_ms());
    status.set_recovered(recovered_);
  }

  HttpReply ServeMetrics() {
    return {.body = MetricsPage(metrics_, *board_, logger_.writer()),
            .content_type = "text/plain; version=0.0.4; charset=utf-8"};
  }

  Diagnostics Diagnose() {
    Diagnostics diagnostics{.metrics = ServeMetrics().body, .log = logger_.recent().Text()};
    for (const Setting& setting : AllSettings()) {
      diagnostics.settings.emplace(setting.name, setting.format(options_));
    }
    return diagnostics;
  }

  void OnReady(bool ready) {
    logger_.Info(ready ? "ready" : "not_ready");
    health_->SetServing(ready);
  }

  // Runs `work` on the executor and waits for it.
  void RunOnExecutor(std::function<void()> work) {
    std::promise<void> done;
    executor_.Post([&] {
      work();
      done.set_value();
    });
    done.get_future().wait();
  }

  ServerOptions options_;
  SharedLimits limits_{LimitsOf(options_)};
  Clock& clock_;
  JsonLogger& logger_;
  const OnFatal on_fatal_;
  const MemoryTrimmer trimmer_{options_.memory.bytes};
  MetricsRegistry metrics_;
  RequestMetrics request_metrics_;
  InputBudget input_budget_{
      options_.max_input_bytes.bytes,
      &metrics_.AddGauge("flotilla_input_bytes", "Bytes of input being received, on all ports.")};
  AuditLog audit_;
  std::optional<CertificateWatch> certificates_;
  CredentialsFactory credentials_;
  const DescriptorBudget descriptors_;
  NodeDisks disks_;
  PosixBackgroundPool compactions_;
  PosixSequenceSource sequences_;
  storage::LevelDBEngineSource engines_;
  LastingNames names_;
  std::optional<ResourceMonitor> resources_;
  bool recovered_ = false;

  // Each member depends on the ones declared before it.
  StageLog stages_{logger_};
  GrpcLoop loop_;
  PosixExecutor& executor_ = loop_.executor();
  PosixBackgroundPool access_work_{1};
  PosixBackgroundPool backup_work_{1};  // so that its syncs delay no login
  Guard guard_{clock_, executor_, access_work_, audit_, options_.access_max_age};
  std::optional<GrpcPeerTransport> transport_;
  std::unique_ptr<node::Node> node_;
  std::optional<SystemRows> system_rows_;
  std::optional<PolicyWatch> policy_watch_;
  std::optional<PolicyEditor> policy_editor_;
  std::optional<StorageMeter> storage_meter_;
  std::optional<LastBackup> last_backup_;
  std::optional<StatusBoard> board_;
  std::optional<Gateway> gateway_;
  std::optional<RequestCodec> codec_;
  std::unique_ptr<RpcService> kv_service_;
  std::unique_ptr<RpcService> lease_service_;
  std::unique_ptr<RpcService> snapshot_service_;
  std::optional<WatchHub> watch_hub_;
  std::unique_ptr<RpcService> watch_service_;
  std::unique_ptr<Relay> relay_;
  std::unique_ptr<StatusService> cluster_service_;
  std::unique_ptr<RpcService> auth_service_;
  std::unique_ptr<RpcService> upgrade_service_;
  std::unique_ptr<RpcService> backup_service_;
  std::unique_ptr<RpcService> debug_service_;
  std::unique_ptr<RpcService> coordination_admin_service_;
  std::unique_ptr<RpcService> reflection_service_;
  const std::unique_ptr<HealthService> health_ = HealthService::Create(
      {"", "flotilla.v1.KvService", "flotilla.v1.ClusterService", "flotilla.v1.AuthService",
       "flotilla.v1.LeaseService", "flotilla.v1.WatchService", "flotilla.v1.SnapshotService"});
  std::unique_ptr<Reporter> reporter_;
  std::unique_ptr<Survey> survey_;
  std::optional<WatchStreams> http_watches_;
  std::unique_ptr<HttpEndpoint> http_;
  std::unique_ptr<GrpcEndpoint> peers_;
  std::unique_ptr<GrpcEndpoint> clients_;
  std::optional<redis::Service> redis_service_;
  std::shared_ptr<ShardCaller> shard_caller_;  // its calls refer to the ports
  std::optional<RedisEndpoint> redis_;
};

}  // namespace

std::unique_ptr<NodeHost> NodeHost::Start(const ServerOptions& options, Clock& clock,
                                          JsonLogger& logger, OnFatal on_fatal, Failure* failure) {
  const std::optional<DescriptorBudget> descriptors =
      TakeDescriptors(options.max_connections, logger, failure);
  if (!descriptors.has_value()) return nullptr;
  auto host = std::make_unique<Host>(options, *descriptors, clock, logger, std::move(on_fatal));
  if (auto failed = host->Start()) {
    *failure = *std::move(failed);
    return nullptr;
  }
  return host;
}

}  // namespace flotilla::server
