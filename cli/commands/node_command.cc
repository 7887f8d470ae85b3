#include "cli/commands/node_command.h"

#include <string>

#include "cli/commands/admin_operation.h"
#include "cli/commands/cluster_commands.h"
#include "cli/io/json_values.h"
#include "flotilla/admin.h"
#include <nlohmann/json.hpp>

namespace flotilla::cli {

namespace {

using nlohmann::ordered_json;

std::string Name(uint64_t node) { return "node " + std::to_string(node); }

// "up", "up, disk full", "draining", "down for 12 s", "leaving, down for 12 s".
std::string StateInWords(const ClusterNode& node) {
  if (node.state != "down") return node.state + (node.trouble.empty() ? "" : ", " + node.trouble);
  std::string text = "down";
  if (node.down_seconds.has_value()) {
    text += " for " + std::to_string(static_cast<uint64_t>(*node.down_seconds)) + " s";
  }
  if (node.duty == "drain") return "draining, " + text;
  return node.duty == "leave" ? "leaving, " + text : text;
}

ordered_json NodeJson(const ClusterNode& node) {
  ordered_json object = {{"node_id", node.node_id},
                         {"client_address", node.client_address},
                         {"peer_address", node.peer_address},
                         {"zone", node.zone},
                         {"weight", node.weight},
                         {"duty", node.duty},
                         {"state", node.state},
                         {"down_seconds", nullptr},
                         {"replicas", node.replicas},
                         {"leaders", node.leaders},
                         {"directory_role", node.directory_role}};
  if (!node.host.empty()) object["host"] = node.host;
  if (!node.trouble.empty()) object["trouble"] = node.trouble;
  if (node.down_seconds.has_value()) object["down_seconds"] = *node.down_seconds;
  return object;
}

void PrintTable(Context& context, const ClusterStatus& cluster) {
  Printer printer = context.MakePrinter();
  const std::vector<ClusterNode> nodes = cluster.members();
  const bool has_hosts =
      std::ranges::any_of(nodes, [](const auto& node) { return !node.host.empty(); });
  for (const ClusterNode& node : nodes) {
    Row row{{"node", node.node_id, Field::Use::kKey},
            {"client", node.client_address, Field::Use::kKey},
            {"peer", node.peer_address, Field::Use::kKey},
            {"zone", node.zone, Field::Use::kKey},
            {"weight", uint64_t{node.weight}, Field::Use::kKey},
            {"state", StateInWords(node), Field::Use::kKey},
            {"replicas", node.replicas, Field::Use::kKey},
            {"leaders", node.leaders, Field::Use::kKey},
            {context.WantsSentences() ? "metadata" : "directory", node.directory_role,
             Field::Use::kKey}};
    if (has_hosts) row.push_back({"host", node.host, Field::Use::kKey});
    printer.Print(row);
  }
}

// Both are printed after the node's name.
struct DutyOutcome {
  const char* begun;
  const char* done;  // --wait has finished
};

struct DutyCommand {
  const char* name;
  NodeDuty duty;
  DutyOutcome for_people;
  DutyOutcome for_scripts;
};

std::string RemedyFor(const Status& status, const NodeDutyArguments& arguments) {
  const bool refused = status.code() == StatusCode::kFailedPrecondition && status.reason().empty();
  return refused && !arguments.force ? "add a node first, or use --force"
                                     : "flotilla node list shows the nodes";
}

// An empty node may still have the last copy of some writes.
void WarnOfKeptReplicas(Context& context, uint64_t node_id) {
  const StatusOr<ClusterStatus> cluster = context.DescribeCluster();
  if (!cluster.ok()) return;
  for (const NodeStatus& node : cluster->nodes) {
    if (node.node_id != node_id || node.kept_replicas.empty()) continue;
    context.environment().err << "warning: " << Name(node_id)
                              << " has kept replicas; keep its data directory until you have "
                                 "restored or discarded them (docs/kept-replicas.md)\n";
    return;
  }
}

ExitCode Run(Context& context, const DutyCommand& command, const NodeDutyArguments& arguments) {
  const std::string name = "node " + std::string(command.name);
  if (arguments.dry_run) return RunDryRun(context, name, {arguments.node, command.duty});
  AdminOperation operation(context, name + " " + std::to_string(arguments.node),
                           "flotilla node list shows the nodes");
  Admin* admin = operation.Connect();
  if (admin == nullptr) return kExitUsage;
  Status status = arguments.force ? admin->ForceNodeDuty(arguments.node, command.duty)
                                  : admin->SetNodeDuty(arguments.node, command.duty);
  if (!status.ok()) return operation.Report(status, RemedyFor(status, arguments));
  // The warning comes first, so that the user does not wait for a change that is blocked.
  const std::string undone = WhatStaysUndone(context, {arguments.node, command.duty});
  if (!undone.empty()) {
    operation.Finish();
    context.environment().err << "warning: " << undone << "; flotilla " << name << " "
                              << arguments.node << " --dry-run shows the details\n";
  }
  if (arguments.wait) status = admin->AwaitEmptyNode(arguments.node);
  operation.Finish();
  if (!status.ok()) {
    return ReportError(context.environment().err, name + " " + std::to_string(arguments.node),
                       status,
                       "flotilla op list shows what is moving; flotilla node serve " +
                           std::to_string(arguments.node) + " cancels the change");
  }
  if (command.duty == NodeDuty::kLeave) WarnOfKeptReplicas(context, arguments.node);
  if (context.WantsJson()) {
    ordered_json report = {{"operation", command.name},
                           {"node_id", arguments.node},
                           {"waited", arguments.wait},
                           {"seconds", operation.seconds()}};
    if (!undone.empty()) report["warning"] = undone;
    PrintJson(context.environment().out, report);
    return kExitOk;
  }
  const DutyOutcome& outcome = context.WantsSentences() ? command.for_people : command.for_scripts;
  context.environment().out << Name(arguments.node) << " "
                            << (arguments.wait ? outcome.done : outcome.begun) << " ("
                            << InSeconds(operation.seconds()) << ")\n";
  return kExitOk;
}

}  // namespace

ExitCode RunNodeList(Context& context, const NodeListArguments&) {
  const auto cluster = context.DescribeCluster();
  if (!cluster.ok()) return context.Report("node list", cluster.status());
  if (!context.WantsJson()) {
    PrintTable(context, *cluster);
    return kExitOk;
  }
  ordered_json object = {{"nodes", ordered_json::array()}};
  for (const ClusterNode& node : cluster->members()) object["nodes"].push_back(NodeJson(node));
  PrintJson(context.environment().out, object);
  return kExitOk;
}

ExitCode RunNodeDrain(Context& context, const NodeDutyArguments& arguments) {
  return Run(context,
             {.name = "drain",
              .duty = NodeDuty::kDrain,
              .for_people = {"is draining", "is drained"},
              .for_scripts = {"is being emptied", "holds nothing any more"}},
             arguments);
}

ExitCode RunNodeServe(Context& context, const NodeDutyArguments& arguments) {
  return Run(context,
             {.name = "serve",
              .duty = NodeDuty::kServe,
              .for_people = {"accepts replicas again", ""},
              .for_scripts = {"is to serve", ""}},
             arguments);
}

ExitCode RunNodeRemove(Context& context, const NodeDutyArguments& arguments) {
  return Run(context,
             {.name = "remove",
              .duty = NodeDuty::kLeave,
              .for_people = {"is being removed; keep it running until it has no replicas",
                             "has no replicas left, and leaves the cluster once it is stopped"},
              .for_scripts = {"is leaving; let it run until it holds nothing",
                              "holds nothing any more and may be stopped; then it is forgotten"}},
             arguments);
}

}  // namespace flotilla::cli
