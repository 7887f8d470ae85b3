// How cluster clients find the leaders. They send SCAN and DBSIZE to every master, so the masters
// that they are shown must divide the keys among them (decision 41).
#include <map>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "server/core/redis/node_commands.h"

namespace flotilla::server::redis {

namespace {

// To Redis, a shard is all that one master serves.
struct RedisShard {
  std::vector<sharding::SlotRange> slot_ranges;
  std::vector<const Master*> nodes;  // the master, and then its replicas
};

Reply PortOf(const HostPort& address) { return absl::StrCat(":", address.port, "\r\n"); }

bool RedirectsOnFirstPort(const Client& client) {
  return client.redirect && !client.on_cluster_port;
}

bool IsShownClusterPorts(const Client& client) {
  const Topology& topology = client.service.topology;
  return topology.has_cluster_ports() && !RedirectsOnFirstPort(client) &&
         (client.on_cluster_port || topology.masters().size() > 1);
}

std::vector<sharding::SlotRange> SlotRangesOf(const Topology& topology, NodeId node) {
  std::vector<sharding::SlotRange> slot_ranges;
  for (const ShardRange& range : topology.ranges()) {
    if (topology.MasterOf(range).node == node) slot_ranges.push_back(range.slot_range);
  }
  return slot_ranges;
}

// A port that forwards has all keys, so there can be only one such master. The other nodes appear
// as replicas, which a client asks when the master fails. The client's host picks the master, so
// that clients spread out and each gets the same answer from all nodes.
RedisShard OneShardFor(const Client& client) {
  RedisShard shard{.slot_ranges = {sharding::SlotRange()}};
  for (const auto& [node, master] : client.service.topology.masters()) {
    if (master.Forwards()) shard.nodes.push_back(&master);
  }
  if (shard.nodes.empty()) shard.nodes.push_back(&client.service.topology.self());
  const std::string_view address = client.auth->credentials().address;
  const size_t hash = sharding::SlotOf(address.substr(0, address.rfind(':'))).value;
  std::swap(shard.nodes.front(), shard.nodes[hash % shard.nodes.size()]);
  return shard;
}

std::vector<RedisShard> ShardsFor(const Client& client) {
  if (!RedirectsOnFirstPort(client) && !IsShownClusterPorts(client)) return {OneShardFor(client)};
  std::vector<RedisShard> shards;
  for (const auto& [node, master] : client.service.topology.masters())
    shards.push_back({SlotRangesOf(client.service.topology, node), {&master}});
  return shards;
}

Reply Slots(Client& client, const Words& /*words*/) {
  std::map<sharding::Slot, Reply> entries;
  for (const RedisShard& shard : ShardsFor(client)) {
    Reply nodes;
    for (const Master* node : shard.nodes) {
      const HostPort& address = node->At(IsShownClusterPorts(client));
      absl::StrAppend(&nodes, ArrayHead(4), Bulk(address.host), PortOf(address), Bulk(node->Name()),
                      MapHead(0, client.resp3));
    }
    for (const sharding::SlotRange& slot_range : shard.slot_ranges) {
      entries[slot_range.first] =
          absl::StrCat(ArrayHead(2 + shard.nodes.size()), Count(slot_range.first.value),
                       Count(slot_range.last.value), nodes);
    }
  }
  Reply reply = ArrayHead(entries.size());
  for (const auto& [slot, entry] : entries) reply += entry;
  return reply;
}

Reply Shards(Client& client, const Words& /*words*/) {
  const std::vector<RedisShard> shards = ShardsFor(client);
  Reply reply = ArrayHead(shards.size());
  for (const auto& [slot_ranges, nodes] : shards) {
    absl::StrAppend(&reply, MapHead(2, client.resp3), Bulk("slots"),
                    ArrayHead(2 * slot_ranges.size()));
    for (const sharding::SlotRange& slot_range : slot_ranges)
      reply += Count(slot_range.first.value) + Count(slot_range.last.value);
    absl::StrAppend(&reply, Bulk("nodes"), ArrayHead(nodes.size()));
    for (const Master* node : nodes) {
      const HostPort& address = node->At(IsShownClusterPorts(client));
      absl::StrAppend(&reply, MapHead(7, client.resp3), Bulk("id"), Bulk(node->Name()),
                      Bulk("port"), PortOf(address), Bulk("ip"), Bulk(address.host),
                      Bulk("endpoint"), Bulk(address.host), Bulk("role"),
                      Bulk(node == nodes.front() ? "master" : "replica"),
                      Bulk("replication-offset"), Count(0), Bulk("health"), Bulk("online"));
    }
  }
  return reply;
}

// This always shows the leaders, because redis-benchmark refuses a cluster with one master.
Reply Nodes(Client& client, const Words& /*words*/) {
  const Topology& topology = client.service.topology;
  const Master& self = topology.self();
  const bool cluster_ports = IsShownClusterPorts(client);
  // redis-cli keeps using this connection for "myself", and would count all keys on it as those of
  // one master. So the port that forwards appears as a replica.
  const bool is_master = !cluster_ports || client.on_cluster_port || !self.Forwards();
  std::string text;
  for (const auto& [node, master] : topology.masters()) {
    absl::StrAppend(&text, master.Name(), " ", master.At(cluster_ports).Text(), "@0 ",
                    is_master && node == self.node ? "myself," : "", "master - 0 0 ", node.value(),
                    " connected");
    for (const sharding::SlotRange& slot_range : SlotRangesOf(topology, node))
      absl::StrAppend(&text, " ", slot_range.first.value, "-", slot_range.last.value);
    text += '\n';
  }
  if (!is_master) {
    absl::StrAppend(&text, "f", self.Name().substr(1), " ", self.address.Text(), "@0 myself,slave ",
                    self.Name(), " 0 0 ", self.node.value(), " connected\n");
  }
  return Verbatim(client, text);
}

Reply ClusterInfo(Client& client, const Words& /*words*/) {
  const Topology& topology = client.service.topology;
  int failing = 0;
  std::set<NodeId> serving;
  for (const ShardRange& range : topology.ranges()) {
    if (range.leader.is_none())
      failing += range.slot_range.last.value - range.slot_range.first.value + 1;
    serving.insert(topology.MasterOf(range).node);
  }
  return Verbatim(client, absl::StrCat("cluster_state:", failing == 0 ? "ok" : "fail",
                                       "\r\ncluster_slots_assigned:", sharding::kSlotCount,
                                       "\r\ncluster_slots_ok:", sharding::kSlotCount - failing,
                                       "\r\ncluster_slots_pfail:0\r\ncluster_slots_fail:", failing,
                                       "\r\ncluster_known_nodes:", topology.masters().size(),
                                       "\r\ncluster_size:", serving.size(),
                                       "\r\ncluster_current_epoch:", topology.epoch(), "\r\n"));
}

Reply OwnName(Client& client, const Words& /*words*/) {
  return Bulk(client.service.topology.self().Name());
}
Reply KeySlot(Client& /*client*/, const Words& words) {
  return Count(sharding::SlotOf(words[2]).value);
}

constexpr NodeCommand kClusterCommands[] = {
    {"cluster|slots", 2, Slots},  {"cluster|shards", 2, Shards},
    {"cluster|nodes", 2, Nodes},  {"cluster|info", 2, ClusterInfo},
    {"cluster|myid", 2, OwnName}, {"cluster|keyslot", 3, KeySlot},
};

}  // namespace

std::span<const NodeCommand> ClusterCommands() { return kClusterCommands; }

}  // namespace flotilla::server::redis
