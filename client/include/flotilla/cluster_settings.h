// The settings of a whole cluster, which Admin reads and changes (docs/operations.md).
#ifndef FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CLUSTER_SETTINGS_H_
#define FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CLUSTER_SETTINGS_H_

#include <cstdint>
#include <optional>
#include <string>

namespace flotilla {
inline namespace client_v1 {

// A result has all fields. An update has those that it changes.
struct ClusterSettings {
  std::optional<uint64_t> replicas{};  // of each shard, from 1 to 9
  // The zone that leads all shards while it has a working node. Empty: none.
  std::optional<std::string> leader_zone{};
  // The size limits can only be raised.
  std::optional<uint64_t> max_key_bytes{};
  std::optional<uint64_t> max_value_bytes{};
  std::optional<uint64_t> max_command_bytes{};
  // A shard is split above this size, or this many requests per second. 0: never.
  std::optional<uint64_t> split_bytes{};
  std::optional<uint64_t> split_load{};
  // Shards are split until there are this many for each node.
  std::optional<uint64_t> min_shards_per_node{};
  // Load splits no shard once there are this many for each node. 0: no such limit.
  std::optional<uint64_t> max_shards_per_node{};
  // The split size grows up to this as nodes get more replicas. Setting `split_bytes` alone resets
  // it to 0, which keeps the split size fixed.
  std::optional<uint64_t> max_split_bytes{};
  // When a node fails, the other nodes disconnect their Redis subscribers only if they know of a
  // missed message. Otherwise they also do so if they cannot tell.
  std::optional<bool> keep_subscribers{};

  bool empty() const {
    return !replicas && !leader_zone && !max_key_bytes && !max_value_bytes && !max_command_bytes &&
           !split_bytes && !split_load && !min_shards_per_node && !max_shards_per_node &&
           !max_split_bytes && !keep_subscribers;
  }
};

}  // namespace client_v1
}  // namespace flotilla

#endif  // FLOTILLA_CLIENT_INCLUDE_FLOTILLA_CLUSTER_SETTINGS_H_
