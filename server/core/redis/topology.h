// The cluster as Redis clients see it: each node is a master of the slots whose shards it leads.
// It is a copy of what the node knows, at most a tenth of a second old.
#ifndef FLOTILLA_SERVER_CORE_REDIS_TOPOLOGY_H_
#define FLOTILLA_SERVER_CORE_REDIS_TOPOLOGY_H_

#include <map>
#include <string>
#include <vector>

#include "base/clock.h"
#include "node/node.h"
#include "server/core/gateway/shard_ranges.h"

namespace flotilla::server::redis {

struct HostPort {
  std::string host;
  std::string port;  // empty: there is no such address

  std::string Text() const { return host + ':' + port; }
  friend bool operator==(const HostPort&, const HostPort&) = default;
};

struct Master {
  NodeId node;
  HostPort address;
  HostPort cluster_address;  // of a port that redirects

  const HostPort& At(bool cluster_port) const {
    return cluster_port && !cluster_address.port.empty() ? cluster_address : address;
  }
  bool Forwards() const { return address != cluster_address; }
  // 40 hexadecimal digits.
  std::string Name() const;
};

class Topology {
 public:
  Topology(const node::Node& node, ShardRanges& ranges, const Clock& clock,
           const std::string& own_address, const std::string& own_cluster_address);

  // Call this before a series of lookups. It invalidates all references.
  void Refresh();

  // The ranges ascend and cover every slot.
  const std::vector<ShardRange>& ranges() const { return ranges_.all(); }
  const ShardRange& RangeOf(sharding::Slot slot) const { return ranges_.Find(slot); }
  // This is the node itself if the leader is unknown, unreachable or without a Redis port.
  const Master& MasterOf(const ShardRange& range) const;
  const std::map<NodeId, Master>& masters() const { return masters_; }
  const Master& self() const { return self_; }
  // Whether every reachable node has a port that redirects.
  bool has_cluster_ports() const { return has_cluster_ports_; }
  // Whether the slot map may show this node's forwarding port as the only master of several nodes,
  // or as one of its replicas.
  bool may_list_replicas() const { return !has_cluster_ports_ && has_other_redis_ports_; }
  uint64_t epoch() const { return epoch_; }
  uint32_t replicas() const { return replicas_; }

 private:
  const node::Node& node_;
  ShardRanges& ranges_;
  const Clock& clock_;
  const Master self_;
  MonoTime fresh_until_ = MonoTime::min();
  std::map<NodeId, Master> masters_;
  bool has_cluster_ports_ = false;
  bool has_other_redis_ports_ = false;  // on any other node, reachable or not
  uint64_t epoch_ = 0;
  uint32_t replicas_ = 1;
};

}  // namespace flotilla::server::redis

#endif  // FLOTILLA_SERVER_CORE_REDIS_TOPOLOGY_H_
