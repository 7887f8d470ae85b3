// The part of a server that needs no socket and no thread: the node, access control, the gateway,
// and the protocols of the gRPC, Redis and HTTP ports. flotillad connects it to sockets
// (server/node_host.cc), and the simulator to events (tests/simulation/cluster/sim_server.h).
#ifndef FLOTILLA_SERVER_CORE_SERVER_CORE_H_
#define FLOTILLA_SERVER_CORE_SERVER_CORE_H_

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "absl/status/status.h"
#include "base/background_pool.h"
#include "base/limit.h"
#include "base/net/name_resolver.h"
#include "node/node.h"
#include "server/core/access/guard.h"
#include "server/core/access/input_budget.h"
#include "server/core/access/policy_editor.h"
#include "server/core/core_options.h"
#include "server/core/gateway/gateway.h"
#include "server/core/gateway/storage_meter.h"
#include "server/core/grpc/cluster_service.h"
#include "server/core/redis/service.h"
#include "server/core/rest/http_routes.h"
#include "server/core/system/last_backup.h"
#include "server/core/watch/watch_hub.h"

namespace flotilla::server {

// Lives on the node's executor. It may be destroyed with requests under way, once that executor has
// stopped and the ports have dropped their calls and connections.
class ServerCore {
 public:
  // All references outlive the core. The first eleven are those of node::NodeEnvironment.
  struct Environment {
    Clock& clock;
    Executor& executor;
    SequenceSource& sequences;
    Disk& disk;
    storage::EngineSource& engines;
    node::PeerTransport& transport;
    Logger& logger;
    node::StageObserver* stages = nullptr;
    Tracer* tracer = nullptr;
    MetricsRegistry& metrics;
    std::function<void(absl::Status)> on_fatal;

    Logger& audit;
    NameResolver& names;
    // Each runs its jobs in order. Backups have their own, so that their syncs delay no login.
    BackgroundPool& access_work;
    BackgroundPool& backup_work;
    std::function<uint64_t()> draw_seed;
    SecretOptions secrets{};
    redis::HostFigures host_figures{};
    // These three may be null.
    DescribeHost describe_host{};
    std::function<Relay*(node::Node&, Guard&)> start_relay{};
    std::function<std::unique_ptr<node::Node>(std::unique_ptr<node::Node>)> decorate_node{};
  };

  ServerCore(CoreOptions options, Environment environment);
  ~ServerCore();

  // Opens the data directory, which blocks. All other methods require that this has succeeded.
  absl::Status Start(const node::NodeOptions& node_options);
  // Ends the watches, and stops the node within `limit`. When `done` runs, all requests have been
  // answered, and the ports should give their streams kIdleStreams to end by themselves.
  void Stop(Duration limit, Task done);
  FLOTILLA_LIMIT(Duration, kIdleStreams, 200ms, 10ms);

  // What the three ports serve. The Redis service requires CoreOptions::serves_redis.
  std::vector<RpcService*> GrpcServices() const;
  redis::Service& redis_service() { return *redis_service_; }
  HttpBackends http_backends() { return {*gateway_, *codec_, *http_watches_, tickets_}; }

  node::Node& node() { return *node_; }
  Guard& guard() { return guard_; }
  Gateway& gateway() { return *gateway_; }
  WatchHub& watch_hub() { return *watch_hub_; }
  InputBudget& input_budget() { return input_budget_; }
  StatusService& status_service() { return *cluster_service_; }

 private:
  absl::Status StartNode(const node::NodeOptions& node_options);
  void WatchSystemRows(const node::NodeOptions& node_options);
  void StartGateway(const node::NodeOptions& node_options);
  void AddGrpcServices();
  void AddRedisService(const node::NodeOptions& node_options);

  // Each member depends on the ones declared before it.
  const CoreOptions options_;
  const Environment env_;
  SharedLimits limits_;
  RequestMetrics request_metrics_;
  InputBudget input_budget_;
  Guard guard_;
  const std::shared_ptr<const LoginTickets> tickets_ = std::make_shared<LoginTickets>(guard_);
  std::unique_ptr<node::Node> node_;
  std::optional<SystemRows> system_rows_;
  std::optional<PolicyWatch> policy_watch_;
  std::optional<PolicyEditor> policy_editor_;
  std::optional<StorageMeter> storage_meter_;
  std::optional<LastBackup> last_backup_;
  std::optional<Gateway> gateway_;
  std::optional<RequestCodec> codec_;
  std::optional<WatchHub> watch_hub_;
  std::vector<std::unique_ptr<RpcService>> services_;
  StatusService* cluster_service_ = nullptr;  // one of `services_`
  std::optional<WatchStreams> http_watches_;
  std::optional<redis::Service> redis_service_;
};

}  // namespace flotilla::server

#endif  // FLOTILLA_SERVER_CORE_SERVER_CORE_H_
