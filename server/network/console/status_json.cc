#include "server/network/console/status_json.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "base/metrics.h"
#include "flotilla/console/v1/report.pb.h"
#include "health/status_codec.h"
#include "nlohmann/json.hpp"

namespace flotilla::server {

namespace {

namespace report_wire = console::v1;

using Json = nlohmann::ordered_json;

// Request ids and the system's error texts may hold any bytes.
std::string TextOf(const Json& json) {
  return json.dump(-1, ' ', false, Json::error_handler_t::replace);
}

template <typename Value>
Json OrNull(const std::optional<Value>& value) {
  return value.has_value() ? Json(*value) : Json();
}

template <typename Items, typename Convert>
Json ListOf(const Items& items, Convert convert) {
  Json list = Json::array();
  for (const auto& item : items) list.push_back(convert(item));
  return list;
}

ClusterStatus StatusOfCluster(const std::vector<NodeAnswer>& answers) {
  ClusterStatus cluster;
  for (const NodeAnswer& answer : answers) {
    NodeStatus& node = cluster.nodes.emplace_back();
    if (answer.report == nullptr) {
      node.status = Status(StatusCode::kUnavailable, answer.why_silent);
    } else {
      node = health::DecodeNodeStatus(answer.report->status());
    }
    node.endpoint = answer.client_address;
  }
  return cluster;
}

Json ProblemJson(const HealthProblem& problem) {
  return {{"kind", problem.kind},
          {"text", problem.text},
          {"shard_ids", problem.shards},
          {"node_id", problem.node_id}};
}

Json HealthJson(const ClusterHealth& health) {
  Json json = {{"state", health.state},
               {"problems", ListOf(health.problems, ProblemJson)},
               {"failures_tolerated", health.failures_tolerated}};
  if (!health.warnings.empty()) json["warnings"] = ListOf(health.warnings, ProblemJson);
  return json;
}

Json TrafficJson(const report_wire::Traffic& traffic) {
  const auto count = [](uint64_t requests) { return requests; };
  return {{"uptime_ms", traffic.uptime_ms()},
          {"reads", ListOf(traffic.reads(), count)},
          {"writes", ListOf(traffic.writes(), count)},
          {"failures", traffic.failures()},
          {"conflicts", traffic.conflicts()}};
}

Json ResourcesJson(const v1::NodeResources& resources) {
  return {{"disk_used_bytes", resources.disk_used_bytes()},
          {"disk_free_bytes", resources.disk_free_bytes()},
          {"memory_bytes", resources.memory_bytes()},
          {"cpu_cores", resources.cpu_cores()},
          {"uptime_seconds", resources.uptime_seconds()}};
}

Json NodeJson(const ClusterNode& node, const std::vector<NodeAnswer>& answers) {
  const auto answer = std::ranges::find(answers, node.node_id, &NodeAnswer::node_id);
  const report_wire::NodeReport* const report =
      answer == answers.end() ? nullptr : answer->report.get();
  Json json = {{"node_id", node.node_id},
               {"state", node.state},
               {"answers", report != nullptr},
               {"trouble", node.trouble},
               {"down_seconds", OrNull(node.down_seconds)},
               {"client_address", node.client_address},
               {"zone", node.zone},
               {"host", node.host},
               {"replicas", node.replicas},
               {"leaders", node.leaders},
               {"directory_role", node.directory_role}};
  if (report == nullptr) {
    json["why_silent"] = answer == answers.end() ? "its address is unknown" : answer->why_silent;
    return json;
  }
  const v1::GetClusterStatusResponse& status = report->status();
  json["version"] = status.server_version();
  if (status.has_resources()) json["resources"] = ResourcesJson(status.resources());
  if (status.has_certificate_seconds_left()) {
    json["certificate_seconds_left"] = status.certificate_seconds_left();
  }
  json["http_address"] = report->http_address();
  if (report->has_traffic()) json["traffic"] = TrafficJson(report->traffic());
  return json;
}

Json ReplicaJson(const ShardReplica& replica) {
  return {{"node_id", replica.node_id},
          {"role", replica.role},
          {"state", replica.state},
          {"lag", OrNull(replica.lag)},
          {"bytes", replica.bytes}};
}

Json ShardJson(const ShardStatus& shard) {
  return {{"shard_id", shard.shard_id},
          {"shard_version", shard.shard_version},
          {"first_slot", shard.first_slot},
          {"last_slot", shard.last_slot},
          {"leader_node_id", shard.leader_node_id},
          {"bytes", shard.bytes},
          {"requests_per_second", shard.requests_per_second},
          {"replicas", ListOf(shard.replicas, ReplicaJson)}};
}

// Requests wait on any replica. The other figures are the leaders', because followers repeat them.
Json TransactionsJson(const ClusterStatus& cluster) {
  uint64_t open = 0;
  uint64_t waiting = 0;
  uint64_t snapshots = 0;
  ReplicaStatus oldest;
  for (const NodeStatus& node : cluster.nodes) {
    for (const ReplicaStatus& replica : node.replicas) {
      waiting += replica.lock_waiters;
      if (replica.role != "leader") continue;
      open += replica.txn_records;
      snapshots = std::max(snapshots, replica.snapshot_views);
      if (replica.oldest_txn_seconds > oldest.oldest_txn_seconds) oldest = replica;
    }
  }
  return {{"open", open},
          {"oldest_seconds", oldest.oldest_txn_seconds},
          {"oldest_shard_id", oldest.shard_id},
          {"waiting_requests", waiting},
          {"snapshot_reads", snapshots}};
}

Json CoordinationCounts(const std::vector<NodeAnswer>& answers) {
  uint64_t leases = 0;
  uint64_t lock_waiters = 0;
  uint64_t watches = 0;
  std::vector<uint64_t> missing;
  for (const NodeAnswer& answer : answers) {
    if (answer.report == nullptr || !answer.report->has_coordination()) {
      missing.push_back(answer.node_id);
      continue;
    }
    leases += answer.report->coordination().leases();
    lock_waiters += answer.report->coordination().lock_waiters();
    watches += answer.report->coordination().watches();
  }
  std::ranges::sort(missing);
  return {{"leases", leases},
          {"lock_waiters", lock_waiters},
          {"watches", watches},
          {"missing_nodes", missing}};
}

Json OperationJson(const ClusterOperation& operation) {
  return {{"operation_id", operation.operation_id},
          {"what", operation.what},
          {"cause", operation.cause},
          {"state", operation.state},
          {"reason", operation.reason},
          {"seconds", operation.seconds},
          {"bytes_done", operation.progress.bytes_done},
          {"bytes_total", operation.progress.bytes_total},
          {"seconds_left", OrNull(operation.progress.seconds_left)}};
}

// Null if the metadata leader is silent, which differs from "none".
Json OperationsJson(const std::vector<NodeAnswer>& answers, uint64_t leader) {
  const auto answer = std::ranges::find(answers, leader, &NodeAnswer::node_id);
  if (answer == answers.end() || answer->report == nullptr || !answer->report->has_operations())
    return nullptr;
  return ListOf(health::DecodeOperations(answer->report->operations()), OperationJson);
}

Json SlowRequestJson(uint64_t node_id, const report_wire::SlowRequest& slow) {
  uint64_t micros = 0;
  Json stages = Json::object();
  for (const report_wire::SlowRequest::Stage& stage : slow.stages()) {
    micros += stage.micros();
    stages[stage.name()] = static_cast<double>(stage.micros()) / 1000;
  }
  Json json = {{"node_id", node_id},
               {"time_ms", slow.answered_unix_ms()},
               {"op", slow.op()},
               {"duration_ms", static_cast<double>(micros) / 1000},
               {"stage", slow.longest_stage()},
               {"stages_ms", std::move(stages)}};
  if (slow.forwarded_to() != 0) json["forwarded_to"] = slow.forwarded_to();
  if (!slow.reason().empty()) json["reason"] = slow.reason();
  if (!slow.request_id().empty()) json["request_id"] = slow.request_id();
  if (!slow.traceparent().empty()) json["traceparent"] = slow.traceparent();
  return json;
}

Json AllSlowRequests(const std::vector<NodeAnswer>& answers) {
  Json all = Json::array();
  for (const NodeAnswer& answer : answers) {
    if (answer.report == nullptr) continue;
    for (const report_wire::SlowRequest& slow : answer.report->slow_requests())
      all.push_back(SlowRequestJson(answer.node_id, slow));
  }
  return all;
}

Json BucketBounds() {
  Json bounds = Json::array();
  for (int i = 0; i < Histogram::kBounds; ++i)
    bounds.push_back(std::chrono::duration<double, std::milli>(Histogram::UpperBound(i)).count());
  return bounds;
}

}  // namespace

std::string ClusterJson(const std::vector<NodeAnswer>& answers, const Viewer& viewer) {
  const ClusterStatus cluster = StatusOfCluster(answers);
  const std::optional<ShardStatus> directory = cluster.directory_shard();
  const auto node_json = [&](const ClusterNode& node) { return NodeJson(node, answers); };
  return TextOf({{"node_id", answers.front().node_id},
                 {"user", viewer.user},
                 {"serves_keys", viewer.serves_keys},
                 {"ticket", viewer.ticket},
                 {"last_backup_unix_ms", cluster.last_backup_unix_ms()},
                 {"health", HealthJson(cluster.health())},
                 {"nodes", ListOf(cluster.members(), node_json)},
                 {"shards", ListOf(cluster.shards(), ShardJson)},
                 {"directory", directory.has_value() ? ShardJson(*directory) : Json()},
                 {"operations", OperationsJson(answers, cluster.directory().leader_node_id)},
                 {"transactions", TransactionsJson(cluster)},
                 {"coordination", CoordinationCounts(answers)},
                 {"slow_requests", AllSlowRequests(answers)},
                 {"bucket_bounds_ms", BucketBounds()}});
}

std::string SlowRequestsJson(uint64_t node_id, double threshold_ms,
                             const report_wire::NodeReport& report) {
  const auto convert = [&](const report_wire::SlowRequest& slow) {
    return SlowRequestJson(node_id, slow);
  };
  return TextOf({{"node_id", node_id},
                 {"threshold_ms", threshold_ms},
                 {"slow_requests", ListOf(report.slow_requests(), convert)}});
}

}  // namespace flotilla::server
