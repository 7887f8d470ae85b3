#include "server/node_host.h"

#include <algorithm>
#include <future>
#include <optional>
#include <random>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "base/posix/posix_background_pool.h"
#include "base/posix/posix_executor.h"
#include "base/posix/posix_name_resolver.h"
#include "base/posix/posix_sequence.h"
#include "base/status_macros.h"
#include "flotilla/v1/cluster.pb.h"
#include "node/node.h"
#include "node/state/recovery_marks.h"
#include "server/config/settings.h"
#include "server/core/grpc/health_service.h"
#include "server/core/grpc/services.h"
#include "server/core/rest/http_routes.h"
#include "server/core/rest/json_reply.h"
#include "server/core/server_core.h"
#include "server/network/console/console_page.h"
#include "server/network/console/console_routes.h"
#include "server/network/console/reporter.h"
#include "server/network/console/survey.h"
#include "server/network/http/health_pages.h"
#include "server/network/http/metrics_page.h"
#include "server/network/http/status_board.h"
#include "server/network/otlp/otlp_exporter.h"
#include "server/network/peer/grpc_peer_transport.h"
#include "server/network/peer/lasting_names.h"
#include "server/network/peer_relay.h"
#include "server/network/redis_endpoint.h"
#include "server/network/rpc/grpc_loop.h"
#include "server/network/sockets/credentials.h"
#include "server/network/sockets/grpc_endpoint.h"
#include "server/network/sockets/grpc_handshakes.h"
#include "server/node_disks.h"
#include "server/node_options.h"
#include "server/ports.h"
#include "server/process/descriptor_budget.h"
#include "server/process/logging/audit_log.h"
#include "server/process/logging/stage_log.h"
#include "server/process/memory_trimmer.h"
#include "server/process/process_stats.h"
#include "server/process/resource_monitor.h"
#include "server/start_checks.h"
#include "storage/leveldb/leveldb_engine_source.h"

