#include "tests/simulation/backup/sim_backup_client.h"

#include <chrono>
#include <memory>
#include <optional>
#include <utility>

#include "base/check.h"
#include "tests/simulation/cluster/sim_server.h"

namespace flotilla::simulation {

namespace {

constexpr Duration kToolTimeout = std::chrono::seconds(5);

std::vector<std::string> AllEndpoints(const ClusterRun& run, Random random) {
  const uint64_t nodes = run.options.machines();
  std::vector<std::string> endpoints;
  for (uint64_t node = random.Below(nodes); endpoints.size() < nodes; ++node)
    endpoints.push_back(ClientEndpoint(static_cast<NodeIndex>(node % nodes)));
  return endpoints;
}

}  // namespace

SimBackupClient::SimBackupClient(BlockingCluster& cluster, SimDisk& disk, Random random)
    : BackupClient{AllEndpoints(cluster.run(), random.Split()), kToolTimeout, random.Next()},
      cluster_(cluster),
      disk_(disk),
      random_(random),
      ends_by_(cluster.now() + 2 * BlockingCluster::kLivenessLimit) {}

void SimBackupClient::Pause(Duration time) {
  if (!HasEnded()) return cluster_.RunFor(time);
  skipped_ += time;
}

absl::StatusOr<backup::Cluster::Probe> SimBackupClient::ProbeShard(ShardId shard) {
  absl::StatusOr<Probe> probe = BackupClient::ProbeShard(shard);
  if (probe.ok()) on_clock_(probe->now);
  return probe;
}

absl::Status SimBackupClient::Send(const NodeAddress& address, const std::string& method,
                                   const Message& request, Message& response, Duration timeout) {
  if (cluster_.now() > ends_by_) cluster_.record().Fail("liveness: the tool does not end");
  if (calls_left_-- == 0) {
    disk_.DieAtCall(1);
    disk_.Exists("/").IgnoreError();
  }
  ClusterRun& run = cluster_.run();
  const NodeIndex self = run.options.machines();
  const NodeIndex node = MachineAt(address.endpoint).value();
  if (HasEnded() || run.network.blocked(self, node) || run.host->server(node) == nullptr)
    return Disconnect(address);

  const auto bytes = std::make_shared<std::string>();
  const auto end = std::make_shared<std::optional<grpc::Status>>();
  run.host->server(node)
      ->Call(method,
             {.address = "backup:1", .certified_user = "root", .certified_until = WallTime::max()},
             timeout,
             {[bytes](std::string message) { *bytes = std::move(message); },
              [end](const grpc::Status& status) { *end = status; }})
      ->Send(request);
  while (!end->has_value() && !cluster_.failed()) cluster_.RunFor(std::chrono::milliseconds(2));
  const grpc::Status status = end->value_or(grpc::Status::CANCELLED);
  if (status.error_code() == grpc::StatusCode::DEADLINE_EXCEEDED ||
      run.network.blocked(node, self) || (cluster_.has_faults() && random_.Chance(1, 50)))
    return Disconnect(address);

  connected_.insert(address);
  FLOTILLA_CHECK(response.ParseFromString(*bytes));
  return {static_cast<absl::StatusCode>(status.error_code()), status.error_message()};
}

absl::Status SimBackupClient::Disconnect(const NodeAddress& address) {
  connected_.erase(address);
  MarkUnreachable(address);
  return absl::UnavailableError("no answer");
}

}  // namespace flotilla::simulation
