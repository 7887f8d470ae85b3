#include <algorithm>
#include <string>
#include <vector>

#include "cli/commands/data_commands.h"
#include "cli/io/json_values.h"
#include "cli/io/text_encoding.h"
#include "sharding/slot.h"
#include <nlohmann/json.hpp>

namespace flotilla::cli {

namespace {

using nlohmann::ordered_json;

std::string ClientAddressOf(const std::vector<ClusterNode>& members, uint64_t node) {
  const auto member = std::ranges::find(members, node, &ClusterNode::node_id);
  return member == members.end() ? "" : member->client_address;
}

Row LocationRow(const std::string& key, uint64_t slot, const ShardStatus& shard,
                const std::vector<ClusterNode>& members) {
  std::string replicas;
  for (const ShardReplica& replica : shard.replicas) {
    replicas += (replicas.empty() ? "" : ",") + std::to_string(replica.node_id);
  }
  Field leader{"leader", nullptr};
  Field address{"leader_address", nullptr};
  if (shard.leader_node_id != 0) {
    leader.value = shard.leader_node_id;
    address.value = ClientAddressOf(members, shard.leader_node_id);
  }
  return {{"key", key}, {"slot", slot},         {"shard", shard.shard_id, Field::Use::kValue},
          leader,       {"replicas", replicas}, address};
}

// The fields are named as in `shard list` and `node list`.
ordered_json LocationJson(const std::string& key, uint64_t slot, const ShardStatus& shard,
                          const std::vector<ClusterNode>& members) {
  ordered_json replicas = ordered_json::array();
  for (const ShardReplica& replica : shard.replicas) {
    replicas.push_back({{"node_id", replica.node_id},
                        {"role", replica.role},
                        {"state", replica.state},
                        {"client_address", ClientAddressOf(members, replica.node_id)}});
  }
  return {{"key", ordered_json::parse(ToJson(key))},
          {"slot", slot},
          {"shard_id", shard.shard_id},
          {"leader_node_id", shard.leader_node_id},
          {"replicas", replicas}};
}

}  // namespace

// A replica that has not applied a split yet still claims the slots of both halves. The claim with
// the highest version is the current one.
const ShardStatus* OwnerOfSlot(const std::vector<ShardStatus>& shards, uint32_t slot) {
  const ShardStatus* owner = nullptr;
  for (const ShardStatus& shard : shards) {
    if (slot < shard.first_slot || slot > shard.last_slot) continue;
    if (shard.shard_version > (owner == nullptr ? 0 : owner->shard_version)) owner = &shard;
  }
  return owner;
}

ExitCode RunLocate(Context& context, const LocateArguments& arguments) {
  if (std::ranges::any_of(arguments.keys, [](const std::string& key) { return key.empty(); })) {
    return ReportUsageError(context.environment().err, "a key is empty", "flotilla locate --help");
  }
  const StatusOr<ClusterStatus> cluster = context.DescribeCluster();
  if (!cluster.ok()) return context.Report("locate", cluster.status());
  const std::vector<ShardStatus> shards = cluster->shards();
  const std::vector<ClusterNode> members = cluster->members();
  Printer printer = context.MakePrinter();
  ExitCode code = kExitOk;
  for (const std::string& key : arguments.keys) {
    const uint32_t slot = sharding::SlotOf(key).value;
    const ShardStatus* shard = OwnerOfSlot(shards, slot);
    if (shard == nullptr) {
      const Status unknown(StatusCode::kUnavailable,
                           "no reachable node has a replica of slot " + std::to_string(slot));
      code = ReportError(context.environment().err, "locate " + Quoted(key), unknown,
                         "flotilla cluster health shows which nodes are down");
    } else if (context.WantsJson()) {
      PrintJson(context.environment().out, LocationJson(key, slot, *shard, members));
    } else {
      printer.Print(LocationRow(key, slot, *shard, members));
    }
  }
  return code;
}

}  // namespace flotilla::cli