namespace flotilla::server {
namespace {

// Compactions have low priority, overdue compactions normal, and flushes high (decision 36). With
// two threads for flushes, a split's small flush need not wait for a large one.
constexpr PosixBackgroundPool::Threads kEngineThreads{.low = 1, .normal = 1, .high = 2};

uint64_t DrawSeed() {
  std::random_device device;
  return (uint64_t{device()} << 32) | device();
}

Failure CannotOpen(const std::string& dir, const absl::Status& why) {
  Failure failure{.code = ExitCode::kDataDir,
                  .what = "cannot use the data directory " + dir,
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
        audit_(options.audit_file.empty() ? JoinPath(options.node.data_dir, "audit.jsonl")
                                          : options.audit_file,
               NodeId(options.node_id), clock, logger, metrics_),
        descriptors_(descriptors),
        disks_(options, descriptors.files_from),
        compactions_(kEngineThreads),
        sequences_(PosixSequenceSource::Options{}),
        engines_(EngineOptionsOf(options, descriptors), disks_.top(), clock, compactions_,
                 on_fatal_),
        names_(SystemNames(), disks_.top(), compactions_,
               JoinPath(options.node.data_dir, "ADDRESSES")),
        loop_(clock, "node") {}

  ~Host() override {
    clients_.reset();
    peers_.reset();
    if (transport_.has_value()) {
      RunOnExecutor([this] { transport_->Close(); });
      transport_->WaitForStreams();
    }
    if (exporter_.has_value()) {
      RunOnExecutor([this] { exporter_->Close(); });
      exporter_->WaitForCall();
    }
    // The executor stops next, because posted tasks refer to the members declared after it.
    executor_.Stop();
  }

  std::optional<Failure> Start() {
    metrics_.AddGauge("flotilla_memory_budget_bytes", "The node's memory budget, --memory.")
        .Set(static_cast<double>(options_.memory.bytes));
    if (auto failure = Secure()) return failure;
    if (auto failure = StartTracing()) return failure;
    Ports ports;
    if (auto failure = BindPorts(descriptors_, &options_, metrics_, logger_, &ports))
      return failure;
    Complete(&options_);
    transport_.emplace(PeerOptionsOf(options_), loop_, clock_, credentials_, names_, logger_,
                       metrics_, DrawSeed());
    if (auto failure = StartCore(ports)) return failure;
    ServeClients(std::move(ports.clients));
    reporter_ = Reporter::Create(core_->status_service(), core_->gateway(), core_->watch_hub(),
                                 credentials_, FormatValue(options_.advertise_http));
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
    std::promise<void> stopped;
    executor_.Post([this, limit, &stopped] {
      board_->Stop();
      if (exporter_.has_value()) exporter_->Flush();
      core_->Stop(limit, [&stopped] { stopped.set_value(); });
    });
    stopped.get_future().wait();
    // All requests are answered; only idle streams remain open.
    RunOnExecutor([this] {
      health_->Stop();
      relay_->Stop();
    });
    clients_->Shutdown(ServerCore::kIdleStreams);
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

  std::optional<Failure> StartTracing() {
    const TraceOptions& trace = options_.trace;
    if (!trace.endpoint.has_value()) return std::nullopt;
    absl::StatusOr<std::string> ca = ReadCollectorCa(trace);
    if (!ca.ok()) return CannotUseCollectorCa(ca.status());
    exporter_.emplace(options_, *std::move(ca), loop_, SystemNames(), logger_, trace_metrics_);
    tracer_.emplace(Tracer::Options{trace.sample_ratio.value, trace.max_rate, DrawSeed()}, clock_,
                    *exporter_, trace_metrics_);
    return std::nullopt;
  }

  std::optional<Failure> StartCore(const Ports& ports) {
    absl::Status started = disks_.CleanUp();
    if (!started.ok()) return CannotOpen(options_.node.data_dir, started);
    names_.Load();
    CoreOptions of_core = CoreOptionsOf(options_);
    of_core.serves_redis = ports.redis != nullptr;
    RunOnExecutor([&] {
      started = core_.emplace(of_core, CoreEnvironment(ports)).Start(NodeOptionsOf(options_));
      if (started.ok()) transport_->SetEvents(&core_->node());
    });
    if (!started.ok()) return CannotOpen(options_.node.data_dir, started);
    disks_.MakePrivate(logger_);
    resources_.emplace(options_.node.data_dir, SpaceLimitsOf(options_).writes, clock_, metrics_);
    recovered_ = disks_.top()
                     .Exists(JoinPath(options_.node.data_dir, node::kFinishedRecoveryFile))
                     .value_or(false);
    board_.emplace(core_->node(), executor_, clock_, [this](bool ready) { OnReady(ready); });
    board_->Require([this] { return core_->guard().IsCertain(); });
    board_->LogWaits(logger_, [this](NodeId peer) { return transport_->WhyUnreachable(peer); });
    return std::nullopt;
  }

  ServerCore::Environment CoreEnvironment(const Ports& ports) {
    const auto start_relay = [this](node::Node& node, Guard& guard) {
      relay_ = NewPeerRelay(node, guard, transport_->environment());
      return relay_.get();
    };
    return {.clock = clock_,
            .executor = executor_,
            .sequences = sequences_,
            .disk = disks_.top(),
            .engines = engines_,
            .transport = *transport_,
            .logger = logger_,
            .stages = options_.log_stages ? &stages_ : nullptr,
            .tracer = tracer_.has_value() ? &*tracer_ : nullptr,
            .metrics = metrics_,
            .on_fatal = on_fatal_,
            .audit = audit_,
            .names = SystemNames(),
            .access_work = access_work_,
            .backup_work = backup_work_,
            .draw_seed = DrawSeed,
            .host_figures = {ReadResidentBytes, ports.redis_refusals, descriptors_.connections},
            .describe_host = [this](auto& status) { this->AddHostStatus(status); },
            .start_relay = start_relay};
  }

  void ServeHttp(std::unique_ptr<Listener> listener) {
    survey_ = Survey::Create(*reporter_, transport_->environment());
    const HttpBackends backends = core_->http_backends();
    const auto is_short_of_memory = [&answers = backends.gateway.budget()] {
      return answers.free() < answers.used();
    };
    http_ = HttpEndpoint::Create(
        std::move(listener),
        {clock_, credentials_, core_->input_budget(), is_short_of_memory, RefusalReply},
        {descriptors_.peers, descriptors_.http});
    const HttpRouteOptions routes{
        .serves_keys = options_.http_keys,
        .hosts = absl::StrCat(options_.http_hosts, ",", options_.listen_http.host, ",",
                              options_.advertise_http.host, ",", options_.advertise_client.host),
        .max_connections = http_->max_connections(),
        .pages = {{"/metrics", [this](const HttpQuery&) { return ServeMetrics(); }}},
        .console_file = options_.http_console ? ConsoleFile : nullptr,
        .console_handlers = ConsoleHandlers(options_, *survey_, *reporter_, *relay_, backends)};
    http_->Serve(
        {{"/livez", [this](const HttpQuery& query) { return LivePage(*board_, query); }},
         {"/readyz", [this](const HttpQuery& query) { return ReadyPage(*board_, query); }}},
        RouteHttp(routes, backends));
  }

  void ServeClients(std::unique_ptr<Listener> listener) {
    debug_service_ = NewDebugService(core_->gateway(), *relay_, [this] { return Diagnose(); });
    std::vector<RpcService*> services = core_->GrpcServices();
    services.push_back(debug_service_.get());
    services.push_back(health_.get());
    if (options_.reflection) {
      reflection_service_ = NewReflectionService(services);
      services.push_back(reflection_service_.get());
    }
    clients_ = GrpcEndpoint::Start(loop_, std::move(listener), credentials_, services,
                                   {.audience = Audience::kClients,
                                    .max_message_bytes = options_.max_message_bytes.bytes,
                                    .budget = &core_->input_budget()});
  }

  void ServeRedis(Ports& ports) {
    redis_.emplace(std::move(ports.redis), std::move(ports.redis_cluster),
                   descriptors_.redis_served, credentials_, core_->redis_service(), logger_);
  }

  void AddHostStatus(v1::GetClusterStatusResponse& status) const {
    const ResourceUsage usage = resources_->Latest();
    v1::NodeResources& resources = *status.mutable_resources();
    resources.set_disk_used_bytes(usage.disk_used_bytes);
    resources.set_disk_free_bytes(usage.disk_free_bytes);
    resources.set_disk_min_free_bytes(SpaceLimitsOf(options_).writes);
    resources.set_memory_bytes(usage.memory_bytes);
    resources.set_cpu_cores(usage.cpu_cores);
    resources.set_uptime_seconds(static_cast<uint64_t>(usage.uptime / std::chrono::seconds(1)));
    if (credentials_.TakesTls()) {
      const auto certificate = credentials_.Certificate();
      const WallTime now = clock_.WallNow();
      status.set_certificate_seconds_left(
          (std::min(certificate->own.end, certificate->ca.end) - now) / std::chrono::seconds(1));
      status.set_certificate_expiring(now >=
                                      std::min(certificate->own.warning, certificate->ca.warning));
    }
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
  Clock& clock_;
  JsonLogger& logger_;
  const OnFatal on_fatal_;
  const MemoryTrimmer trimmer_{options_.memory.bytes};
  MetricsRegistry metrics_;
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
  PosixBackgroundPool backup_work_{1};
  TraceMetrics trace_metrics_{metrics_};
  std::optional<OtlpExporter> exporter_;
  std::optional<Tracer> tracer_;
  std::optional<GrpcPeerTransport> transport_;
  std::optional<ServerCore> core_;
  std::unique_ptr<Relay> relay_;
  std::optional<StatusBoard> board_;
  std::unique_ptr<RpcService> debug_service_;
  std::unique_ptr<RpcService> reflection_service_;
  const std::unique_ptr<HealthService> health_ = HealthService::Create(
      {"", "flotilla.v1.KvService", "flotilla.v1.ClusterService", "flotilla.v1.AuthService",
       "flotilla.v1.LeaseService", "flotilla.v1.WatchService", "flotilla.v1.SnapshotService"});
  std::unique_ptr<Reporter> reporter_;
  std::unique_ptr<Survey> survey_;
  std::unique_ptr<HttpEndpoint> http_;
  std::unique_ptr<GrpcEndpoint> peers_;
  std::unique_ptr<GrpcEndpoint> clients_;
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
