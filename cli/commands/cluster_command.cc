#include <algorithm>
#include <array>
#include <cmath>
#include <cstdio>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "cli/commands/admin_operation.h"
#include "cli/commands/cluster_commands.h"
#include <nlohmann/json.hpp>

namespace flotilla::cli {

namespace {

using nlohmann::json;
using std::chrono::milliseconds;

constexpr milliseconds kAskAgainAfter{200};

std::string Joined(const std::vector<uint64_t>& numbers) {
  std::string text;
  for (const uint64_t number : numbers) {
    if (!text.empty()) text += ",";
    text += std::to_string(number);
  }
  return text;
}

std::string StateOf(const NodeStatus& node) {
  if (!node.status.ok()) return "unreachable";
  if (node.disk_hung) return "disk hung";
  if (node.disk_full) return "disk full";
  return node.ready ? "ready" : node.phase;
}

// Prints an empty line after a table.
class Gap {
 public:
  explicit Gap(Context& context) : out_(context.environment().out) {}
  ~Gap() { out_ << "\n"; }
  Gap(const Gap&) = delete;
  Gap& operator=(const Gap&) = delete;

 private:
  std::ostream& out_;
};

void PrintNodes(Context& context, const ClusterStatus& status) {
  const Gap gap(context);
  Printer printer = context.MakePrinter();
  for (const NodeStatus& node : status.nodes) {
    printer.Print({{"node", node.node_id, Field::Use::kKey},
                   {"endpoint", node.endpoint, Field::Use::kKey},
                   {"state", StateOf(node), Field::Use::kKey},
                   {"version", node.version, Field::Use::kKey},
                   {"connected_to", Joined(node.connected), Field::Use::kKey},
                   {"log_bytes", node.log_bytes, Field::Use::kKey}});
  }
}

void PrintReplicas(Context& context, const ClusterStatus& status) {
  if (std::all_of(status.nodes.begin(), status.nodes.end(),
                  [](const NodeStatus& node) { return node.replicas.empty(); })) {
    return;
  }
  const Gap gap(context);
  Printer printer = context.MakePrinter();
  for (const NodeStatus& node : status.nodes) {
    for (const ReplicaStatus& replica : node.replicas) {
      printer.Print({{"shard", replica.shard_id, Field::Use::kKey},
                     {"node", node.node_id, Field::Use::kKey},
                     {"role", replica.failure.empty() ? replica.role : "failed", Field::Use::kKey},
                     {"leader", replica.leader_node_id, Field::Use::kKey},
                     {"term", replica.term, Field::Use::kKey},
                     {"commit", replica.commit_index, Field::Use::kKey},
                     {"applied", replica.applied_index, Field::Use::kKey},
                     {"last_log", replica.last_log_index, Field::Use::kKey},
                     {"bytes", replica.engine_bytes, Field::Use::kKey},
                     {"voters", Joined(replica.voters), Field::Use::kKey}});
    }
  }
}

std::string RoundedSize(uint64_t bytes) {
  constexpr std::array kUnits = {"KiB", "MiB", "GiB", "TiB"};
  double size = static_cast<double>(bytes) / 1024;
  size_t unit = 0;
  for (; size >= 1024 && unit + 1 < kUnits.size(); ++unit) size /= 1024;
  std::array<char, 32> text{};
  std::snprintf(text.data(), text.size(), "%.1f %s", size, kUnits[unit]);
  return text.data();
}

std::string RoundedTime(uint64_t seconds) {
  constexpr uint64_t kMinute = 60;
  constexpr uint64_t kHour = 60 * kMinute;
  constexpr uint64_t kDay = 24 * kHour;
  if (seconds < 2 * kMinute) return std::to_string(seconds) + " s";
  if (seconds < 2 * kHour) return std::to_string(seconds / kMinute) + " min";
  if (seconds < 2 * kDay) return std::to_string(seconds / kHour) + " h";
  return std::to_string(seconds / kDay) + " days";
}

Row SummaryRow(const ClusterNode& node, const ClusterStatus& status) {
  Row row = {{"node", node.node_id},
             {"address", node.client_address},
             {"state", node.state + (node.trouble.empty() ? "" : ", " + node.trouble)},
             {"replicas", node.replicas},
             {"leaders", node.leaders}};
  const auto answer = std::ranges::find(status.nodes, node.node_id, &NodeStatus::node_id);
  if (answer == status.nodes.end()) return row;
  row.push_back({"version", answer->version});
  const std::optional<NodeResources>& resources = answer->resources;
  if (!resources.has_value()) return row;
  row.push_back({"disk_free", RoundedSize(resources->disk_free_bytes)});
  row.push_back({"memory", RoundedSize(resources->memory_bytes)});
  row.push_back({"cpu", std::to_string(std::lround(100 * resources->cpu_cores)) + "%"});
  row.push_back({"uptime", RoundedTime(resources->uptime_seconds)});
  return row;
}

void PrintStatusSummary(Context& context, const ClusterStatus& status) {
  const std::vector<ClusterNode> members = status.members();
  if (members.empty()) return;
  {
    const Gap gap(context);
    Printer printer = context.MakePrinter();
    for (const ClusterNode& node : members) printer.Print(SummaryRow(node, status));
  }
  const std::vector<ShardStatus> shards = status.shards();
  uint64_t bytes = 0;
  for (const ShardStatus& shard : shards) bytes += shard.bytes;
  Environment& environment = context.environment();
  environment.out << "shards:      " << shards.size() << ", with " << RoundedSize(bytes)
                  << " of data (--all lists every replica)\n";
  const milliseconds backup(status.last_backup_unix_ms());
  const int64_t age =
      (std::chrono::floor<milliseconds>(environment.wall_time().time_since_epoch()) - backup) /
      std::chrono::seconds(1);
  environment.out << "last backup: "
                  << (backup.count() == 0
                          ? "none recorded"
                          : RoundedTime(static_cast<uint64_t>(std::max<int64_t>(age, 0))) + " ago")
                  << "\n";
}

// Scripts wait for this command before they add nodes or repeat a restore, so these problems leave
// its exit code alone. They still keep it from calling the cluster healthy.
std::vector<std::string> ProblemsOfAReadyCluster(const ClusterHealth& health) {
  std::vector<std::string> texts;
  for (const HealthProblem& problem : health.problems) {
    const bool counts = problem.kind == "under_replicated" ||
                        problem.kind == "restore_unfinished" ||
                        problem.kind == "writes_may_be_missing";
    if (counts) texts.push_back(problem.text);
  }
  return texts;
}

json StatusJson(const ReplicaStatus& replica) {
  return {{"shard_id", replica.shard_id},
          {"replica_id", replica.replica_id},
          {"role", replica.role},
          {"leader_node_id", replica.leader_node_id},
          {"term", replica.term},
          {"commit_index", replica.commit_index},
          {"applied_index", replica.applied_index},
          {"last_log_index", replica.last_log_index},
          {"engine_bytes", replica.engine_bytes},
          {"voters", replica.voters},
          {"learners", replica.learners},
          {"failure", replica.failure}};
}

json StatusJson(const NodeStatus& node) {
  json object = {{"endpoint", node.endpoint}, {"reachable", node.status.ok()}};
  if (!node.status.ok()) {
    object["error"] = node.status.message();
    return object;
  }
  object["node_id"] = node.node_id;
  object["cluster_id"] = node.cluster_id;
  // Many readers of JSON round a number of 64 bits.
  object["cluster_id_string"] = std::to_string(node.cluster_id);
  object["phase"] = node.phase;
  object["detail"] = node.detail;
  object["ready"] = node.ready;
  object["disk_full"] = node.disk_full;
  object["disk_hung"] = node.disk_hung;
  object["disk_slow"] = node.disk_slow;
  object["went_back_in_time"] = node.went_back_in_time;
  if (!node.stalled.empty()) object["stalled_node_ids"] = node.stalled;
  if (!node.relayed.empty()) object["relayed_node_ids"] = node.relayed;
  for (const KeptReplica& kept : node.kept_replicas) {
    object["kept_replicas"].push_back(
        {{"shard_id", kept.shard_id}, {"path", kept.path}, {"contradicted", kept.contradicted}});
  }
  object["version"] = node.version;
  object["log_bytes"] = node.log_bytes;
  object["connected"] = node.connected;
  object["replicas"] = json::array();
  for (const ReplicaStatus& replica : node.replicas)
    object["replicas"].push_back(StatusJson(replica));
  return object;
}

void Print(Context& context, const ClusterStatus& status, bool all) {
  Environment& environment = context.environment();
  const std::vector<std::string> problems = status.problems();
  const ClusterHealth health = status.health();
  const std::vector<std::string> warnings = ProblemsOfAReadyCluster(health);
  if (context.options.output == OutputFormat::kJson) {
    json object = {{"healthy", problems.empty()}, {"problems", problems}, {"nodes", json::array()}};
    if (!warnings.empty()) object["warnings"] = warnings;
    for (const NodeStatus& node : status.nodes) object["nodes"].push_back(StatusJson(node));
    environment.out << object.dump(-1, ' ', false, json::error_handler_t::replace) << "\n";
    return;
  }
  if (context.WantsSentences() && !all) {
    PrintStatusSummary(context, status);
  } else {
    PrintNodes(context, status);
    PrintReplicas(context, status);
  }
  if (!problems.empty()) {
    environment.out << "not healthy:\n";
  } else {
    environment.out << (warnings.empty() ? "healthy\n" : "ready, but " + health.state + ":\n");
  }
  for (const std::string& problem : problems) environment.out << "  " << problem << "\n";
  for (const std::string& warning : warnings) environment.out << "  " << warning << "\n";
}

}  // namespace

ExitCode RunClusterStatus(Context& context, const ClusterStatusArguments& arguments) {
  Environment& environment = context.environment();
  const auto deadline = environment.now() + arguments.wait.value_or(milliseconds(0));
  while (true) {
    auto status = environment.describe_cluster(context.options.endpoints,
                                               context.TimeoutOr(std::chrono::seconds(2)));
    if (!status.ok()) return context.Report("cluster status", status.status());
    const Status handshake = HandshakeErrorOf(*status);
    const bool again = !status->healthy() && handshake.ok() && environment.now() < deadline;
    if (!again) {
      // Scripts read the report even if no node answers.
      if (handshake.ok() || !context.WantsSentences()) Print(context, *status, arguments.all);
      if (!handshake.ok()) return context.Report("cluster status", handshake);
      if (status->healthy()) return kExitOk;
      // A caller that only waits discards the report, and would take silence for success.
      if (arguments.wait.has_value()) {
        environment.err << "error: the cluster did not become healthy within --wait: "
                        << status->problems().front() << "\n";
      }
      return kExitUnavailable;
    }
    std::this_thread::sleep_for(kAskAgainAfter);
  }
}

}  // namespace flotilla::cli
