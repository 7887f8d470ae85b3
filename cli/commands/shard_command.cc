#include "cli/commands/shard_command.h"

#include <algorithm>
#include <cmath>
#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "cli/commands/admin_operation.h"
#include "cli/io/json_values.h"
#include <nlohmann/json.hpp>

namespace flotilla::cli {

namespace {

using nlohmann::ordered_json;

std::string Slots(uint32_t first, uint32_t last) {
  return std::to_string(first) + "-" + std::to_string(last);
}

// Short, because a table cuts what is long: "1,2:7,4:learner:snapshot:50".
std::string InBrief(const ShardReplica& replica) {
  std::string text = std::to_string(replica.node_id);
  if (replica.role == "learner") text += ":learner";
  if (replica.state != "ok") text += ":" + replica.state;
  if (replica.lag.value_or(0) > 0) text += ":" + std::to_string(*replica.lag);
  return text;
}

std::string Replicas(const ShardStatus& shard) {
  std::string text;
  for (const ShardReplica& replica : shard.replicas) {
    text += (text.empty() ? "" : ",") + InBrief(replica);
  }
  return text;
}

// Null if the shard has no leader to report the lag.
Field::Value LargestLag(const ShardStatus& shard) {
  if (shard.leader_node_id == 0) return nullptr;
  uint64_t largest = 0;
  for (const ShardReplica& replica : shard.replicas) {
    largest = std::max(largest, replica.lag.value_or(0));
  }
  return largest;
}

ordered_json ShardJson(const ShardReplica& replica) {
  ordered_json object = {{"node_id", replica.node_id},
                         {"role", replica.role},
                         {"state", replica.state},
                         {"lag", nullptr},
                         {"bytes", replica.bytes}};
  if (replica.lag.has_value()) object["lag"] = *replica.lag;
  return object;
}

ordered_json ShardJson(const ShardStatus& shard) {
  ordered_json object = {{"shard_id", shard.shard_id},
                         {"shard_version", shard.shard_version},
                         {"first_slot", shard.first_slot},
                         {"last_slot", shard.last_slot},
                         {"leader_node_id", shard.leader_node_id},
                         {"bytes", shard.bytes},
                         {"pending_requests", shard.pending_requests},
                         {"requests_per_second", shard.requests_per_second},
                         {"replicas", ordered_json::array()}};
  for (const ShardReplica& replica : shard.replicas)
    object["replicas"].push_back(ShardJson(replica));
  return object;
}

ordered_json ShardJson(const ShardArc& slot_range) {
  return {{"shard_id", slot_range.shard_id},
          {"shard_version", slot_range.shard_version},
          {"first_slot", slot_range.first_slot},
          {"last_slot", slot_range.last_slot}};
}

void PrintShardTable(Context& context, const std::vector<ShardStatus>& shards) {
  Printer printer = context.MakePrinter();
  for (const ShardStatus& shard : shards) {
    const auto load = static_cast<uint64_t>(std::llround(shard.requests_per_second));
    printer.Print({{"shard", shard.shard_id, Field::Use::kKey},
                   {"slots", Slots(shard.first_slot, shard.last_slot), Field::Use::kKey},
                   {"version", shard.shard_version, Field::Use::kKey},
                   {"leader", shard.leader_node_id, Field::Use::kKey},
                   {"replicas", Replicas(shard), Field::Use::kKey},
                   {"lag", LargestLag(shard), Field::Use::kKey},
                   {"bytes", shard.bytes, Field::Use::kKey},
                   {"pending", shard.pending_requests, Field::Use::kKey},
                   {"requests_per_s", load, Field::Use::kKey}});
  }
}

void PrintSlotRange(Context& context, const ShardArc& slot_range) {
  context.environment().out << "shard " << slot_range.shard_id << ": slots "
                            << Slots(slot_range.first_slot, slot_range.last_slot) << ", version "
                            << slot_range.shard_version << "\n";
}

// Creates an operation with the hint to show for a missing shard, replica or node.
AdminOperation NewOperation(Context& context, const std::string& name) {
  return {context, name, "flotilla shard list shows shards and replicas, cluster status the nodes"};
}

// `report` names the operation and its target for JSON output.
ExitCode RunReplicaOperation(Context& context, const std::string& name, ordered_json report,
                             const std::string& done, const std::function<Status(Admin&)>& run) {
  AdminOperation operation = NewOperation(context, name);
  Admin* admin = operation.Connect();
  if (admin == nullptr) return kExitUsage;
  if (Status status = run(*admin); !status.ok()) return operation.Report(status);
  operation.Finish();
  if (context.WantsJson()) {
    report["seconds"] = operation.seconds();
    PrintJson(context.environment().out, report);
  } else {
    context.environment().out << done << " (" << InSeconds(operation.seconds()) << ")\n";
  }
  return kExitOk;
}

}  // namespace

ExitCode RunShardList(Context& context, const ShardListArguments&) {
  const auto status = context.DescribeCluster();
  if (!status.ok()) return context.Report("shard list", status.status());
  const std::vector<ShardStatus> shards = status->shards();
  const bool complete = status->knows_all_shards();
  if (!complete) {
    context.environment().err
        << "warning: the list is incomplete, because some shards are on nodes "
           "that do not answer; see flotilla cluster health\n";
  }
  if (!context.WantsJson()) {
    PrintShardTable(context, shards);
    return kExitOk;
  }
  ordered_json object = {{"shards", ordered_json::array()}};
  for (const ShardStatus& shard : shards) object["shards"].push_back(ShardJson(shard));
  if (!complete) object["complete"] = false;
  PrintJson(context.environment().out, object);
  return kExitOk;
}

ExitCode RunShardSplit(Context& context, const ShardSplitArguments& arguments) {
  AdminOperation operation =
      NewOperation(context, "shard split " + std::to_string(arguments.shard));
  Admin* admin = operation.Connect();
  if (admin == nullptr) return kExitUsage;
  const auto split = admin->SplitShard(arguments.shard, arguments.options);
  if (!split.ok()) return operation.Report(split.status());
  operation.Finish();
  if (context.WantsJson()) {
    PrintJson(context.environment().out, {{"operation", "split"},
                                          {"shard", ShardJson(split->shard)},
                                          {"child", ShardJson(split->child)},
                                          {"seconds", operation.seconds()}});
  } else {
    if (context.WantsSentences()) {
      context.environment().out << "shard " << arguments.shard << " was split ("
                                << InSeconds(operation.seconds()) << ")\n";
    }
    PrintSlotRange(context, split->shard);
    PrintSlotRange(context, split->child);
  }
  return kExitOk;
}

ExitCode RunShardTransfer(Context& context, const ShardReplicaArguments& arguments) {
  const std::string shard = "shard " + std::to_string(arguments.shard);
  return RunReplicaOperation(
      context, "shard transfer " + std::to_string(arguments.shard),
      {{"operation", "transfer"}, {"shard_id", arguments.shard}, {"node_id", arguments.node}},
      "node " + std::to_string(arguments.node) + " leads " + shard,
      [&](Admin& admin) { return admin.TransferLeadership(arguments.shard, arguments.node); });
}

ExitCode RunShardAddReplica(Context& context, const ShardReplicaArguments& arguments) {
  const std::string shard = "shard " + std::to_string(arguments.shard);
  return RunReplicaOperation(
      context, "shard add-replica " + std::to_string(arguments.shard),
      {{"operation", "add-replica"}, {"shard_id", arguments.shard}, {"node_id", arguments.node}},
      "node " + std::to_string(arguments.node) + " is a voter of " + shard,
      [&](Admin& admin) { return admin.AddReplica(arguments.shard, arguments.node); });
}

ExitCode RunShardRemoveReplica(Context& context, const ShardReplicaArguments& arguments) {
  const std::string shard = "shard " + std::to_string(arguments.shard);
  return RunReplicaOperation(
      context, "shard remove-replica " + std::to_string(arguments.shard),
      {{"operation", "remove-replica"}, {"shard_id", arguments.shard}, {"node_id", arguments.node}},
      "node " + std::to_string(arguments.node) + " has no replica of " + shard,
      [&](Admin& admin) { return admin.RemoveReplica(arguments.shard, arguments.node); });
}

ExitCode RunShardMove(Context& context, const ShardReplicaArguments& arguments) {
  const std::string shard = "shard " + std::to_string(arguments.shard);
  return RunReplicaOperation(context, "shard move " + std::to_string(arguments.shard),
                             {{"operation", "move"},
                              {"shard_id", arguments.shard},
                              {"from_node_id", arguments.node},
                              {"to_node_id", arguments.to}},
                             "node " + std::to_string(arguments.to) + " has the replica of " +
                                 shard + " that node " + std::to_string(arguments.node) + " had",
                             [&](Admin& admin) {
                               return admin.MoveReplica(arguments.shard, arguments.node,
                                                        arguments.to);
                             });
}

}  // namespace flotilla::cli
