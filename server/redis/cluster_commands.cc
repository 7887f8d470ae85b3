// How cluster clients find the leaders.
#include <set>

#include "absl/strings/str_cat.h"
#include "server/redis/node_commands.h"

namespace flotilla::server::redis {

namespace {

Reply PortOf(const Master& master) { return absl::StrCat(":", master.port, "\r\n"); }

std::vector<sharding::Arc> ArcsOf(const Topology& topology, NodeId node) {
  std::vector<sharding::Arc> arcs;
  for (const ShardRange& range : topology.ranges()) {
    if (topology.MasterOf(range).node == node) arcs.push_back(range.arc);
  }
  return arcs;
}

Reply Slots(Client& client, const Words& /*words*/) {
  const Topology& topology = client.service.topology;
  Reply reply = ArrayHead(topology.ranges().size());
  for (const ShardRange& range : topology.ranges()) {
    const Master& master = topology.MasterOf(range);
    absl::StrAppend(&reply, ArrayHead(3), Count(range.arc.first.value), Count(range.arc.last.value),
                    ArrayHead(4), Bulk(master.host), PortOf(master), Bulk(master.Name()),
                    MapHead(0, client.resp3));
  }
  return reply;
}

// To Redis, a shard is all that one master serves.
Reply Shards(Client& client, const Words& /*words*/) {
  const Topology& topology = client.service.topology;
  Reply reply = ArrayHead(topology.masters().size());
  for (const auto& [node, master] : topology.masters()) {
    const std::vector<sharding::Arc> arcs = ArcsOf(topology, node);
    absl::StrAppend(&reply, MapHead(2, client.resp3), Bulk("slots"), ArrayHead(2 * arcs.size()));
    for (const sharding::Arc& arc : arcs) reply += Count(arc.first.value) + Count(arc.last.value);
    absl::StrAppend(&reply, Bulk("nodes"), ArrayHead(1), MapHead(7, client.resp3), Bulk("id"),
                    Bulk(master.Name()), Bulk("port"), PortOf(master), Bulk("ip"),
                    Bulk(master.host), Bulk("endpoint"), Bulk(master.host), Bulk("role"),
                    Bulk("master"), Bulk("replication-offset"), Count(0), Bulk("health"),
                    Bulk("online"));
  }
  return reply;
}

Reply Nodes(Client& client, const Words& /*words*/) {
  const Topology& topology = client.service.topology;
  std::string text;
  for (const auto& [node, master] : topology.masters()) {
    absl::StrAppend(&text, master.Name(), " ", master.host, ":", master.port, "@0 ",
                    node == topology.self().node ? "myself," : "", "master - 0 0 ", node.value(),
                    " connected");
    for (const sharding::Arc& arc : ArcsOf(topology, node))
      absl::StrAppend(&text, " ", arc.first.value, "-", arc.last.value);
    text += '\n';
  }
  return Verbatim(client, text);
}

Reply ClusterInfo(Client& client, const Words& /*words*/) {
  const Topology& topology = client.service.topology;
  int failing = 0;
  std::set<NodeId> serving;
  for (const ShardRange& range : topology.ranges()) {
    if (range.leader.is_none()) failing += range.arc.last.value - range.arc.first.value + 1;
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
